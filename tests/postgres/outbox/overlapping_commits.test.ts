/** How many handlers start while the commits of earlier ones wait on the server. */
import assert from "node:assert/strict";
import { describe } from "node:test";
import type { ReceiverOptions } from "../../../mod.ts";
import { type Case, type Cases, upTo } from "../../suite/outbox/given.ts";
import { onOrder, order } from "../../suite/outbox/samples.ts";
import { outboxSuite } from "../../suite/outbox/suite.ts";
import { openPostgres, pg } from "../../suite/storage/open_postgres.ts";
import { postgresUrlsOfOtherDrivers } from "../../support/databases.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { waitFor } from "../../support/wait_for.ts";

const { url } = postgresUrlsOfOtherDrivers().at(-1)!;
const POOL_SIZE = 10;
const DELIVERIES = 12;

const starts = (expected: number, concurrency: number, options: ReceiverOptions = {}): Case => async (given) => {
  const { query, table } = given.database;
  await query(`
    create table ${table("gate")} ();
    create function ${table("pass_gate")}() returns trigger language plpgsql
      as 'begin lock table ${table("gate")} in access share mode; return null; end';
    create constraint trigger gate after insert on ${table("notes")} initially deferred
      for each row execute function ${table("pass_gate")}()`);
  // The cases share their tables.
  await using _trigger = {
    [Symbol.asyncDispose]: async () =>
      void await query(`drop table ${table("gate")}; drop function ${table("pass_gate")} cascade`),
  };
  let started = 0;
  const outbox = given.outbox([onOrder("ledger", async ({ orderId }, ctx) => {
    started++;
    await given.note((await ctx.transaction()).client, `${orderId}`);
  }, options)]);
  await given.fire(outbox, ...upTo(DELIVERIES).map((n) => order(n)));

  const admin = postgresJsVersions["postgres.js 4"](url, { max: 1 });
  await admin.unsafe(`begin; lock table ${table("gate")}`);
  await using relay = await given.relay(outbox, { concurrency });
  {
    await using _gate = { [Symbol.asyncDispose]: () => admin.end() };
    const waiting = `select from pg_locks where relation = '${table("gate")}'::regclass and not granted`;
    // A handler frees its slot before it sends COMMIT, so whatever else could start has started by then.
    await waitFor(async () => (await admin.unsafe(waiting)).length >= expected, { what: "the commits to wait" });
    assert.equal(started, expected);
  }
  await waitFor(async () => (await given.notes()).length === DELIVERIES, { what: "every delivery to commit" });
  assert.deepEqual(await relay.stop(), { succeeded: DELIVERIES });
  assert.equal(started, DELIVERIES);
};

const cases: Cases = {
  "half of the slots go on to their next handlers": starts(6, 4),
  "they take at most half of the pool's spare connections": starts(8, 6),
  "a single slot waits for its commit": starts(1, 1),
  "a receiver's own limit covers its commits": starts(2, 4, { concurrency: 2 }),
};

const harness = {
  name: "Postgres with a shared pool of ten",
  open: () => openPostgres(url, (url) => pg(url, { max: POOL_SIZE })),
};

describe(harness.name, () => outboxSuite(harness, { "overlapping commits": cases }));
