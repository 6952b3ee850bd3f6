import type { TransactionSql } from "postgres";
import { consumer, type ConsumerContext, handle, runConsumer, type Subscription } from "../../mod.ts";
import { checkConsumed, type Consumed, TIMEOUT_MS, writeRow } from "./consumer.ts";
import { Fired, storageAt } from "./owed.ts";

/** Runs a consumer with this name and default settings for n messages, and verifies its rows in Postgres. */
export async function consumeSubscription(
  databaseUrl: string,
  n: number,
  name: string,
  subscription: Subscription,
): Promise<Consumed> {
  const storage = storageAt(databaseUrl);
  await using _closing = { [Symbol.asyncDispose]: () => storage.close() };
  await storage.migrate();
  const stop = new AbortController();
  const ids: number[] = [];
  let startedAt = 0;
  const handler = handle(Fired, async (job, ctx: ConsumerContext<TransactionSql>) => {
    startedAt ||= performance.now();
    await writeRow(ctx.client, job);
    if (ids.push(job.id) === n) stop.abort();
  });
  // Under Deno, an `AbortSignal.timeout` that is still listened to would keep a child process alive until it fires.
  const timer = setTimeout(() => stop.abort(), TIMEOUT_MS);
  const bench = consumer(name, { storage, handlers: { [Fired.name]: handler } });
  await runConsumer(bench, subscription, { signal: stop.signal }).finally(() => clearTimeout(timer));
  const seconds = (performance.now() - startedAt) / 1000;
  await checkConsumed(databaseUrl, n, "owed.inbox");
  return { seconds, ids };
}
