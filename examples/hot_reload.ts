/**
 * Stops the previous relay and consumers on each reload of `bun --hot`. See docs/installation.md#hot-reload.
 * @module
 */
import process from "node:process";
import postgres from "postgres";
import { createOutbox, runRelay } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";

export const outbox = createOutbox({
  storage: postgresStorage(process.env.DATABASE_URL, { driver: postgres }),
  receivers: [],
});
const stop = new AbortController();
const options = { signal: stop.signal, waitForDatabase: true };
const workers = [
  runRelay(outbox, options).catch(console.error),
  // runConsumer(billing, subscription, options).catch(console.error),
];

const hot = globalThis as { stopWorkers?: () => Promise<void> };
const stopPrevious = hot.stopWorkers;
hot.stopWorkers = async () => {
  stop.abort(); // closing the outbox would not stop its consumers
  await Promise.all(workers);
  await outbox.close();
};
await stopPrevious?.();
