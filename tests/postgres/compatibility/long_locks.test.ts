// The errors that a program gets from single calls while the outbox's tables stay locked.
import assert from "node:assert/strict";
import { it } from "node:test";
import { Pool } from "pg";
import postgres from "postgres";
import {
  consumer,
  createOutbox,
  DatabaseUnreachable,
  deliverOne,
  deliverPending,
  deliverTask,
  event,
  fire,
  handle,
  type Outbox,
  pruneEvents,
  receiver,
  retryParked,
} from "../../../mod.ts";
import { assertFired } from "../../../src/testing/assert_fired.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { exitCodeOf } from "../../../src/cli/exit_codes.ts";
import { codeOf } from "../../../src/storage/postgres/drivers/errors.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { DEADLINE_MS } from "../../../src/storage/connection/deadline.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { errorType } from "../../../src/util/log.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { newBunSql } from "../../support/bun_sql.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { StoppedClock } from "../../support/manual_time.ts";
import { ofEachPostgresJs } from "../../support/postgresjs.ts";
import { waitFor } from "../../support/wait_for.ts";

const { url } = postgresUrls().at(-1)!;
const Placed = event<null>("placed");

type Open = (schema: string) => Backend;
type Call = (outbox: Outbox) => Promise<unknown>;

const STORAGES: Record<string, Open> = {
  ...ofEachPostgresJs((driver): Open => (schema) => backendOf(postgresStorage(url, { driver, schema }))),
  pg: (schema) => backendOf(postgresStorage((options) => new Pool({ connectionString: url, ...options }), { schema })),
};
if ("Bun" in globalThis) {
  STORAGES["Bun.sql"] = (schema) =>
    backendOf(postgresStorage((options) => newBunSql(url, options), { schema, maxConnections: 6 }));
}

const OTHER_CALLS: Record<string, Call> = {
  deliverOne: (outbox) => deliverOne(outbox, "1"),
  deliverTask: (outbox) => deliverTask(outbox, { v: 1, deliveryId: "1", claimedBy: "relay", claimedAt: "1" }),
  drainOutbox,
  retryParked: (outbox) => retryParked(consumer("billing", { outbox, handlers: { orders: handle(Placed, () => {}) } })),
  assertFired: (outbox) => assertFired(outbox, Placed),
};

/** Returns what `call` throws once it has waited for a lock for as long as a relay pool allows. */
async function errorUnderLock(open: Open, call: Call, table = "events"): Promise<unknown> {
  await recordLogs();
  await using place = await freshSchema(url);
  const { schema, sql } = place;
  const receivers = [receiver(Placed, "mail", () => {})];
  {
    await using firing = createOutbox({ storage: postgresStorage(sql, { schema }), receivers });
    await firing.storage.migrate();
    await firing.transaction((tx) => fire(tx, Placed(null)));
  }
  if (call === OTHER_CALLS.deliverTask) {
    await sql.unsafe(`update ${schema}.deliveries set claimed_by = 'relay', claimed_at = now(),
      leased_until = now() + interval '1 hour', available_at = now() + interval '1 hour'`);
  }
  await using outbox = createOutbox({ storage: open(schema), receivers });
  let thrown: unknown;
  await sql.begin(async (tx) => {
    await tx.unsafe(`lock table ${schema}.${table}`);
    // These stay readable, or a first call would wait in its check of the sequences instead.
    await tx.unsafe(`lock table ${schema}.deliveries, ${schema}.inbox in share mode`);
    using clock = new StoppedClock();
    const ended = call(outbox).then(() => assert.fail("the call resolved")).catch((error) => thrown = error);
    const waits = () => tx`select from pg_locks where not granted and pg_backend_pid() = any(pg_blocking_pids(pid))`;
    await waitFor(async () => thrown !== undefined || (await waits()).length > 0, { what: "the wait for the lock" });
    clock.advance(DEADLINE_MS * 0.8);
    await ended;
  });
  return thrown;
}

function assertNamesLock(error: unknown): void {
  assert.ok(error instanceof DatabaseUnreachable, String(error));
  assert.match(error.message, /has a locked table \(55P03\)/);
  assert.equal(codeOf(error.cause), "55P03");
  assert.equal(Object(error).code, Object(error.cause).code);
  assert.equal(errorType(error), "DatabaseUnreachable (locked: 55P03)");
  assert.equal(exitCodeOf(error), 1);
}

for (const [name, open] of Object.entries(STORAGES)) {
  it(`deliverPending throws DatabaseUnreachable with the code of ${name}`, async () => {
    assertNamesLock(await errorUnderLock(open, deliverPending));
  });
}

for (const [name, call] of Object.entries(OTHER_CALLS)) {
  it(`${name} throws DatabaseUnreachable with the driver's code`, async () => {
    assertNamesLock(await errorUnderLock(STORAGES["postgres.js 4"]!, call));
  });
}

function withSetting(setting: string): Open {
  return (schema) =>
    backendOf(postgresStorage(`${url}?options=${encodeURIComponent(`-c ${setting}`)}`, { driver: postgres, schema }));
}

it("the application's own lock_timeout throws the driver's error", async () => {
  const error = await errorUnderLock(withSetting("lock_timeout=50"), deliverPending);
  assert.equal(errorType(error), "PostgresError (55P03)");
});

it("pruneEvents throws DatabaseUnreachable if statement_timeout ends its first read", async () => {
  const error = await errorUnderLock(withSetting("statement_timeout=200"), pruneEvents, "declarations");
  assert.equal(errorType(error), "DatabaseUnreachable (timed out on the server: 57014)");
});
