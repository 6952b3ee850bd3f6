// The application owns the database, the pool and its sessions. None of their settings may change what is stored.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createPool, escape, type PoolOptions } from "mysql2";
import type { Pool, PoolConnection } from "mysql2/promise";
import {
  checkOutbox,
  consumer,
  createOutbox,
  deadMessages,
  deliverPending,
  erase,
  event,
  fire,
  handle,
  listDeliveries,
  listEvents,
  type Outbox,
  PermanentFailure,
  pruneEvents,
  publish,
  receiveMessage,
  receiver,
  replayMessages,
  requeueDead,
  retryParked,
} from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { inProcessBroker, resetOutbox } from "../../../src/testing/mod.ts";
import { freshMysqlDatabase, mysqlUrl } from "../../support/mysql.ts";
import { nowAssertion } from "../../support/assert_now.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";

interface Setup {
  /** Options of `create database`. */
  readonly database?: string;
  readonly pool?: PoolOptions;
  /** What each new connection sets. */
  readonly session?: string;
}

const SETUPS: Readonly<Record<string, Setup>> = {
  "the defaults": {},
  "a latin1 database and connection": { database: "character set latin1", pool: { charset: "LATIN1_SWEDISH_CI" } },
  "a utf8mb3 connection": { pool: { charset: "UTF8_GENERAL_CI" } },
  "results converted to latin1": { session: "character_set_results = latin1" },
  "a time zone east of UTC": { session: "time_zone = '+13:45'", pool: { timezone: "-08:00" } },
  "a time zone west of UTC": { session: "time_zone = '-11:30'", pool: { dateStrings: true } },
  "an empty SQL mode": { session: "sql_mode = ''" },
  "ANSI mode without backslash escapes": { session: "sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES,PAD_CHAR_TO_FULL_LENGTH'" },
  "safe updates": { session: "sql_safe_updates = 1" },
  "serializable transactions": { session: "transaction_isolation = 'SERIALIZABLE'" },
  "chained transactions": { session: "completion_type = 'CHAIN'" },
  "a typeCast function": { pool: { typeCast: (field) => `cast: ${field.string()}` } },
  "typeCast off": { pool: { typeCast: false } },
  rowsAsArray: { pool: { rowsAsArray: true } },
  nestTables: { pool: { nestTables: true } },
  namedPlaceholders: { pool: { namedPlaceholders: true } },
  "a queryFormat function": { pool: { queryFormat } },
  "changed rows instead of found rows": { pool: { flags: ["-FOUND_ROWS"] } },
};

/** MySQL's collations equate some of these, and careless quoting or encoding alters the others. */
const KEYS = ["a", "A", "á", "a ", "👩🏽‍🚀", "👩🏿‍🚀", `it's "C:\\new\\"`, "? :length"];
/** Local clocks repeat this hour in Europe. */
const OCCURRED_AT = new Date("2021-10-31T00:30:00.123Z");
/** Beyond the range of MySQL's TIMESTAMP. */
const DUE_AT = new Date("2040-02-29T23:59:59.999Z");
const POOL_SIZE = 4;

const Noted = event<{ key: string; z: number; a: string }>("thing.noted", { key: ({ key }) => key });
/** A JSON column would sort these properties. */
const payloadOf = (key: string) => ({ key, z: 1e21, a: `${key}\n\u2028` });

describe("MySQL keeps keys, payloads and times exact, and leaves the sessions unchanged", () => {
  for (const [title, setup] of Object.entries(SETUPS)) {
    it(`with ${title}`, async () => {
      await using cleanup = new AsyncDisposableStack();
      const { url } = cleanup.use(await freshMysqlDatabase(mysqlUrl(), setup.database));
      const pool = cleanup.adopt(openPool(url, setup), (pool) => pool.end());
      const before = await settingsOf(pool);
      const storage = backendOf(mysqlStorage(pool));
      cleanup.defer(() => storage.close());
      await storage.migrate();
      await fireDeliverAndConsume(storage, pool);
      assert.deepEqual(await settingsOf(pool), before);
    });
  }
});

/** The usual custom format. Without values, mysql2 passes an empty array, which has the property `length`. */
function queryFormat(sql: string, values: Record<string, string> | null): string {
  if (!values) return sql;
  return sql.replaceAll(/:(\w+)/g, (text, name) => Object.hasOwn(values, name) ? escape(values[name]) : text);
}

function openPool(uri: string, { pool: options, session }: Setup): Pool {
  const pool = createPool({ uri, connectionLimit: POOL_SIZE, ...options });
  if (session) pool.on("connection", (connection) => connection.query(`set ${session}`));
  return pool.promise();
}

