import type { ClaimedDelivery } from "../../storage/records.ts";
import { orderKeyOf } from "../../storage/shared/keys.ts";

/** How many claims in a row revisited and recently due keys may fill before the scan gets one. */
const MAX_CLAIMS_WITHOUT_SCAN = 3;
const MAX_REVISITED = 32;

/** Where the scan over each receiver's ordering keys resumes. Affects only latency. */
export class KeyCursor {
  readonly positions: Map<string, string> = new Map();
  /** Claims since each receiver's scan last advanced. */
  readonly #claimsWithoutScan = new Map<string, number>();
  /** Each receiver's latest claim that found rows: where its scan began, and their keys. */
  readonly #latestClaims = new Map<string, { readonly from: string; readonly keys: readonly string[] }>();

  /** Called with a claim's rows, before `moveTo`. */
  onClaimed(rows: readonly ClaimedDelivery[]): void {
    for (const [receiverKey, own] of Map.groupBy(rows, (row) => row.receiverKey)) {
      const keys = own.map(({ event, target }) => orderKeyOf(event, target));
      this.#latestClaims.set(receiverKey, { from: this.positions.get(receiverKey) ?? "", keys });
    }
  }

  /** Moves the scan back to a row that it passed, so that a release does not cost the key its turn. */
  rewind({ receiverKey, event, target }: ClaimedDelivery): void {
    const latest = this.#latestClaims.get(receiverKey);
    if (latest === undefined) return;
    const key = orderKeyOf(event, target);
    const position = this.positions.get(receiverKey) ?? key;
    if (key <= latest.from || key > position || !latest.keys.includes(key)) return;
    this.positions.set(receiverKey, latest.keys.reduce((at, one) => at < one && one < key ? one : at, latest.from));
    this.#claimsWithoutScan.set(receiverKey, MAX_CLAIMS_WITHOUT_SCAN);
  }

  /**
   * The keys that a scan in progress checks again. Otherwise a key that is not handed over would advance by one row per
   * scan of all keys, which takes several polls if thousands are waiting.
   */
  revisited(receiverKey: string): readonly string[] {
    return this.positions.has(receiverKey) && this.#latestClaims.get(receiverKey)?.keys.slice(0, MAX_REVISITED) || [];
  }

  /** Whether the next claim must go to the scan, so that busy keys do not starve the others. */
  isScanOverdue(receiverKey: string): boolean {
    return (this.#claimsWithoutScan.get(receiverKey) ?? 0) >= MAX_CLAIMS_WITHOUT_SCAN;
  }

  /** Called after each claim. `position` is undefined if the scan reached the last key. */
  moveTo(receiverKey: string, position: string | undefined): void {
    const hasMoved = position !== (this.positions.get(receiverKey) ?? "");
    this.#claimsWithoutScan.set(receiverKey, hasMoved ? 0 : (this.#claimsWithoutScan.get(receiverKey) ?? 0) + 1);
    if (position === undefined) this.positions.delete(receiverKey);
    else this.positions.set(receiverKey, position);
  }
}
