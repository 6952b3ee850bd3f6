import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { consumer, createOutbox, deliverPending, event, fire, handle, receiveMessage, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { message, OrderPlaced } from "../../suite/consuming/samples.ts";
import { range } from "../../suite/storage/samples.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { startPgbouncer } from "../../support/pgbouncer.ts";
import { type OpenStorage, postgresSetups, runOn } from "../../support/postgres_setups.ts";

const { version, url } = postgresUrls().at(-1)!;

const Placed = event<{ id: number }>("orders.placed");

/** A storage is most exposed before it has noticed the pooler, so each test opens several in turn. */
const COLD_STARTS = 5;
const WORKERS = 4;
const TRANSACTIONS_PER_WORKER = 5;

/** A migrated schema with a table of ids, behind PgBouncer. */
async function pooledSchema(stack: AsyncDisposableStack, setup: (url: string, schema: string) => OpenStorage) {
  const { schema, sql } = stack.use(await freshSchema(url));
  const direct = postgresStorage(sql, { schema });
  await direct.migrate();
  await sql`create table ${sql(schema)}.written (id integer)`;
  const pooler = stack.use(await startPgbouncer(url));
  const ids = async (query: string) => (await sql.unsafe(`${query} order by 1`)).map(({ id }) => Number(id));
  return {
    schema,
    direct,
    ids,
    open: () => setup(pooler.url, schema),
    write: (client: unknown, id: number) => runOn(client, `insert into ${schema}.written values ($1)`, [id]),
    written: () => ids(`select id from ${schema}.written`),
  };
}

/** Runs transactions concurrently, so that each connection moves between the pooler's sessions. */
async function concurrently(start: number, work: (id: number) => Promise<unknown>): Promise<void> {
  await Promise.all(
    range(WORKERS).map(async (worker) => {
      for (const turn of range(TRANSACTIONS_PER_WORKER)) {
        await work((start * WORKERS + worker) * TRANSACTIONS_PER_WORKER + turn);
      }
    }),
  );
}

const ascending = (ids: number[]) => ids.toSorted((a, b) => a - b);

for (const [name, setup] of Object.entries(postgresSetups)) {
  describe(`commits through PgBouncer without prepare: false, Postgres ${version}, ${name}`, () => {
    it("a transaction resolves if and only if it committed", async () => {
      await using stack = new AsyncDisposableStack();
      const { schema, ids, open, write, written } = await pooledSchema(stack, setup);
      const fires = (id: number) => id % 10 === 0;
      const resolved: number[] = [];
      for (const start of range(COLD_STARTS)) {
        await using storage = open();
        await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "mail", () => {})] });
        await concurrently(start, (id) =>
          outbox.transaction(async (tx) => {
            await write(tx.client, id);
            if (fires(id)) await fire(tx, Placed({ id }));
          }).then(() => resolved.push(id), () => {}));
      }
      assert.ok(resolved.length > COLD_STARTS * WORKERS);
      assert.deepEqual(await written(), ascending(resolved));
      const fired = await ids(`select (payload::jsonb ->> 'id')::integer as id from ${schema}.events`);
      assert.deepEqual(fired, ascending(resolved.filter(fires)));
    });

    it("a delivery succeeds if and only if its receiver's write committed", async () => {
      await using stack = new AsyncDisposableStack();
      const { direct, open, write, written } = await pooledSchema(stack, setup);
      const receivers = [
        receiver(Placed, "write", async ({ id }, ctx) => await write((await ctx.transaction()).client, id)),
      ];
      const firing = createOutbox({ storage: direct, receivers });
      let succeeded = 0;
      for (const start of range(COLD_STARTS)) {
        await concurrently(start, (id) => firing.transaction((tx) => fire(tx, Placed({ id }))));
        await using storage = open();
        await using outbox = createOutbox({ storage, receivers });
        succeeded += (await deliverPending(outbox)).succeeded ?? 0;
      }
      const ids = await written();
      assert.ok(succeeded > 0);
      assert.equal(ids.length, succeeded);
      assert.equal(new Set(ids).size, succeeded);
    });

    it("a message is processed if and only if its handler's write committed", async () => {
      await using stack = new AsyncDisposableStack();
      const { open, write, written } = await pooledSchema(stack, setup);
      const processed: number[] = [];
      for (const start of range(COLD_STARTS)) {
        await using storage = open();
        await concurrently(start, async (id) => {
          const billing = consumer("billing", {
            storage,
            handlers: { "order.placed": handle(OrderPlaced, (_order, ctx) => write(ctx.client, id)) },
          });
          if (await receiveMessage(billing, message()).catch(() => {}) === "processed") processed.push(id);
        });
      }
      assert.ok(processed.length > 0);
      assert.deepEqual(await written(), ascending(processed));
    });
  });
}
