import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import type { NewDelivery } from "../../../src/storage/contract/records.ts";
import type { Settlement } from "../../../src/storage/contract/settlement.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { aDelivery, anEvent, dead, range, released, succeeded } from "../../suite/storage/samples.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { requeueQueries } from "../../../src/operations/requeue/queries.ts";
import { cancelQueries } from "../../../src/operations/cancel/queries.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { pruneQueries } from "../../../src/operations/prune/queries.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

/** Migrations lock these tables exclusively, in this order. */
const ORDER = ["events", "deliveries", "history"];
/** The number of executions after which the server uses its cached plan. */
const SETTLED_PLAN = 7;

const receivers = [{ key: "stock.reserve", leaseMs: 60_000 }];

async function fire(storage: Backend, count: number, fields: Partial<NewDelivery>, dedupes = false): Promise<void> {
  const events = range(count).map(() => anEvent(dedupes ? { dedupeKey: crypto.randomUUID() } : {}));
  const newDeliveries = events.map((event) => aDelivery(event, { receiverKey: "stock.reserve", ...fields }));
  await storage.transaction((tx) => storage.append(tx, events, newDeliveries));
}

async function claimAndSettle(storage: Backend, settlement: Settlement): Promise<void> {
  await fire(storage, 1, {});
  const rows = await storage.claim({ worker: "relay", receivers, limit: 1 });
  await storage.settle(rows.map(({ fence }) => ({ fence, settlement })));
}

async function requeue(storage: Backend): Promise<void> {
  await claimAndSettle(storage, dead());
  const [row] = await storage.findDeliveries({ receiverKey: "stock.reserve" });
  await storage.queries(requeueQueries).requeue([row!.id]);
}

async function cancel(storage: Backend): Promise<void> {
  await fire(storage, 1, {});
  const ids = await storage.queries(cancelQueries).cancellable({ receiverKeys: ["stock.reserve"], limit: 10 });
  await storage.queries(cancellationQueries).cancel(ids, "no longer wanted");
}

async function replay(storage: Backend): Promise<void> {
  await claimAndSettle(storage, succeeded);
  const [event] = await storage.findEvents({});
  await storage.queries(replayQueries).reopen([{
    eventId: event!.id,
    deliveries: [aDelivery(event!, { receiverKey: "stock.reserve" })],
  }]);
}

async function prune(storage: Backend): Promise<void> {
  await claimAndSettle(storage, succeeded);
  await storage.queries(pruneQueries).prune({
    rule: "ordinary",
    retentionMs: 0,
    maxRows: 100,
    maxEvents: 100,
    blockingReceivers: [],
  });
}

async function acknowledge(storage: Backend): Promise<void> {
  await fire(storage, 1, {});
  const [row] = await storage.claim({ worker: "relay", receivers, limit: 1 });
  await (await storage.acknowledge(row!.fence, { timeoutMs: 30_000 }))!.finish(succeeded);
}

const verbs: Record<string, (storage: Backend) => Promise<unknown>> = {
  "a fire": (storage) => fire(storage, 1, {}),
  "a fire for an ordered receiver": (storage) => fire(storage, 1, { orderKey: "order-1" }),
  "a fire that fans out": (storage) => fire(storage, 1, { target: crypto.randomUUID() }),
  "a fire with a dedupe key": (storage) => fire(storage, 1, {}, true),
  "a fire of several": (storage) => fire(storage, 3, {}),
  "a claim and its success": (storage) => claimAndSettle(storage, succeeded),
  "a released claim": (storage) => claimAndSettle(storage, released),
  "an acknowledgement with its transaction": acknowledge,
  "a requeue": requeue,
  "a cancel": cancel,
  "a replay": replay,
  "a prune": prune,
  "a look at the health": (storage) => storage.queries(monitorQueries).health(),
};

for (const { version, url } of postgresUrls()) {
  describe(`tables are locked in a consistent order, Postgres ${version}`, () => {
    for (const [name, verb] of Object.entries(verbs)) {
      it(name, async () => {
        await using place = await freshSchema(url);
        const sql = postgres(url, { max: 4, onnotice: () => {} });
        const storage = backendOf(postgresStorage((more) => postgres(url, { ...more, onnotice: () => {} }), {
          schema: place.schema,
        }));
        await storage.migrate();
        for (let n = 0; n < SETTLED_PLAN; n++) await verb(storage);
        for (const [i, table] of ORDER.entries()) {
          let isOver = false;
          const running = await place.sql.begin(async (locker) => {
            await locker.unsafe(`lock table ${place.schema}.${table} in access exclusive mode`);
            const running = verb(storage).finally(() => isOver = true);
            running.catch(() => {});
            const waiting = async () =>
              isOver || (await sql`
                select from pg_locks where not granted and relation = ${`${place.schema}.${table}`}::regclass`).length >
                0;
            await waitFor(waiting, { what: `${name} to wait for ${table}, or to be over` });
            const held = await sql`
              select c.relname from pg_locks l join pg_class c on c.oid = l.relation
              where l.granted and c.relnamespace = ${place.schema}::regnamespace and l.pid in (
                select pid from pg_locks where not granted and relation = ${`${place.schema}.${table}`}::regclass)`;
            const later = held.map(({ relname }) => relname).filter((other) => ORDER.indexOf(other) > i);
            assert.deepEqual(later, [], `while it waits for ${table}`);
            return { done: running };
          });
          await running.done;
        }
        await storage.close();
        await sql.end();
      });
    }
  });
}
