import { type Core, coreOf, type Outbox } from "../core.ts";
import type { DeliveryCounts } from "../delivery/completer/completer.ts";
import { DatabaseUnreachable } from "../errors.ts";
import { ErrorBackoff } from "../util/error_backoff.ts";
import { withOutboxName } from "../util/outbox_name.ts";
import { untilAborted } from "../util/timeout.ts";
import { resolveRunRelayOptions, type RunRelayOptions } from "./options.ts";
import { onStop } from "./signals.ts";

type Run = (outbox: Outbox, options: RunRelayOptions) => Promise<DeliveryCounts>;

/**
 * Implements `runRelay({ eu, us })`: runs a relay for each outbox, and adds up their counts. A relay that cannot start
 * keeps trying, so that one unreachable database does not stop the others. An error after the start, such as that of
 * `onReady`, stops them all.
 */
export async function runSeveral(
  outboxes: readonly Outbox[],
  options: RunRelayOptions,
  run: Run,
): Promise<DeliveryCounts> {
  const cores = outboxes.map((outbox) => coreOf(outbox, "run a relay"));
  const [given] = cores.map((core) => resolveRunRelayOptions(core, options));
  const stopped = new AbortController();
  using _signals = given!.signals ? onStop(() => stopped.abort()) : null;
  const relays = cores.map((core, index) => {
    const signal = AbortSignal.any([given!.signal, stopped.signal, core.closing]);
    const runOne = (onReady: () => void | Promise<void>) =>
      run(outboxes[index]!, { ...options, signal, signals: false, onReady });
    return withOutboxName(core.name, () => keepStarting(core, { ...given!, signal }, runOne));
  });
  await Promise.all(relays.map((relay) => relay.catch(() => stopped.abort())));
  return sumCounts(await Promise.all(relays));
}

/** Runs one relay, and retries with backoff until it has started. The readiness probe reports the error meanwhile. */
async function keepStarting(
  core: Core,
  { signal, passes, onReady }: ReturnType<typeof resolveRunRelayOptions>,
  run: (onReady: () => void | Promise<void>) => Promise<DeliveryCounts>,
): Promise<DeliveryCounts> {
  const backoff = new ErrorBackoff(core.settings.pollMs);
  let startError: unknown;
  let hasStarted = false;
  using _readiness = core.liveness.watch(() => startError);
  for (let pass = 1; !signal.aborted; pass++) {
    try {
      // Tests the connection in a way that a stop can interrupt. The relay's own first query cannot be interrupted, so
      // an unresponsive database would delay the stop until it times out.
      if (await untilAborted(core.storage.pendingMigrations(), signal) === undefined) break;
      return await run(() => {
        hasStarted = true;
        startError = undefined;
        backoff.recordSuccess();
        return onReady();
      });
    } catch (error) {
      if (hasStarted || pass >= passes) throw error;
      startError = error;
      await core.clock.sleep(backoff.recordFailure("start", error, !(error instanceof DatabaseUnreachable)), signal);
    }
  }
  return {};
}

/** Adds up the attempts of several outboxes. */
export function sumCounts(all: readonly DeliveryCounts[]): DeliveryCounts {
  const sum: Record<string, number> = {};
  for (const [status, count] of all.flatMap(Object.entries)) sum[status] = (sum[status] ?? 0) + count;
  return sum;
}
