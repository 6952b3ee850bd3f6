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
    const lapses = lapsesOf(work, kills.filter((at) => at < startedAt));
    const freeAt = Math.max(work.dueAt, ...lapses, isStopped ? repairedAt : 0);
    if (startedAt - freeAt <= PROMPT_MS) continue;
    const example = `${nameOf(work)}, for ${Math.round((startedAt - freeAt) / 1000)} s`;
    yield [isStopped ? "work still waited after the repair" : "unrelated work was held up", example];
  }
}

/** Work does not wait while a killed process has its lease, or between retries that are its own fault. */
export function longWaiting({ work: all, kills }: World): Work[] {
  return all.filter((work) => {
    const { dueAt, calls } = work;
    if (calls.some(({ state }) => state !== "threw")) return false;
    const retries = isBad(work) ? calls.map(({ startedAt }) => startedAt) : [];
    return Date.now() - Math.max(dueAt, ...retries, ...lapsesOf(work, kills)) > LONG_WAIT_MS;
  });
}

/** A killed relay may have held this delivery, or an earlier one of its key, without having started it. */
function lapsesOf(work: Work, kills: readonly number[]): number[] {
  return kills.filter((at) => isOrdered(work) || at >= work.dueAt).map((at) => at + LEASE_MS);
}
