import type { ErasureCounts, MessageReference, StorageErasure } from "../erasure.ts";
import { ERASED_SECONDS, ERASING_SECONDS } from "../shared/erased.ts";
import { ALL_EVENTS } from "./event_log.ts";
import { parsed } from "./rows.ts";
import type { Runner } from "./runner.ts";

/** The most deliveries that one statement scans or changes. */
export const ERASURE_ROWS = 2000;

/** A scanned position, how many stranded deliveries it has, and 1 if it ends a full page. */
type StrandedRow<Position> = readonly [position: Position, deliveries: number, isLast: 0 | 1];

type OrderPosition = [receiver: string, orderKey: string, id: string];

/** Implements `StorageErasure`. */
export function erasureOn(runner: Runner): StorageErasure {
  const on = runner.on("erase or clean up rows");
  return {
    findEvents: (by, value) => parsed(on.values(by === "key" ? "eventsOfKey" : "eventsOfActor", value)),
    erasedEvents(state, after, limit, now) {
      const mark = state === "finished" ? ERASED_SECONDS : ERASING_SECONDS;
      return parsed(on.values("erasedEvents", String(mark), after ?? ALL_EVENTS.above, limit, now));
    },
    effects: (ids) => parsed(on.values("effectsOfErased", ids)),
    count: async (ids, now) => (await parsed<ErasureCounts>(on.values("countErasure", ids, now)))[0]!,
    async eraseEvents(ids, now) {
      for (let cancelled = 0;;) {
        const cleared = await on.values("eraseEvents", ids, now);
        cancelled += cleared.filter((row) => Number(row) === 1).length;
        if (cleared.length < ERASURE_ROWS) return cancelled;
      }
    },
    finishEvents: async (ids) => void await on.values("finishErasure", ids),
    findMessages: (by) =>
      parsed<MessageReference>("key" in by ? on.values("messagesOfKey", by.key) : on.values("messagesOfIds", by.ids)),
    eraseMessages: async (messages, now) => void await on.values("eraseMessages", JSON.stringify(messages), now),
    findRanks: (key) => parsed(on.values("ranksOfKey", key)),
    eraseRanks: async (key, consumers) => void await on.values("eraseRanks", key, consumers),
    async cancelStranded(after, now) {
      const from: OrderPosition = after === null ? ["", "", "0"] : JSON.parse(after);
      const { found, last } = await pageOf<OrderPosition>(on.values("strandedInOrder", ...from));
      const ids = found.map(([[, , id]]) => id);
      const cancelled = ids.length === 0 ? [] : await on.values("cancelStranded", ids, now);
      return { deliveries: cancelled.length, next: last && JSON.stringify(last) };
    },
    async pruneStranded({ retentionMs, below, after, dryRun }, now) {
      const page = on.values("strandedEvents", after ?? ALL_EVENTS.above, below, retentionMs, now);
      const { found, last: next } = await pageOf<string>(page);
      if (dryRun) return { deliveries: found.reduce((sum, [, count]) => sum + count, 0), next };
      let deliveries = 0;
      for (let hasMore = found.length > 0; hasMore;) {
        const deleted = await on.values("pruneStranded", found.map(([id]) => id), retentionMs, now);
        deliveries += deleted.length;
        hasMore = deleted.length >= ERASURE_ROWS;
      }
      return { deliveries, next };
    },
  };
}

async function pageOf<Position>(
  values: Promise<readonly unknown[]>,
): Promise<{ found: StrandedRow<Position>[]; last: Position | null }> {
  const rows = await parsed<StrandedRow<Position>>(values);
  return { found: rows.filter(([, count]) => count > 0), last: rows.find(([, , isLast]) => isLast)?.[0] ?? null };
}
