import { createClient, type Transaction } from "@libsql/client";
import postgres, { type TransactionSql } from "postgres";
import { consumer, type ConsumerContext, event, handle, receiveMessage, type Storage } from "../../mod.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import { libsqlStorage } from "../../src/storage/sqlite/mod.ts";
import { type Job, jobOf } from "../harness/job.ts";
import { check } from "../harness/benchmark.ts";
import { type BenchConsumer, checkConsumed, type OpenConsumer } from "./consumer.ts";

const Taken = event<Job>("bench.taken");
const encoder = new TextEncoder();

/** Uses an owed consumer on the caller's pool. */
export const consumesOwedPostgres: OpenConsumer = async (url, max) => {
  const sql = postgres(url, { max, onnotice: () => {} });
  const work = async (job: Job, ctx: ConsumerContext) =>
    void await (ctx.client as TransactionSql)`insert into biz values (${job.id}, ${job.note})`;
  return await consuming(postgresStorage(sql), work, (n) => checkConsumed(url, n, "owed.inbox"), () => sql.end());
};

/** Uses an owed consumer, one message at a time. */
export const consumesOwedLibsql: OpenConsumer = async (url) => {
  const client = createClient({ url });
  const work = async (job: Job, ctx: ConsumerContext) =>
    void await (ctx.client as Transaction).execute({ sql: "insert into biz values (?, ?)", args: [job.id, job.note] });
  return await consuming(libsqlStorage(client), work, (n) => checkConsumed(url, n, "owed_inbox"), () => {
    client.close();
    return Promise.resolve();
  });
};

async function consuming(
  storage: Storage,
  work: (job: Job, ctx: ConsumerContext) => Promise<void>,
  checked: (n: number) => Promise<void>,
  end: () => Promise<void>,
): Promise<BenchConsumer> {
  await storage.migrate();
  const bench = consumer("bench", { storage, handlers: { "bench.taken": handle(Taken, work) } });
  return {
    async take(id) {
      const envelope = { event_id: `bench-${id}`, topic: "bench.taken", version: 1, payload: jobOf(id) };
      const body = encoder.encode(JSON.stringify(envelope));
      const outcome = await receiveMessage(bench, { topic: "bench.taken", id: null, key: null, headers: {}, body });
      check(outcome === "processed", `message ${id} was ${outcome}`);
    },
    check: checked,
    async [Symbol.asyncDispose]() {
      await storage.close();
      await end();
    },
  };
}
