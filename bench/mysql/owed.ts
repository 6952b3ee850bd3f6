import { type Connection, createPool, type Pool } from "mysql2/promise";
import { createOutbox, type DeliveryContext, event, fire, fireAll, receiver, runRelay } from "../../mod.ts";
import type { Outbox } from "../../mod.ts";
import { mysqlStorage } from "../../src/storage/mysql/mod.ts";
import { inParallel } from "../harness/parallel.ts";
import { type Job, jobOf } from "../harness/job.ts";
import { CONCURRENCY, EVENT_NAME, type Implementation, RECEIVER_KEY } from "./implementation.ts";

const Fired = event<Job>(EVENT_NAME);
const SEED_BATCH = 1_000;

type Handler = (job: Job, ctx: DeliveryContext) => Promise<void>;

/** An outbox with default settings. Like a relay it opens its own pools, unless it is given the application's. */
function outboxAt(source: string | Pool, handler: Handler = async () => {}): Outbox {
  const storage = mysqlStorage(
    typeof source === "string" ? (options) => createPool({ uri: source, ...options }) : source,
  );
  return createOutbox({ storage, receivers: [receiver(Fired, RECEIVER_KEY, handler)] });
}

/** Migrates the database, and fires n events. */
export async function seed(url: string, n: number): Promise<void> {
  await using outbox = outboxAt(url);
  await outbox.storage.migrate();
  await inParallel(2, Math.ceil(n / SEED_BATCH), (batch) => {
    const first = batch * SEED_BATCH;
    const events = Array.from({ length: Math.min(SEED_BATCH, n - first) }, (_, i) => Fired(jobOf(first + i)));
    return outbox.transaction((tx) => fireAll(tx, events));
  });
}

/** owed with default settings, whose claims grow with the rate, or with claims of a fixed size. */
export const owedWith = (batchSize?: number): Implementation => ({
  name: batchSize === undefined ? "owed" : `owed, batchSize ${batchSize}`,

  producer(url) {
    const pool = createPool({ uri: url, connectionLimit: CONCURRENCY });
    const outbox = outboxAt(pool);
    return {
      fire: (id) =>
        outbox.transaction(async (tx) => {
          const job = jobOf(id);
          await (tx.client as Connection).query("insert into biz values (?, ?)", [job.id, job.note]);
          await fire(tx, Fired(job));
        }),
      async [Symbol.asyncDispose]() {
        await outbox.close();
        await pool.end();
      },
    };
  },

  async drain(url, n, writes) {
    let startedAt = 0;
    let done = 0;
    const stop = new AbortController();
    await using outbox = outboxAt(url, async ({ id, note }, ctx) => {
      startedAt ||= performance.now();
      if (writes) {
        const { client } = await ctx.transaction();
        await (client as Connection).query("insert into effect values (?, ?)", [id, note]);
      }
      if (++done === n) stop.abort();
    });
    const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(600_000)]);
    await runRelay(outbox, { signal, ...batchSize && { batchSize } });
    return (performance.now() - startedAt) / 1000;
  },
});
