import type { DeliveryCounts } from "../delivery/completer/completer.ts";

/**
 * Implements `runRelay({ eu, us })`: runs the relays and adds up their counts. The first error aborts `otherFailed`,
 * and is thrown once all have ended.
 */
export async function runSeveral(
  relays: readonly ((otherFailed: AbortSignal) => Promise<DeliveryCounts>)[],
): Promise<DeliveryCounts> {
  const failed = new AbortController();
  const running = relays.map((run) => run(failed.signal));
  await Promise.all(running.map((relay) => relay.catch((error) => failed.abort(error))));
  return sumCounts(await Promise.all(running));
}

/** Adds up the attempts of several outboxes. */
export function sumCounts(all: readonly DeliveryCounts[]): DeliveryCounts {
  const sum: Record<string, number> = {};
  for (const [status, count] of all.flatMap(Object.entries)) sum[status] = (sum[status] ?? 0) + count;
  return sum;
}
