// The dashboard's and operators' reads, on values that MySQL could fold, pad, round or truncate. SQLite is the reference.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createPool, type PoolOptions } from "mysql2";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import {
  deliveryPageQueries,
  type EndedRecord,
  type FailedRecord,
  type RetryableRecord,
} from "../../../src/storage/sql/queries/delivery_pages.ts";
import { type ErrorCounts, summaryQueries } from "../../../src/operations/summaries/queries.ts";
import type { Settlement } from "../../../src/storage/contract/settlement.ts";
import { orderKeyOf } from "../../../src/storage/contract/keys.ts";
import { ALL_EVENTS } from "../../../src/storage/sql/fragments.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { openBuiltinSqlite } from "../../suite/storage/open_builtin_sqlite.ts";
import { aDelivery, anEvent } from "../../suite/storage/samples.ts";
import { freshMysqlDatabase } from "../../support/mysql.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";
import { lookupQueries } from "../../../src/operations/inspect/lookup_queries.ts";
import { checkQueries } from "../../../src/operations/checks/queries.ts";
import { blockedKeyQueries } from "../../../src/operations/requeue/blocked_key_queries.ts";
import { deliveryQueries } from "../../../src/operations/inspect/delivery_queries.ts";
import { sharedQueries } from "../../../src/operations/shared/queries.ts";
import { eventLogQueries } from "../../../src/storage/sql/queries/event_log.ts";

const SETUPS: Readonly<Record<string, { readonly pool?: PoolOptions; readonly session?: string }>> = {
  "the defaults": {},
  "a latin1 connection": { pool: { charset: "LATIN1_SWEDISH_CI" } },
  "a binary connection": { pool: { charset: "BINARY" } },
  "ANSI mode without backslash escapes": { session: "sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'" },
  "safe updates and short sorts": { session: "sql_safe_updates = 1, max_sort_length = 4, group_concat_max_len = 4" },
};

const WIDE = "😀".repeat(254);
const RECEIVERS = ["r", "R", "r ", "ŕ"];
/** MySQL's `lower` turns the first two into ASCII letters. The lower case of the third has more bytes. */
const FOLDED = ["\u0130", "\u212a", "\u023a\u023aa"];
const KEYS = ["a", "A", "á", "a ", "a#", "%", "_", "\\", "k", ...FOLDED, `${WIDE}a`, `${WIDE}b`];
const LONG = "é".repeat(20_000);
const TARGETS = ["", "t", "T", "t ", `${LONG}a`, `${LONG}b`];
const SEARCHES = ["", "a", "a ", "%", "_", "\\", "i", "k"];
/** Beyond the integers that a double holds. */
const FIRST_ID = 2n ** 62n;
const START_MS = 1_800_000_000_000;
const at = (ms: number): bigint => BigInt(START_MS + ms) * 1000n;
const NOW = at(1000);

const EVENTS = [...KEYS, ...KEYS].map((key) => anEvent({ key, correlationId: key, occurredAt: at(0) }));

/** Each key's first event has deliveries in every state, and its second waits behind them. */
async function fill(storage: Backend, nextDeliveryId: (id: bigint) => Promise<unknown>): Promise<void> {
  let id = FIRST_ID;
  const append = async (events: typeof EVENTS, startMs: number): Promise<void> => {
    for (const [ms, event] of events.entries()) {
      const deliveries = RECEIVERS.flatMap((receiverKey, index) =>
        TARGETS.filter((_, n) => n % 3 === index % 3)
          .map((target) => aDelivery(event, { receiverKey, target, orderKey: orderKeyOf(event, target) }))
      );
      // MySQL skips ids after an insert of several rows.
      await nextDeliveryId(id);
      id += BigInt(deliveries.length);
      await storage.transaction((tx) => storage.append(tx, [event], deliveries, at(startMs + ms)));
    }
  };
  await append(EVENTS.slice(0, KEYS.length), -100);
  const receivers = RECEIVERS.map((key) => ({ key, leaseMs: 60_000 }));
  const claimed = await storage.claim({ worker: "worker", receivers, limit: 1000, now: at(0) });
  for (const { fence } of claimed) {
    const n = Number(BigInt(fence.id) - FIRST_ID);
    const error = `${n % 3 ? "" : LONG}${KEYS[n % KEYS.length]}`;
    const settlements: Settlement[] = [
      { kind: "dead", error, counted: true },
      { kind: "retryAt", error, delayMs: 5000 },
      { kind: "succeeded" },
      { kind: "orphaned", error },
    ];
    if (n % 5 < 4) await storage.settle([{ fence, settlement: settlements[n % 5]! }], at(n * 5));
  }
  await append(EVENTS.slice(KEYS.length), 900);
}

