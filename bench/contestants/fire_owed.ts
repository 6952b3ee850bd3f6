import { type Client, createClient, type Transaction } from "@libsql/client";
import postgres, { type TransactionSql } from "postgres";
import { createOutbox, fire, receiver } from "../../mod.ts";
import { libsqlStorage, queuedClient } from "../../src/storage/sqlite/mod.ts";
import { jobOf } from "../harness/job.ts";
import { check } from "../harness/benchmark.ts";
import { checkFired, type OpenProducer } from "./producer.ts";
import { Fired, idle, outboxAt } from "./owed.ts";

/** Fires in outbox transactions on the caller's pool. */
export const firesOwedPostgres: OpenProducer = async (url, receivers, max) => {
  const sql = postgres(url, { max, onnotice: () => {} });
  const outbox = outboxAt(url, idle, receivers, {}, sql);
  await outbox.storage.migrate();

  return {
    fire: (id) =>
      outbox.transaction(async (tx) => {
        const job = jobOf(id);
        await (tx.client as TransactionSql)`insert into biz values (${job.id}, ${job.note})`;
        await fire(tx, Fired(job));
      }),
    statements: () => countPostgres(url, receivers),
    check: (n) => checkFired(url, n, receivers, "owed."),
    async [Symbol.asyncDispose]() {
      await outbox.close();
      await sql.end();
    },
  };
};

/** Counts up to the commit, because `fire` may resolve before the driver has sent its statement. */
async function countPostgres(url: string, receivers: number): Promise<number> {
  const sent: string[] = [];
  await using cleanup = new AsyncDisposableStack();
  const options = { max: 1, onnotice: () => {}, debug: (_: number, text: string) => void sent.push(text) };
  const sql = cleanup.adopt(postgres(url, options), (sql) => sql.end());
  const outbox = cleanup.use(outboxAt(url, idle, receivers, { wake: "poll" }, sql));
  await outbox.transaction(async (tx) => {
    await (tx.client as TransactionSql)`insert into biz values (-1, '')`;
    sent.length = 0;
    await fire(tx, Fired(jobOf(-1)));
  });
  const count = sent.findIndex((text) => /^commit/i.test(text));
  check(count === 1, `a fire sent ${count} statements, not 1`);
  return count;
}

/** Fires in outbox transactions, which hold the file's write lock. */
export const firesOwedLibsql: OpenProducer = async (url, receivers) => {
  const sent = { statements: 0, calls: 0 };
  const storage = libsqlStorage(() => queuedClient(counted(createClient({ url }), sent)));
  const list = Array.from({ length: receivers }, (_, i) => receiver(Fired, `bench.receiver${i + 1}`, idle));
  const outbox = createOutbox({ storage, receivers: list });
  await storage.migrate();

  const fireOne = (id: number) =>
    outbox.transaction(async (tx) => {
      const job = jobOf(id);
      await tx.client.execute({ sql: "insert into biz values (?, ?)", args: [job.id, job.note] });
      Object.assign(sent, { statements: 0, calls: 0 });
      await fire(tx, Fired(job));
      check(sent.calls === 1 && sent.statements <= 2, `a fire sent ${sent.statements} in ${sent.calls} calls`);
    });
  return {
    fire: fireOne,
    async statements() {
      await fireOne(-1);
      return sent.statements;
    },
    check: (n) => checkFired(url, n, receivers, "owed_"),
    [Symbol.asyncDispose]: () => outbox.close(),
  };
};

/** Wraps a client to count the statements and calls in its transactions. */
function counted(client: Client, sent: { statements: number; calls: number }): Client {
  const countedTransaction = (tx: Transaction) =>
    over(tx, {
      execute: (statement: never) => (sent.calls++, sent.statements++, tx.execute(statement)),
      batch: (statements: never[]) => (sent.calls++, sent.statements += statements.length, tx.batch(statements)),
    });
  return over(client, { transaction: async (mode: "write") => countedTransaction(await client.transaction(mode)) });
}

function over<T extends object>(target: T, methods: Record<string, unknown>): T {
  return new Proxy(target, {
    get(_, property) {
      const value = methods[String(property)] ?? Reflect.get(target, property, target);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}
