import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool } from "pg";
import { createOutbox, deliverPending, event, fire, receiver } from "../../../mod.ts";
import { quoted } from "../../../src/storage/postgres/identifiers.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { describeFailedBegin } from "../../suite/storage/postgres_begin.ts";
import { freshDatabase } from "../../support/databases.ts";
import { postgresWire } from "../../support/postgres_wire.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Paid = event<null>("order.paid");
const AWKWARD = String.raw`$1 it's "$2" \' $& é; --`;

describeFailedBegin((_, url) => Promise.resolve(url));

it("pg takes three round trips for a write that commits once, whatever the schema and worker are called", async () => {
  await using stack = new AsyncDisposableStack();
  const database = stack.use(await freshDatabase());
  const sent: string[] = [];
  const { url } = stack.use(
    await postgresWire(database.url, (sql, phase) => (phase === "before" && sent.push(sql), false)),
  );
  const [pool, direct] = [url, database.url].map((connectionString) =>
    stack.adopt(new Pool({ connectionString, options: "-c standard_conforming_strings=off" }), (pool) => pool.end())
  ) as [Pool, Pool];
  const outbox = stack.use(createOutbox({
    storage: postgresStorage(direct, { schema: AWKWARD }),
    receivers: [receiver(Paid, "book", () => {})],
  }));
  await outbox.storage.migrate();
  await outbox.transaction((tx) => fire(tx, Paid(null)));
  const receivers = [{ key: "book", leaseMs: 600_000 }];
  const [claimed] = await backendOf(outbox.storage).claim({ worker: AWKWARD, limit: 1, receivers });

  // A success that is not kept needs no new timestamp, however slow this machine is.
  const forgotten = { kind: "succeeded", isForgotten: true } as const;
  const storage = backendOf(postgresStorage(pool, { schema: AWKWARD }));
  const opened = await storage.acknowledgeAll([claimed!.fence], { timeoutMs: 60_000, success: forgotten });
  await opened!.tx.client.query("select 1");
  assert.equal(await opened!.finish(forgotten), "applied");

  assert.deepEqual(sent.map((sql) => /\w+/.exec(sql)![0]), ["begin", "select", "commit"]);
  assert.equal((await direct.query(`select from ${quoted(AWKWARD)}.deliveries`)).rowCount, 0);
});

for (const wrapper of ["returns only the last result", "replaces BEGIN"]) {
  it(`pg acknowledges through a client that ${wrapper}`, async () => {
    await using stack = new AsyncDisposableStack();
    const { url } = stack.use(await freshDatabase());
    const pool = stack.adopt(new Pool({ connectionString: url }), (pool) => pool.end());
    pool.on("connect", (client) => {
      const query = client.query.bind(client) as (...args: unknown[]) => Promise<unknown>;
      const wrapped = (config: { text?: string }, ...rest: unknown[]) => {
        if (!config.text?.startsWith("begin")) return query(config, ...rest);
        return wrapper === "replaces BEGIN" ? query("begin") : query(config).then((all) => [all].flat().at(-1));
      };
      Object.assign(client, { query: wrapped });
    });
    const outbox = stack.use(createOutbox({
      storage: postgresStorage(pool),
      receivers: [receiver(Paid, "book", async (_, ctx) => void await ctx.transaction())],
    }));
    await outbox.storage.migrate();
    await outbox.transaction((tx) => fire(tx, Paid(null)));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  });
}
