import { createClient } from "@libsql/client";
import { createOutbox, deliverPending, event, fire, receiver, type Storage } from "@owed/outbox";
import { libsqlStorage, queuedClient } from "@owed/outbox/libsql";
import { sqliteStorage } from "@owed/outbox/sqlite";
import { builtinDrivers } from "../../tests/suite/storage/open_builtin_sqlite.ts";
import { temporaryFile } from "../../tests/support/databases.ts";
import { type Benchmark, check, type Figures } from "../harness/benchmark.ts";

const PRAGMAS = "pragma journal_mode = wal; pragma synchronous = normal";
const Placed = event<{ id: number }>("orders.placed");

type Open = (path: string) => Promise<Storage> | Storage;

const drivers = new Map<string, Open>();
drivers.set("libSQL", async (path) => {
  // One connection, so that the pragmas apply to every statement.
  const client = createClient({ url: `file:${path}`, concurrency: 1 });
  await client.executeMultiple(PRAGMAS);
  return libsqlStorage(() => queuedClient(client));
});
for (const { name, connect } of builtinDrivers) {
  drivers.set(name, (path) =>
    sqliteStorage(() => {
      const db = connect(path);
      db.exec(PRAGMAS);
      return db;
    }));
}

/** Compares the SQLite drivers of this runtime. */
export function sqliteDriverBenchmarks(): Benchmark[] {
  return [false, true].map((inTransaction) => ({
    name: inTransaction ? "drivers-transaction/sqlite" : "drivers/sqlite",
    description: `a WAL file with synchronous = normal; receivers ${
      inTransaction ? "open a transaction" : "do nothing"
    }`,
    n: 2_000,
    contestants: [...drivers].map(([name, open]) => ({ name, run: (n) => measure(open, n, inTransaction) })),
  }));
}

async function measure(open: Open, n: number, inTransaction: boolean): Promise<Figures> {
  await using file = temporaryFile();
  const receivers = [receiver(Placed, "bench", (_, ctx) => inTransaction ? ctx.transaction() : undefined)];
  await using outbox = createOutbox({ storage: await open(file.path), receivers });
  await outbox.storage.migrate();
  const began = performance.now();
  for (let id = 0; id < n; id++) await outbox.transaction((tx) => fire(tx, Placed({ id })));
  const fired = performance.now();
  const counts = await deliverPending(outbox, { concurrency: 10 });
  const delivered = performance.now();
  check(counts.succeeded === n, `${JSON.stringify(counts)} of ${n}`);
  return { "fires per second": n * 1000 / (fired - began), "deliveries per second": n * 1000 / (delivered - fired) };
}
