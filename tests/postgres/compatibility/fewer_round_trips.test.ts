// Programs that must not notice how the outbox saves round trips.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { it } from "node:test";
import postgres, { type Sql } from "postgres";
import { createOutbox, deliverPending, event, fire, pruneEvents, receiver } from "../../../mod.ts";
import { useTypedParameters, withTypes } from "../../../src/storage/postgres/drivers/postgresjs/typed_parameters.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { turn } from "../../support/wait_for.ts";

const { url } = postgresUrls().at(-1)!;
const Placed = event<null>("placed");

/** Wraps a client and its handles. Reports each statement, and whether it is made in a transaction's async context. */
function wrapped(client: Sql, report: (text: string, values: unknown[], isInTransaction: boolean) => void): Sql {
  const inTransaction = new AsyncLocalStorage<true>();
  const wrap = (sql: Sql): Sql => {
    const methods = {
      unsafe: (text: string, values: never[] = [], options = {}) => {
        report(text, values, inTransaction.getStore() ?? false);
        return sql.unsafe(text, values, options);
      },
      reserve: async () => wrap(await sql.reserve() as never),
      begin: (mode: string, work: (tx: Sql) => unknown) =>
        sql.begin(mode, (tx) => inTransaction.run(true, work, wrap(tx as never))),
    };
    return new Proxy(sql, { get: (_, name) => Reflect.get(Object.hasOwn(methods, name) ? methods : sql, name) });
  };
  return wrap(client);
}

it("a wrapped client gets plain values, and reads the pauses outside the transaction", async () => {
  await using place = await freshSchema(url);
  await postgresStorage(place.sql, { schema: place.schema }).migrate();
  const types = new Set<string>();
  const pauseReads = new Set<string>();
  const storage = postgresStorage((options) =>
    wrapped(postgres(url, options), (text, values, isInTransaction) => {
      for (const value of values) if (value !== null) types.add(typeof value);
      if (text.includes(".pauses")) pauseReads.add(isInTransaction ? "inside" : "outside");
    }), { schema: place.schema });
  await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "mail", () => {}, { eager: true })] });
  await outbox.transaction((tx) => fire(tx, Placed(null)));
  assert.deepEqual(types, new Set(["string", "number"]));
  assert.deepEqual([...pauseReads], ["outside"]);
});

type Driver = (url: string, options: object) => Sql;
type Report = (text: string, values: unknown[]) => void;

/** A driver that replaces `unsafe` on the client itself. */
function patching(report: Report): Driver {
  return (url, options) => {
    const sql = postgres(url, options);
    const { unsafe } = sql;
    return Object.assign(sql, {
      unsafe(text: string, values: never[] = [], options = {}) {
        report(text, values);
        return unsafe(text, [...values], options);
      },
    });
  };
}

function proxying(report: Report): Driver {
  return (url, options) => wrapped(postgres(url, options), report);
}

const WRAPPED_DRIVERS: Record<string, (report: Report) => Driver> = {
  "returns a proxy": proxying,
  "patches the client": patching,
  "has the static members and returns a proxy": (report) => Object.assign(proxying(report), postgres),
  "has the static members and patches the client": (report) => Object.assign(patching(report), postgres),
  "is a proxy": (report) =>
    new Proxy(postgres, { apply: (_, self, args) => Reflect.apply(patching(report), self, args) }),
  "freezes reserved connections": (report) => (url, options) => {
    const sql = patching(report)(url, options);
    const { reserve } = sql;
    return Object.assign(sql, { reserve: async () => Object.freeze(await reserve()) });
  },
};

for (const [name, wrap] of Object.entries(WRAPPED_DRIVERS)) {
  it(`a driver that ${name} gets plain values`, async () => {
    await using place = await freshSchema(url);
    const values: unknown[] = [];
    const storage = postgresStorage(url, { schema: place.schema, driver: wrap((_, given) => values.push(...given)) });
    await using outbox = createOutbox({ storage, receivers: [receiver(Placed, "mail", () => {})] });
    await storage.migrate();
    await outbox.transaction((tx) => fire(tx, Placed(null)));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(values.filter((value) => value instanceof Object), []);
    assert.ok(values.some((value) => String(value).includes("mail")));
  });
}

it("a wrapped driver whose queries fail at once causes no unhandled rejection", async () => {
  const unsafe = () => Promise.reject(new Error("refused"));
  const sql = Object.assign(postgres(url), { unsafe });
  useTypedParameters(Object.assign(() => sql, postgres), sql as never);
  await turn();
  assert.deepEqual(withTypes(sql, ["a"]), ["a"]);
  await sql.end();
});

it("a prune deletes events although the table of an optional step is locked", async () => {
  await using place = await freshSchema(url);
  const logs = await recordLogs();
  const open = (client: Sql) =>
    createOutbox({
      storage: postgresStorage(client, { schema: place.schema }),
      receivers: [receiver(Placed, "mail", () => {})],
    });
  {
    await using outbox = open(place.sql as never);
    await outbox.storage.migrate();
    await outbox.transaction((tx) => fire(tx, Placed(null)));
    await deliverPending(outbox);
  }
  await using impatient = postgres(url, { connection: { lock_timeout: 50 } });
  await using outbox = open(impatient);
  const pruned = await place.sql.begin(async (tx) => {
    await tx.unsafe(`lock table "${place.schema}".receiver_limits`);
    return await pruneEvents(outbox, { now: new Date(Date.now() + 365 * 86_400_000) });
  });
  assert.deepEqual(pruned, { events: 1, deliveries: 1 });
  assert.match(logs.lines("warning").join(), /could not prune/);
});
