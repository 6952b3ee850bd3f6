// Implements the setting `afterCommit` when it is a function, such as a serverless host's `waitUntil`. Such a host may
// freeze or end the process after a response, unless it has been given a promise to wait for.

import { AsyncLocalStorage } from "node:async_hooks";
import type { Core, OutboxSetup } from "../core.ts";
import { trackInBackground } from "../util/background.ts";
import { errorType, logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";

const log = logger(["firing"]);

/** The keep-alive whose work is running the current code. */
const enclosing = new AsyncLocalStorage<KeepAlive>();

/**
 * Asks the host to keep the process alive. Call it in the request's async context, where hosts look the request up, and
 * add work to the result before the next `await`.
 *
 * @returns undefined if `afterCommit` is not a function, or if it threw
 */
export function requestKeepAlive(core: OutboxSetup & Pick<Core, "housekeeping">): KeepAlive | undefined {
  const { afterCommit } = core.settings;
  if (typeof afterCommit !== "function") return undefined;
  // A receiver may fire further events after the response, when the host may no longer accept a promise.
  const keepAlive = new KeepAlive(core);
  const outer = enclosing.getStore();
  if (outer?.isActive) {
    outer.until(keepAlive.ended);
    return keepAlive;
  }
  try {
    // An async function reports its failure by rejecting, which would otherwise end the process.
    Promise.resolve(afterCommit(keepAlive.ended)).catch((error) => warnOfFailure(core, error));
    return keepAlive;
  } catch (error) {
    warnOfFailure(core, error);
    return undefined;
  }
}

/** Awaits deliveries, then asks the host to wait for any housekeeping that they have left running. */
export async function withHousekeeping<R>(
  core: OutboxSetup & Pick<Core, "housekeeping">,
  delivering: Promise<R>,
): Promise<R> {
  try {
    return await delivering;
  } finally {
    // A keep-alive without work of its own lasts just for the housekeeping.
    if (core.housekeeping.size > 0) requestKeepAlive(core);
  }
}

/** Starts work. If there is a keep-alive, it lasts for that work, and for the events that the work's receivers fire. */
export function keptAlive<Work extends Promise<void> | undefined>(
  keepAlive: KeepAlive | undefined,
  start: () => Work,
): Work {
  if (keepAlive === undefined) return start();
  const work = enclosing.run(keepAlive, start);
  if (work !== undefined) keepAlive.until(work);
  return work;
}

/** The work behind one promise that the host waits for. */
export class KeepAlive {
  /** Resolves after all of the work, and after the housekeeping that the outbox has started by then. Never rejects. */
  readonly ended: Promise<void>;
  readonly #work = new Set<Promise<void>>();

  constructor(core: Pick<Core, "housekeeping">) {
    this.ended = Promise.resolve().then(async () => {
      while (this.isActive) await Promise.all(this.#work);
      await Promise.all(core.housekeeping);
    });
  }

  /** Whether some work is unfinished, so that more can still be added. */
  get isActive(): boolean {
    return this.#work.size > 0;
  }

  /** Keeps the process alive until `work` settles. */
  until(work: Promise<void>): void {
    trackInBackground(this.#work, work);
  }
}

function warnOfFailure(core: OutboxSetup, error: unknown): void {
  warnOnce(core, "afterCommit failed", null, () => {
    log.warn(
      "the function in the setting afterCommit failed ({error}), so the host will not wait for background work. " +
        'Write it as (work) => ctx.waitUntil(work), and use "await" in processes that serve no requests',
      { error: errorType(error) },
    );
  });
}