/** The answers by name. Those without a promised order are sorted. */
async function readAll(storage: Backend): Promise<Map<string, unknown>> {
  const answers = new Map<string, unknown>();
  const add = async (name: string, answer: Promise<unknown>) => answers.set(name, await answer);
  const log = storage.queries(deliveryQueries);
  const errors = (counts: ErrorCounts[]) => sorted(counts.map((one) => ({ ...one, errors: sorted(one.errors) })));
  await add("queues", storage.queries(summaryQueries).queues(NOW).then(sorted));
  await add("errors", storage.queries(summaryQueries).deliveryErrors(null).then(errors));
  await add(
    "outcomes",
    storage.queries(summaryQueries).outcomes(null, { sinceMs: START_MS + 10, widthMs: 50, count: 7 }).then(sorted),
  );
  await add("targets", log.targets({}, NOW).then(sorted));
  await add("blocked", storage.queries(monitorQueries).blocked(RECEIVERS, 100).then(sorted));
  await add(
    "last successes",
    storage.queries(successQueries).lastSuccesses(RECEIVERS, NOW).then(({ successes }) => sorted(successes)),
  );
  await add(
    "unknown",
    storage.queries(lookupQueries).unknownDeliveries([FIRST_ID - 1n, FIRST_ID, FIRST_ID + 1n].map(String)),
  );
  await add("owing", storage.queries(checkQueries).inspect(NOW).then(({ owed }) => owed));
  await add(
    "dead",
    pages<EndedRecord>((after) =>
      storage.queries(deliveryPageQueries).ended({ status: "dead", limit: 5, ...after && { after } })
    ),
  );
  await add(
    "failed",
    pages<FailedRecord>((after) => storage.queries(deliveryPageQueries).failed({ limit: 5, ...after && { after } })),
  );
  await add(
    "retryable",
    pages<RetryableRecord>((after) =>
      storage.queries(deliveryPageQueries).retryable({ includeScheduled: true, limit: 5, ...after && { after } }, NOW)
    ),
  );
  await add("all", pages<{ id: string }>((after) => log.list({ below: after?.id }, 50, NOW)));
  for (const receiver of RECEIVERS) {
    await add(`head of ${receiver}`, storage.queries(summaryQueries).head(receiver, 10, NOW));
    await add(`blocked keys of ${receiver}`, storage.queries(blockedKeyQueries).firstKeys(receiver, 100));
    await add(
      `statuses of ${receiver}`,
      storage.queries(sharedQueries).countByStatus({ receiverKeys: [receiver] }, NOW),
    );
    await add(`list of ${receiver}`, log.list({ receiverKeys: [receiver], statuses: ["failed", "dead"] }, 100, NOW));
  }
  for (const key of [...KEYS, `${WIDE}a `]) {
    await add(`list of key ${key}`, log.list({ key }, 100, NOW));
    await add(`chain ${key}`, storage.queries(summaryQueries).chain(key, 10).then(sorted));
    await add(`correlated ${key}`, storage.queries(lookupQueries).correlatedIds(key, 10).then(sorted));
    await add(
      `events of ${key}`,
      storage.queries(eventLogQueries).headers(ALL_EVENTS, { key }, 10).then((rows) => rows.map(({ id }) => id)),
    );
    await add(`blocking ${key}`, storage.queries(blockedKeyQueries).blocking("r", key).then(sorted));
  }
  for (const [index, target] of TARGETS.entries()) await add(`target ${index}`, log.list({ target }, 100, NOW));
  return answers;
}

/** Not compared with SQLite, some builds of which fold more than ASCII. */
async function assertErrorSearches(storage: Backend): Promise<void> {
  const all = await storage.queries(deliveryQueries).list({}, 1000, NOW);
  for (const text of SEARCHES) {
    const errorLike = `%${text.replace(/[\\%_]/, "\\$&")}%`;
    const found = await storage.queries(deliveryQueries).list({ errorLike }, 1000, NOW);
    const expected = all.filter(({ lastError }) =>
      lastError?.includes(text) || lastError?.includes(text.toUpperCase())
    );
    assert.deepEqual(found.map(({ id }) => id), expected.map(({ id }) => id), errorLike);
  }
}

async function pages<Row>(page: (after: Row | undefined) => Promise<Row[]>): Promise<Row[]> {
  const all: Row[] = [];
  for (let rows; (rows = await page(all.at(-1))).length > 0;) all.push(...rows);
  return all;
}

function sorted<Row>(rows: readonly Row[]): Row[] {
  const textOf = (row: Row): string => JSON.stringify(row, (_, one) => typeof one === "bigint" ? `${one}` : one);
  return rows.map((row) => [textOf(row), row] as const).sort(([a], [b]) => a < b ? -1 : 1).map(([, row]) => row);
}

async function referenceAnswers(): Promise<Map<string, unknown>> {
  await using database = await openBuiltinSqlite();
  await database.storage.migrate();
  await fill(database.storage, database.nextDeliveryId);
  return await readAll(database.storage);
}

describe("reads on MySQL answer as on SQLite", () => {
  let reference: Promise<Map<string, unknown>> | undefined;
  for (const [title, setup] of Object.entries(SETUPS)) {
    it(`with ${title}`, async () => {
      await using cleanup = new AsyncDisposableStack();
      const { url, query } = cleanup.use(await freshMysqlDatabase());
      const pool = cleanup.adopt(createPool({ uri: url, ...setup.pool }), (pool) => pool.promise().end());
      if (setup.session) pool.on("connection", (connection) => connection.query(`set ${setup.session}`));
      const storage = backendOf(cleanup.adopt(mysqlStorage(pool), (storage) => storage.close()));
      await storage.migrate();
      await fill(storage, (id) => query(`alter table owed_deliveries auto_increment = ${id}`));
      const answers = await readAll(storage);
      for (const [name, expected] of await (reference ??= referenceAnswers())) {
        assert.deepEqual(answers.get(name), expected, name);
      }
      await assertErrorSearches(storage);
      assert.deepEqual(await storage.missingPrivileges({ prunes: true, ordered: true, limited: true }), []);
    });
  }
});
