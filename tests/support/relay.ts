/** Runs relays in the test's process, and waits for their signals instead of guessing how long their work takes. */
import { type DeliveryCounts, type Outbox, runRelay, type RunRelayOptions } from "../../mod.ts";
import { coreOf } from "../../src/core.ts";
import { waitFor } from "./wait_for.ts";

export type StartRelayOptions = Omit<RunRelayOptions, "signal" | "onReady">;

/** Disposal stops the relay. */
export interface RunningRelay extends AsyncDisposable {
  /** Stops the relay, and returns its counts. */
  stop(): Promise<DeliveryCounts>;
  /**
   * Waits until the relay has started its loops, each loop is waiting, and no background work is left. Deliveries may
   * still be running. A notification that is on its way does not count as work: wait for its effect instead.
   */
  idle(): Promise<void>;
}

/** An outbox counts a running relay as background work, but a test cannot wait for that. */
const relayTasks = new WeakSet<Promise<void>>();

/** Starts a relay, and resolves once it listens for notifications. Rejects if the relay cannot start. */
export async function startRelay(outbox: Outbox, options: StartRelayOptions = {}): Promise<RunningRelay> {
  const { background, liveness } = coreOf(outbox, "run a relay");
  const stopping = new AbortController();
  const ready = Promise.withResolvers<void>();
  const earlier = new Set(background);
  const running = runRelay(outbox, { ...options, signal: stopping.signal, onReady: ready.resolve });
  for (const task of background) if (!earlier.has(task)) relayTasks.add(task);
  running.catch(ready.reject);
  await ready.promise;

  const stop = (): Promise<DeliveryCounts> => {
    stopping.abort();
    return running;
  };
  const isIdle = (): boolean =>
    liveness.relays.every(({ loops }) => loops.every((loop) => loop.isWaiting)) && tasksOf(outbox).length === 0;
  return {
    stop,
    idle: async () => void await waitFor(isIdle, { what: "the relay to be idle" }),
    [Symbol.asyncDispose]: async () => void await stop(),
  };
}

/** Waits for the work that an outbox does after a call has returned, such as announcements, upkeep and hooks. */
export async function backgroundWork(outbox: Outbox): Promise<void> {
  await waitFor(() => tasksOf(outbox).length === 0, { what: "the outbox's background work to end", everyMs: 1 });
}

function tasksOf(outbox: Outbox): Promise<void>[] {
  return [...coreOf(outbox, "wait for it").background].filter((task) => !relayTasks.has(task));
}
