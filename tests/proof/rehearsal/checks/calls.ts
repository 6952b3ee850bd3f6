/** Checks how often, and in which order, handlers were called. */
import type { Truth, Violation } from "../truth.ts";
import { type Call, isOrdered, MAX_ATTEMPTS, nameOf, TRANSACTIONAL, type Work } from "../world.ts";

/** An outcome is recorded within this time, so a later crash is no reason to run again. */
const RECORDING_MS = 5_000;
/** Work that backs off keeps within each limit: `calls` at once, and one more for each `everyMs` since the first. */
const CALL_LIMITS = [{ calls: 20, everyMs: 100 }, { calls: 60, everyMs: 10_000 }];
const SHOWN_CALLS = 8;

export function* findExtraCalls(all: readonly Work[], truth: Truth): Iterable<Violation> {
  for (const work of all) {
    const calls = work.calls.filter((call) => !isLostInCrash(call) && !(call.isRejectedTask && truth.rejectsTasks));
    const failures = work.order.fails === work.handler ? MAX_ATTEMPTS : 0;
    const allowed = 1 + failures + (truth.reruns?.(work) ?? 0);
    if (calls.length > allowed) yield ["a handler was called too often", describeCalls(work)];
    if (!backsOff(work.calls)) yield ["reruns did not back off", describeCalls(work)];
    // A transaction can roll back after its handler has returned, so its effects are counted in the database.
    const effects = TRANSACTIONAL.includes(work.handler) ? [] : calls.filter(({ state }) => state === "returned");
    if (effects.length > 1) yield ["work was repeated without a crash", describeCalls(work)];
  }
}

/** An ordered receiver may start an order only after its last call for the customer's previous one has returned. */
export function* findWrongOrder(all: readonly Work[]): Iterable<Violation> {
  const ordered = all.filter(isOrdered).toSorted((a, b) => a.order.id - b.order.id);
  for (const queue of Map.groupBy(ordered, ({ handler, order }) => `${handler} ${order.customer}`).values()) {
    for (const [index, work] of queue.slice(1).entries()) {
      const previous = queue[index]!;
      const [before, first] = [previous.calls.at(-1), work.calls[0]];
      if (first === undefined || (before?.state === "returned" && before.endedAt! <= first.startedAt)) continue;
      yield ["work ran out of order", `${nameOf(work)} started before order ${previous.order.id} was done`];
    }
  }
}

function isLostInCrash({ process: { killedAt }, endedAt = Infinity }: Call): boolean {
  return killedAt !== undefined && killedAt <= endedAt + RECORDING_MS;
}

function backsOff(calls: readonly Call[]): boolean {
  return calls.every(({ startedAt }, index) =>
    CALL_LIMITS.every((limit) => index < limit.calls + (startedAt - calls[0]!.startedAt) / limit.everyMs)
  );
}

/** The times show whether a repeat followed a lapsed lease or a race. */
export function describeCalls(work: Work): string {
  const { calls, dueAt } = work;
  const processes = [...new Set(calls.map(({ process }) => process))];
  const shown = calls.slice(0, SHOWN_CALLS).map(({ process, startedAt, state }) =>
    `after ${startedAt - dueAt} ms in process ${processes.indexOf(process) + 1} (${state})`
  );
  return `${nameOf(work)} had ${calls.length} calls: ${shown.join(", ")}${calls.length > SHOWN_CALLS ? ", ..." : ""}`;
}
