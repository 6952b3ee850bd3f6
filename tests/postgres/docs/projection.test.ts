/** Runs the projection guide's `rebuild` against relays and writers that keep working. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { TransactionSql } from "postgres";
import { rebuild } from "../../../examples/projection/rebuild.ts";
import {
  createOutbox,
  deliverPending,
  event,
  fire,
  listPauses,
  pause,
  pruneEvents,
  receiver,
  requeueDead,
  withTransactionType,
} from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { startRelay } from "../../support/relay.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

it("the guide's rebuild applies each event once and in order, despite live traffic, a crash and a blocked key", async () => {
  await using database = await freshSchema(postgresUrls().at(-1)!.url);
  const { sql, schema, url } = database;
  const table = `${schema}.histories`;
  await sql`create table ${sql(table)} (id integer primary key, steps integer[] not null)`;

  let isFixed = false;
  const died = Promise.withResolvers<void>();
  const Stepped = event<{ id: number; step: number }>("account.stepped", { key: ({ id }) => String(id) });
  const project = withTransactionType<TransactionSql>().receiver(Stepped, "project", async ({ id, step }, ctx) => {
    if (!isFixed && id === 0 && step === 5) throw new Error("a bug");
    const { client } = await ctx.transaction();
    await client`
      insert into ${client(table)} (id, steps) values (${id}, array[${isFixed ? step : -1}::integer])
      on conflict (id) do update set steps = histories.steps || excluded.steps`;
  }, { ordered: true, onDead: "block", maxAttempts: 1, onFailure: () => died.resolve() });
  const open = () => createOutbox({ storage: postgresStorage(url, { schema }), receivers: [project] });
  await using app = open();
  await app.storage.migrate();
  await using first = open();
  await using second = open();
  await using _firstRelay = await startRelay(first);
  await using _secondRelay = await startRelay(second);

  const ids = [0, 1, 2];
  const steps: number[] = [];
  let isFiring = true;
  const traffic = waitFor(async () => {
    const step = steps.length;
    for (const id of ids) await app.transaction((tx) => fire(tx, Stepped({ id, step })));
    steps.push(step);
    return !isFiring;
  }, { what: "the rebuild to end" });
  try {
    await died.promise;
    isFixed = true;
    const expected = () => ({ [Stepped.name]: steps.length * ids.length });
    await assert.rejects(rebuild(app, "project", () => Promise.reject(new Error("crashed")), expected()), /crashed/);
    await rebuild(app, "project", () => sql`delete from ${sql(table)}`, expected());
    await requeueDead(app, { receivers: ["project"] });
  } finally {
    isFiring = false;
    await traffic;
  }

  await waitFor(
    async () => (await sql`select from ${sql(schema)}.every_delivery where status <> 'succeeded'`).length === 0,
    { what: "the relays to catch up" },
  );
  assert.deepEqual([...await sql`select id, steps from ${sql(table)} order by id`], ids.map((id) => ({ id, steps })));
});

it("the guide's rebuild keeps the order of a delivery that a crashed relay held", async () => {
  await using database = await freshSchema(postgresUrls().at(-1)!.url);
  const { schema, url } = database;
  const steps: number[] = [];
  const Stepped = event<number>("account.stepped", { key: () => "account" });
  await using outbox = createOutbox({
    storage: postgresStorage(url, { schema }),
    receivers: [receiver(Stepped, "project", (step) => steps.push(step), { ordered: true })],
  });
  await outbox.storage.migrate();
  await outbox.transaction((tx) => fire(tx, Stepped(1)));
  await deliverPending(outbox);
  const eventId = await outbox.transaction((tx) => fire(tx, Stepped(2)));
  const abandoned = await backendOf(outbox.storage).claimOnly({
    worker: "crashed",
    receivers: [{ key: "project", leaseMs: 1 }],
    ordered: [{ key: "project", blocksOnDead: false }],
    only: { eventIds: [eventId!] },
  });
  assert.equal(abandoned.length, 1);
  await pause(outbox, { receiver: "project" });
  await using _relay = await startRelay(outbox);

  await rebuild(outbox, "project", () => Promise.resolve(steps.length = 0), { [Stepped.name]: 2 });
  await waitFor(() => steps.length === 2, { what: "the relay to catch up" });
  assert.deepEqual(steps, [1, 2]);
});

for (const isPruned of [true, false]) {
  it(`the guide's rebuild changes nothing ${isPruned ? "after a prune" : "with keepSettled: false"}`, async () => {
    await using database = await freshSchema(postgresUrls().at(-1)!.url);
    const Opened = event<number>("account.opened", { key: String });
    await using outbox = createOutbox({
      storage: postgresStorage(database.url, { schema: database.schema }),
      receivers: [receiver(Opened, "project", () => {}, { ordered: true })],
      settings: { keepSettled: isPruned },
    });
    await outbox.storage.migrate();
    for (const id of [1, 2]) await outbox.transaction((tx) => fire(tx, Opened(id)));
    await deliverPending(outbox);
    if (isPruned) await pruneEvents(outbox, { now: new Date(Date.now() + 100 * 86_400_000), limit: 1 });

    const emptyTable = () => assert.fail("the table was emptied");
    await assert.rejects(
      rebuild(outbox, "project", emptyTable, { [Opened.name]: 2 }),
      isPruned ? /only 1 of 2 account.opened events are stored/ : /2 of its events have no delivery to repeat/,
    );
    await assert.rejects(rebuild(outbox, "project", emptyTable, {}), /pass the number of events/);
    assert.deepEqual([await listPauses(outbox), await deliverPending(outbox)], [[], {}]);
  });
}
