/**
 * Warns of relays and consumers that outlive a reload under `bun --hot`. Each reload evaluates the library again, so a
 * worker of another copy of the same version is from another load. Workers of one load never cause the warning.
 *
 * Vite and Next.js can reload an application without the library. That leaves a second outbox with the same database
 * and receivers, as a factory or a test also does, so a warning there would be a guess.
 * @module
 */
import process from "node:process";
import { VERSION } from "../version.ts";
import { sharedByCopies, thisCopy } from "./copies.ts";
import { logger } from "./log.ts";
import { cancelTimer, startTimer } from "./shared_timer.ts";

const log = logger(["relay"]);

/** An application may start its new workers before it stops the old ones. */
export const OVERLAP_MS = 2_000;

interface RunningWorker {
  readonly name: string;
  readonly copy: symbol;
  readonly stop: AbortSignal;
}

/**
 * Tracks a worker until the result is disposed of. Returns null without `--hot`.
 *
 * @param name such as `consumer "billing"`
 */
export function trackAcrossReloads(name: string, stop: AbortSignal): Disposable | null {
  if (!process.execArgv?.includes("--hot")) return null;
  // Not `warnOnce`, whose memory a reload discards.
  const state = sharedByCopies(`reloads.${VERSION}`, () => ({ workers: new Set<RunningWorker>(), hasWarned: false }));
  const earlier = [...state.workers].filter(({ copy }) => copy !== thisCopy);
  const worker: RunningWorker = { name, copy: thisCopy, stop };
  state.workers.add(worker);
  const timer = startTimer(OVERLAP_MS, () => {
    const stale = earlier.find((other) => state.workers.has(other) && !other.stop.aborted);
    if (stale === undefined || state.hasWarned) return;
    state.hasWarned = true;
    log.warn(
      "{worker} from before the hot reload is still running the old code. Restart with --watch instead of --hot, or " +
        'stop the previous workers on each reload: see "Hot reload" in docs/operations/relay.md',
      { worker: stale.name },
    );
  });
  return {
    [Symbol.dispose](): void {
      cancelTimer(timer);
      state.workers.delete(worker);
    },
  };
}
