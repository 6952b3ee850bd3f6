/** Checks when work started. */
import type { Truth, Violation } from "../truth.ts";
import { isBad, isOrdered, nameOf, type Work, type World } from "../world.ts";

const LEASE_MS = 60_000;
/** Work starts within this time, once nothing stands in its way. */
export const PROMPT_MS = 60_000;
/** A longer wait must be explained. */
export const LONG_WAIT_MS = 120_000;

export function* findDelays({ work: all, kills }: World, { stops }: Truth, repairedAt: number): Iterable<Violation> {
  for (const work of all) {
    const startedAt = work.calls.find(({ state }) => state === "returned")?.startedAt ?? Date.now();
    const isStopped = stops?.(work);
    // A killed relay may have held this delivery, or an earlier one of its key, without having started it.
    const lapses = kills.filter((at) => at < startedAt && (isOrdered(work) || at >= work.dueAt)).map((at) =>
      at + LEASE_MS
    );
    const freeAt = Math.max(work.dueAt, ...lapses, isStopped ? repairedAt : 0);
    if (startedAt - freeAt <= PROMPT_MS) continue;
    const example = `${nameOf(work)}, for ${Math.round((startedAt - freeAt) / 1000)} s`;
    yield [isStopped ? "work still waited after the repair" : "unrelated work was held up", example];
  }
}

export function hasWaitedLong(work: Work): boolean {
  return work.calls.every(({ state }) => state === "threw") && Date.now() - claimableAt(work) > LONG_WAIT_MS;
}

/** Work is not due while a killed process has its lease, or between retries that are its own fault. */
function claimableAt(work: Work): number {
  const { dueAt, calls } = work;
  const retries = isBad(work) ? calls.map(({ startedAt }) => startedAt) : [];
  return Math.max(dueAt, ...retries, ...calls.map(({ process }) => (process.killedAt ?? -Infinity) + LEASE_MS));
}
