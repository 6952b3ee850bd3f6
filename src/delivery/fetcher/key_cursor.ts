import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import { orderKeyOf } from "../../storage/contract/keys.ts";

/** After this many consecutive claims in which the scan did not advance, the next claim is reserved for it. */
const MAX_CLAIMS_WITHOUT_SCAN = 3;
const MAX_REVISITED = 32;

/**
 * Remembers where the scan of each ordered receiver's keys resumes. A claim visits a limited number of ordering keys in
 * sorted order, and the next continues from there, so that every key gets a turn. Before it scans, a claim also checks
 * keys that were recently claimed or became due, and those can fill it.
 *
 * The cursor affects only latency. The storage enforces the order within a key.
 */
export class KeyCursor {
  /** By receiver, the ordering key after which the scan resumes. Without an entry, it starts at the first key. */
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

  /**
   * Moves the scan back to a row that it passed, so that a release does not cost the key its turn.
   *
   * For example, if the last claim took the keys b, d and f, and the row of d is released, the scan resumes after b.
   */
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
   * The keys of the last claim, which the next one checks again while a scan is in progress. Otherwise a busy key that
   * `HandOver` does not serve would advance by one row per complete scan, which takes several polls with thousands of
   * keys.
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
