import { createClient } from "@libsql/client";
import postgres, { type Sql, type TransactionSql } from "postgres";
import { type Job, jobOf } from "../harness/job.ts";
import { openTables } from "../harness/tables.ts";
import { storageAt } from "./owed.ts";
import { checkConsumed, type OpenConsumer } from "./consumer.ts";

/** The definition of a minimal deduplication table. */
export const processedTableSql = (timestampType: string): string =>
  `create table processed (
  consumer text not null, event_id text not null, processed_at ${timestampType} not null, unique (consumer, event_id))`;

/** A hand-written inbox: records a message's id in `processed` and, if it is new, does the work in that transaction. */
export async function processOnce(
  sql: Sql,
  body: string,
  work: (tx: TransactionSql, job: Job) => Promise<void>,
): Promise<void> {
  const { event_id: id, payload } = JSON.parse(body);
  await sql.begin(async (tx) => {
    const { count } = await tx`insert into processed values ('bench', ${id}, now()) on conflict do nothing`;
    if (count === 1) await work(tx, payload);
  });
}

const INTO_INBOX = "(consumer, message_id, topic, version, received_at, available_at, completed_at, attempts, " +
  "max_attempts, status)";
const ONCE = "on conflict (consumer, message_id) do nothing returning id";

/** Writes the same rows as owed with a specialised statement. */
export const consumesByHandPostgres: OpenConsumer = async (url, max) => {
  const sql = postgres(url, { max, onnotice: () => {} });
  await migrate(url);
  return {
    take: (id) =>
      sql.begin(async (tx) => {
        const job = jobOf(id);
        const insert = `insert into owed.inbox ${INTO_INBOX} values ('bench', $1, 'bench.taken', 1,
          clock_timestamp(), clock_timestamp(), clock_timestamp(), 1, 1, 'processed') ${ONCE}`;
        const rows = await tx.unsafe(insert, [`bench-${id}`], { prepare: true });
        if (rows.length === 0) return;
        await tx`insert into biz values (${job.id}, ${job.note})`;
      }) as Promise<void>,
    check: (n) => checkConsumed(url, n, "owed.inbox"),
    [Symbol.asyncDispose]: () => sql.end(),
  };
};

/** Writes the same rows as owed on libSQL. */
export const consumesByHandLibsql: OpenConsumer = async (url) => {
  await migrate(url);
  const client = createClient({ url });
  const insert = `insert into owed_inbox ${INTO_INBOX} values ('bench', ?1, 'bench.taken', 1, ?2, ?2, ?2, 1, 1,
    'processed') ${ONCE}`;
  return {
    async take(id) {
      const job = jobOf(id);
      const tx = await client.transaction("write");
      const { rows } = await tx.execute({ sql: insert, args: [`bench-${id}`, BigInt(Date.now()) * 1000n] });
      if (rows.length > 0) await tx.execute({ sql: "insert into biz values (?, ?)", args: [job.id, job.note] });
      await tx.commit();
    },
    check: (n) => checkConsumed(url, n, "owed_inbox"),
    [Symbol.asyncDispose]: () => Promise.resolve(client.close()),
  };
};

async function migrate(url: string): Promise<void> {
  const storage = storageAt(url);
  await storage.migrate();
  await storage.close();
}

/** Minimal deduplication: inserts a row under a unique constraint, then does the work. */
export const consumesRawPostgres: OpenConsumer = async (url, max) => {
  const sql = postgres(url, { max, onnotice: () => {} });
  await using tables = openTables(url);
  await tables.run(processedTableSql("timestamptz"));
  return {
    take: (id) =>
      sql.begin(async (tx) => {
        const job = jobOf(id);
        await tx`insert into processed values ('bench', ${`bench-${id}`}, now())`;
        await tx`insert into biz values (${job.id}, ${job.note})`;
      }) as Promise<void>,
    check: (n) => checkConsumed(url, n, "processed"),
    [Symbol.asyncDispose]: () => sql.end(),
  };
};

/** Minimal deduplication on libSQL. */
export const consumesRawLibsql: OpenConsumer = async (url) => {
  const client = createClient({ url });
  await client.execute("pragma journal_mode = wal");
  await client.execute(processedTableSql("integer"));
  return {
    async take(id) {
      const job = jobOf(id);
      const tx = await client.transaction("write");
      await tx.execute({ sql: "insert into processed values ('bench', ?, 1)", args: [`bench-${id}`] });
      await tx.execute({ sql: "insert into biz values (?, ?)", args: [job.id, job.note] });
      await tx.commit();
    },
    check: (n) => checkConsumed(url, n, "processed"),
    [Symbol.asyncDispose]: () => Promise.resolve(client.close()),
  };
};