async function fireDeliverAndConsume(storage: Backend, pool: Pool): Promise<void> {
  const assertNow = nowAssertion();
  const broker = inProcessBroker();
  const delivered: unknown[] = [];
  const receivers = [
    receiver(Noted, "record", async (payload, ctx) => {
      await ctx.transaction();
      if (delivered.push([ctx.key, ctx.target, JSON.stringify(payload), ctx.occurredAt]) <= KEYS.length) {
        throw new PermanentFailure(`no ${payload.key}!`);
      }
    }, { ordered: true, targets: ({ key }) => [key] }),
    receiver(Noted, "later", () => {}, { due: () => DUE_AT }),
    publish(broker, Noted),
  ];
  await using outbox = createOutbox({ storage, receivers });
  await fireEachKey(outbox, pool);

  assert.deepEqual(await deliverPending(outbox), { succeeded: KEYS.length, dead: KEYS.length });
  for (const key of KEYS) {
    const { deliveries } = await listDeliveries(outbox, { target: key });
    assert.deepEqual(deliveries.map(({ lastError }) => lastError), [`PermanentFailure: no ${key}!`]);
    assert.deepEqual((await listEvents(outbox, { key })).events.map((one) => one.occurredAt), [OCCURRED_AT]);
  }
  await requeueDead(outbox, { receivers: ["record"] });
  assert.deepEqual(await deliverPending(outbox), { succeeded: KEYS.length });
  const expected = KEYS.map((key) => [key, key, JSON.stringify(payloadOf(key)), OCCURRED_AT]);
  assert.deepEqual(sorted(delivered), sorted([...expected, ...expected]));

  const { deliveries: scheduled } = await listDeliveries(outbox, { receivers: ["later"] });
  assert.deepEqual(scheduled.map(({ availableAt }) => availableAt), KEYS.map(() => DUE_AT));
  // The smallest offset that a time zone could add is fifteen minutes.
  for (const { owedSince } of scheduled) assertNow(owedSince);
  assert.deepEqual(await drainOutbox(outbox, { now: new Date(DUE_AT.getTime() - 1) }), {});
  assert.deepEqual(await drainOutbox(outbox, { now: DUE_AT }), { succeeded: KEYS.length });

  await consumeEach(outbox, broker.published);
  assert.deepEqual((await checkOutbox(outbox)).filter(({ level }) => level === "error"), []);
  assert.equal((await erase(outbox, { key: "a" })).events, 1);
  const pruned = await pruneEvents(outbox, { now: new Date("2050-01-01") });
  assert.deepEqual(pruned, { events: KEYS.length, deliveries: 3 * KEYS.length });

  await resetOutbox(outbox, { allowOutsideTests: true });
  assert.deepEqual(await storage.findEvents({}), []);
}

/** Fires each key in the outbox's transaction, and again as a duplicate in the application's. */
async function fireEachKey(outbox: Outbox, pool: Pool): Promise<void> {
  for (const key of KEYS) {
    const options = { dedupeKey: key, occurredAt: OCCURRED_AT, serialize: true };
    const id = await outbox.transaction((tx) => fire(tx, Noted(payloadOf(key)), options));
    await outbox.joining(async (join) => {
      const connection = await pool.getConnection();
      try {
        await connection.beginTransaction();
        assert.equal(await fire(join(connection), Noted(payloadOf(key)), { ...options, onDuplicate: "ignore" }), id);
        await connection.query("commit and no chain");
      } finally {
        connection.release();
      }
    });
  }
}

/** Lets each message die first, so that its handler then reads it from the database. */
async function consumeEach(outbox: Outbox, messages: readonly Parameters<typeof receiveMessage>[1][]): Promise<void> {
  const consumed: unknown[] = [];
  const handler = handle(Noted, (payload, ctx) => {
    if (consumed.push([ctx.key, JSON.stringify(payload), ctx.occurredAt]) <= KEYS.length) {
      throw new PermanentFailure("not yet");
    }
  });
  const reader = consumer("reader", { outbox, handlers: { "thing.noted": handler }, rank: () => 1 });
  for (const message of messages) assert.equal(await receiveMessage(reader, message), "dead");
  assert.deepEqual((await deadMessages(outbox)).map(({ count }) => count), [KEYS.length]);
  assert.equal(await replayMessages(outbox, { reasons: ["permanent"] }), KEYS.length);
  assert.deepEqual(await retryParked(reader), KEYS.map(() => "processed"));
  for (const message of messages) assert.equal(await receiveMessage(reader, message), "duplicate");
  const expected = KEYS.map((key) => [key, JSON.stringify(payloadOf(key)), OCCURRED_AT]);
  assert.deepEqual(sorted(consumed), sorted([...expected, ...expected]));
}

function sorted(values: readonly unknown[]): string[] {
  return values.map((value) => JSON.stringify(value)).sort();
}

/** Variables that the server itself changes as statements run. */
const VOLATILE =
  /^(timestamp|identity|last_insert_id|pseudo_thread_id|statement_id|gtid_executed|(warning|error)_count)$/;

/** The session variables of each of the pool's connections. */
async function settingsOf(pool: Pool): Promise<Record<string, string>[]> {
  const connections = await Promise.all(Array.from({ length: POOL_SIZE }, () => pool.getConnection()));
  try {
    return await Promise.all(connections.map(variablesOf));
  } finally {
    for (const connection of connections) connection.release();
  }
}

async function variablesOf(connection: PoolConnection): Promise<Record<string, string>> {
  const [rows] = await connection.query({
    sql: "show session variables",
    rowsAsArray: true,
    nestTables: false,
    typeCast: (field) => field.string(),
  });
  const variables = (rows as unknown[][]).map((row) => row.map(String)).filter(([name]) => !VOLATILE.test(name!));
  assert.ok(variables.some(([name]) => name === "wait_timeout"));
  return Object.fromEntries(variables);
}
