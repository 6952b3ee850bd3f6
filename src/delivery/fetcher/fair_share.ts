import type { ClaimedDelivery } from "../../storage/records.ts";
import { type ClaimSize, isFilled, remainingAfter, shareOf } from "../../storage/shared/claimed.ts";

/**
 * Splits a claim evenly between the receivers of fair lanes. Each receiver that had rows last time is queried by itself.
 * Idle receivers share one query, sent first because it is usually empty, and receivers of other lanes count as one
 * group. An unused share passes to the later groups.
 */
export class FairShare {
  /** Receivers that had rows in the last claim, in the order of their next turn. Only a hint. */
  #busy: readonly string[] = [];

  async claim(
    keys: readonly string[],
    size: ClaimSize,
    isFair: (key: string) => boolean,
    claimGroup: (keys: readonly string[], size: ClaimSize) => Promise<ClaimedDelivery[]>,
  ): Promise<ClaimedDelivery[]> {
    const fair = keys.filter(isFair);
    if (fair.length === 0 || keys.length === 1) return await claimGroup(keys, size);

    const busy = this.#busy.filter((key) => fair.includes(key));
    const excluded = this.#busy.filter((key) => !keys.includes(key));
    const idle = fair.filter((key) => !busy.includes(key));
    const others = keys.filter((key) => !isFair(key));
    let groups = [idle, others, ...busy.map((key) => [key])].filter((group) => group.length > 0);
    const rows: ClaimedDelivery[] = [];
    const waiting = new Set(busy);
    let left = size;
    while (groups.length > 0 && left.limit > 0 && left.maxBytes > 0) {
      const nextRound: string[][] = [];
      for (const [i, group] of groups.entries()) {
        // One large payload can use up the bytes. The first busy receiver still gets its turn, or it could starve.
        if (left.limit === 0 || (left.maxBytes <= 0 && waiting.size < busy.length)) break;
        const share = shareOf(left, groups.length - i);
        const claimed = await claimGroup(group, share);
        rows.push(...claimed);
        left = remainingAfter(left, claimed);
        waiting.delete(group[0]!);
        if (isFilled(share, claimed)) nextRound.push(group);
      }
      groups = nextRound;
    }
    const served = new Set(rows.map(({ receiverKey }) => receiverKey).filter(isFair));
    const stillBusy = busy.filter((key) => served.has(key));
    const newlyBusy = [...served].filter((key) => !busy.includes(key));
    this.#busy = [...waiting, ...stillBusy.slice(1), ...newlyBusy, ...stillBusy.slice(0, 1), ...excluded];
    return interleave(rows, (key) => isFair(key) ? key : "");
  }
}

/** Orders rows round-robin by group, keeping the order within each group. */
function interleave(rows: readonly ClaimedDelivery[], groupOf: (key: string) => string): ClaimedDelivery[] {
  const counts = new Map<string, number>();
  const ranked = rows.map((row) => {
    const group = groupOf(row.receiverKey);
    const round = counts.get(group) ?? 0;
    counts.set(group, round + 1);
    return { row, round };
  });
  return ranked.sort((a, b) => a.round - b.round).map(({ row }) => row);
}
