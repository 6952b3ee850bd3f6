/**
 * Replaces the relay and consumers whenever a dev server reloads this module. See docs/operations/relay.md#hot-reload.
 * @module
 */
import process from "node:process";
import postgres from "postgres";
import { createOutbox, runRelay } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";

const storage = postgresStorage(process.env.DATABASE_URL, { driver: postgres });
export const outbox = createOutbox({ storage, receivers: [] });

const shared = globalThis as { owedWorkers?: { stop: AbortController; done: Promise<unknown> } };

export function startWorkers(): void {
  const stop = new AbortController();
  const options = { signal: stop.signal, waitForDatabase: true };
  const done = Promise.all([
    stopWorkers(),
    runRelay(outbox, options).catch(console.error),
    // runConsumer(billing, subscription, options).catch(console.error),
  ]);
  shared.owedWorkers = { stop, done };
}

export async function stopWorkers(): Promise<void> {
  shared.owedWorkers?.stop.abort();
  await shared.owedWorkers?.done;
}

// After a reload, take over from the workers that run the old code.
if (shared.owedWorkers?.stop.signal.aborted === false) startWorkers();
