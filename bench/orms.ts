/**
 * Compares firing through each ORM with the same ORM transaction inserting the event and its delivery by hand, on a
 * private, durable Postgres. Run it with `bun bench/orms.ts [part of an ORM's name]`.
 * @module
 */
import assert from "node:assert/strict";
import { argv } from "node:process";
import postgres from "postgres";
import { createOutbox, event, fire, receiver } from "../mod.ts";
import { uuidv7 } from "../src/util/uuid.ts";
import { BUILT_IN, openOrm, prepareOrms } from "../tests/suite/adapters/fixture.ts";
import { startPostgres } from "../tests/support/postgres_server.ts";
import { inParallel } from "./harness/parallel.ts";
import { median } from "./harness/statistics.ts";

const CONCURRENCY = 8;
const TRANSACTIONS = 300;
const WARM_UP_ROUNDS = 4;
const ROUNDS = 15;
const INSERT_EVENT = `insert into owed.events (id, name, version, payload, occurred_at, recorded_at)
  values ($1::text::uuid, 'placed', 1, $2::text::json, now(), now())`;
const INSERT_DELIVERY = `insert into owed.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
  values ($1::text::uuid, 'bill', 10, now(), now())`;
const Placed = event<{ id: number }>("placed");

async function perSecond(work: (id: number) => Promise<unknown>): Promise<number> {
  const start = performance.now();
  await inParallel(CONCURRENCY, TRANSACTIONS, work);
  return TRANSACTIONS * 1000 / (performance.now() - start);
}

prepareOrms();
await using server = await startPostgres(18, "durable");
const sql = postgres(server.url, { max: 1 });
await sql`create table orders (id int, details jsonb)`;
console.log("| ORM | By hand, tx/s | `fire`, tx/s | Ratio |\n| - | -: | -: | -: |");

for (const name of BUILT_IN.filter((name) => name !== "Drizzle on libSQL" && name.includes(argv[2] ?? ""))) {
  const orm = await openOrm(name, server.url);
  const outbox = createOutbox({ storage: orm.storage, receivers: [receiver(Placed, "bill", () => {})] });
  await orm.storage.migrate();
  await sql`truncate orders, owed.events, owed.deliveries`;
  const contestants = {
    byHand: (id: number) =>
      orm.transaction(async (trx) => {
        const eventId = uuidv7();
        await orm.insert(trx, id);
        await orm.raw(trx, INSERT_EVENT, [eventId, JSON.stringify({ id })]);
        await orm.raw(trx, INSERT_DELIVERY, [eventId]);
      }),
    fired: (id: number) =>
      outbox.joining((join) =>
        orm.transaction(async (trx) => {
          await orm.insert(trx, id);
          await fire(join(trx), Placed({ id }));
        })
      ),
  };
  const rates = { byHand: [] as number[], fired: [] as number[] };
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++) {
    for (const key of round % 2 ? ["byHand", "fired"] as const : ["fired", "byHand"] as const) {
      const rate = await perSecond(contestants[key]);
      if (round >= 0) rates[key].push(rate);
    }
  }
  const [stored] = await sql`select count(*)::int from owed.deliveries`;
  assert.equal(stored!.count, 2 * (WARM_UP_ROUNDS + ROUNDS) * TRANSACTIONS);
  const [byHand, fired] = [median(rates.byHand), median(rates.fired)];
  console.log(`| ${name} | ${byHand.toFixed(0)} | ${fired.toFixed(0)} | ${(fired / byHand).toFixed(2)} |`);
  await outbox.close();
  await orm.close();
}
await sql.end();
