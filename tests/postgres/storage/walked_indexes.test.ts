import assert from "node:assert/strict";
import { before, describe, it } from "node:test";
import postgres, { type Sql } from "postgres3";
import type { PruneRule } from "../../../src/storage/sql/dialect.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import type { Fence, Settlement } from "../../../src/storage/contract/settlement.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { ofArm, request } from "../../suite/storage/prune.ts";
import { aDelivery, aMessage, anEvent, forgotten, range, released, succeeded } from "../../suite/storage/samples.ts";
import { pruneAmong } from "../../suite/storage/stale_prune.ts";
import { postgresUrls } from "../../support/databases.ts";
import { allSentToPostgres, type StorageCall } from "../../support/sent_statements.ts";
import { HANG_LIMIT_MS, takeTime } from "../../support/wait_for.ts";
import { GivenSchema, isolatedSchema } from "./given.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";
import { replayQueries } from "../../../src/operations/replay/queries.ts";
import { pruneQueries } from "../../../src/operations/prune/queries.ts";

interface Node {
  readonly "Index Name"?: string;
  readonly "Index Cond"?: string;
  readonly Plans?: readonly Node[];
}

const RELAY = "-c jit=off -c enable_seqscan=off -c enable_bitmapscan=off -c enable_sort=off";
const GENERIC = "-c plan_cache_mode=force_generic_plan";

const LOST: Fence = { id: "999999", claimedBy: "another", claimedAt: 1n };
const LIMITS = { timeoutMs: 60_000 };
const OUTCOMES = { "a success": succeeded, "a forgotten success": forgotten, "a release": released };

/** A success that was written before the work gets a new time if the work takes this long. */
const SLOW_WORK_MS = 150;

/** The SQL of a storage call. */
interface Captured {
  readonly call: string;
  readonly text: string;
  /** Whether it may scan receivers' queues. Otherwise it reads only the claims, ids or events passed to it. */
  readonly mayQueue: boolean;
}

/** Stands for the schema in captured SQL. */
const SCHEMA = "<schema>";

async function finish(
  opening: ReturnType<Backend["acknowledge"]>,
  settlements: Settlement[],
  workMs = 0,
): Promise<void> {
  const acknowledgement = (await opening)!;
  await takeTime(workMs);
  assert.deepEqual(await acknowledgement.finishAll(settlements), settlements.map(() => "applied"));
}

/** Calls that read only the claims, ids or events passed to them. */
async function lookups(given: GivenSchema): Promise<Record<string, StorageCall>> {
  const claimed = async (count: number) => {
    await given.fire(count);
    return (await given.claim()).map(({ fence }) => fence);
  };
  const event = anEvent();
  await given.storage.transaction((tx) => given.storage.append(tx, [event], []));
  const claim = { worker: "w", receivers: [{ key: "r", leaseMs: 1 }] };
  const calls: Record<string, StorageCall> = {
    "settle within": (storage) =>
      storage.transaction((tx) => storage.settleWithin(tx, { fence: LOST, settlement: succeeded })),
    "acknowledge within": (storage) => storage.transaction((tx) => storage.acknowledge(LOST, LIMITS, tx)),
    "acknowledge a batch within": (storage) =>
      storage.transaction((tx) => storage.acknowledgeAll([LOST, LOST], LIMITS, tx)),
    renew: (storage) => storage.renew([{ fence: LOST, leaseMs: 1 }]),
    take: (storage) => storage.take({ fence: LOST, worker: "task", leaseMs: 1 }),
    "claim by id": (storage) => storage.claimOnly({ ...claim, only: { deliveryIds: [LOST.id] } }),
    "claim by event": (storage) => storage.claimOnly({ ...claim, only: { eventIds: [event.id] } }),
    cancel: (storage) => storage.queries(cancellationQueries).cancel([LOST.id], "why"),
    "outrank a message": (storage) => storage.transaction((tx) => storage.inbox.markStale(tx, aMessage("a"))),
    "open a message": (storage) => storage.transaction((tx) => storage.inbox.open(tx, LOST, HANG_LIMIT_MS)),
    "settle a message": ({ inbox }) => inbox.settle(LOST, { kind: "processed" }),
    "renew messages": ({ inbox }) => inbox.renew([LOST], 1),
    "reconcile messages": (storage) => storage.queries(messageQueries).reconcile([LOST.id]),
    reopen: (storage) =>
      storage.queries(replayQueries).reopen([{
        eventId: event.id,
        deliveries: [aDelivery(event, { receiverKey: "x" })],
      }]),
  };
  for (const [outcome, settlement] of Object.entries(OUTCOMES)) {
    calls[`settle ${outcome}`] = (storage) => storage.settle([{ fence: LOST, settlement }]);
    for (const count of [1, 2]) {
      const fences = await claimed(count);
      calls[`acknowledge ${count} with ${outcome}`] = (storage) =>
        finish(storage.acknowledgeAll(fences, LIMITS), fences.map(() => settlement));
    }
    if (settlement.kind !== "succeeded") continue;
    const [fence] = await claimed(1);
    calls[`acknowledge with ${outcome} written first`] = (storage) =>
      finish(storage.acknowledge(fence!, { ...LIMITS, success: settlement }), [settlement], SLOW_WORK_MS);
  }
  const mixed = await claimed(2);
  calls["acknowledge with mixed outcomes"] = (storage) =>
    finish(storage.acknowledgeAll(mixed, LIMITS), [succeeded, released]);
  for (const rule of Object.keys(ofArm) as PruneRule[]) {
    calls[`find ${rule} events to prune`] = (storage) => storage.queries(pruneQueries).candidates(request(rule));
    // The event is owed, so each prune locks it, sends its delete and keeps it.
    const { id } = (await given.fire(1, "x"))[0]!;
    for (const [size, deliveries] of Object.entries({ small: 1, large: 10_000 })) {
      calls[`prune a ${size} ${rule} event`] = (storage) =>
        pruneAmong(storage, [{ id, name: "", cursor: id, deliveries }], request(rule));
    }
  }
  return calls;
}

/** Calls that scan receivers' queues and claim what they find. */
function queueScans(): Record<string, StorageCall> {
  const claimFor = (count: number) => ({
    worker: "w",
    receivers: range(count).map((n) => ({ key: `r${n}`, leaseMs: 1, blocksOnDead: true, keys: ["k"] })),
    limit: 100,
  });
  const one = claimFor(1);
  const named = { ...one, ordered: one.receivers };
  const successes = [{ fence: LOST, settlement: succeeded }];
  return {
    "claim for one receiver": (storage) => storage.claim(one),
    "claim for a few receivers": (storage) => storage.claim(claimFor(3)),
    "claim ignoring backoff": (storage) => storage.claim({ ...claimFor(3), ignoreBackoff: true }),
    "claim for many receivers": (storage) => storage.claim(claimFor(100)),
    firstDue: (storage) => storage.firstDue(["r0"]),
    claimOrdered: (storage) => storage.claimOrdered({ ...one, window: 128 }),
    "claim by id in order": (storage) => storage.claimOnly({ ...named, only: { deliveryIds: [LOST.id] } }),
    "claim by event in order": (storage) => storage.claimOnly({ ...named, only: { eventIds: [anEvent().id] } }),
    handOver: (storage) => storage.handOver({ ...one, successes, maxBytes: 1, now: undefined }),
  };
}

/** Makes the calls in a schema of their own, so that they do not change the sizes of the tables under test. */
async function capture(url: string): Promise<Captured[]> {
  await using given = await GivenSchema.migrated(url, "postgres.js 4");
  const { schema } = given.place;
  // Without the migration's padding, acknowledgements send the statements that must suit a table of any size.
  await given.query(`truncate ${given.table("deliveries")}`);
  const byText = new Map<string, Captured>();
  for (const [calls, mayQueue] of [[queueScans(), true], [await lookups(given), false]] as const) {
    for (const [call, run] of Object.entries(calls)) {
      for (const { text } of await allSentToPostgres(url, schema, run)) {
        byText.set(text, { call, text: text.replaceAll(schema, SCHEMA), mayQueue });
      }
    }
  }
  return [...byText.values()];
}

function nodesOf(node: Node): Node[] {
  return [node, ...(node.Plans ?? []).flatMap(nodesOf)];
}

/**
 * Indexes that the plan may scan too widely: fully without a condition on the first column, or a whole queue with a
 * condition on the receiver.
 */
async function walkedBy(
  sql: Sql,
  text: string,
  firstColumns: ReadonlyMap<string, string>,
  mayQueue: boolean,
): Promise<string[]> {
  await sql.unsafe(`prepare pointed as ${text}`);
  const [row] = await sql`
    select cardinality(parameter_types) as count from pg_prepared_statements where name = 'pointed'`;
  const nulls = Array.from({ length: row!.count }, () => "null");
  const values = nulls.length === 0 ? "" : `(${nulls})`;
  const [explained] = await sql.unsafe(`explain (format json) execute pointed${values}`);
  await sql.unsafe("deallocate pointed");
  const [{ Plan }] = explained!["QUERY PLAN"] as [{ Plan: Node }];
  return nodesOf(Plan).flatMap(({ "Index Name": index, "Index Cond": condition = "" }) => {
    const first = index === undefined ? undefined : firstColumns.get(index);
    if (first === undefined) return [];
    return condition.includes(first) && (mayQueue || first !== "receiver_key") ? [] : [index!];
  });
}

for (const { version, url } of postgresUrls()) {
  describe(`lookups never scan a whole index, Postgres ${version}`, () => {
    let captured: Captured[];
    before(async () => {
      captured = await capture(url);
    });

    // Plans are cached until ANALYZE, so test every table size at which one might be made.
    for (const [who, options] of [["a relay", `${RELAY} ${GENERIC}`], ["a client", GENERIC]] as const) {
      it(`whatever size the tables had when ${who} prepared it`, async () => {
        await using place = await isolatedSchema(url);
        const { schema } = place;
        await postgresStorage(place.sql, { schema }).migrate();
        for (const table of ["events", "deliveries", "history", "inbox"]) {
          await place.sql.unsafe(`alter table ${schema}.${table} set (autovacuum_enabled = false)`);
        }
        const rows = await place.sql<{ name: string; first: string }[]>`
          select c.relname as name, pg_get_indexdef(i.indexrelid, 1, true) as first
          from pg_index i join pg_class c on c.oid = i.indexrelid
          where c.relnamespace = ${schema}::regnamespace and c.relname ~ '^(deliveries|history|inbox)_'`;
        const firstColumns = new Map(rows.map(({ name, first }) => [name, first]));
        const walked = new Set<string>();
        const rewrite = `vacuum full analyze ${schema}.deliveries, ${schema}.history, ${schema}.inbox`;
        for (const [step, more] of [0, 0, 3, 100, 400, 2000, 10000].entries()) {
          if (step === 1 && who === "a relay") await place.sql.unsafe(rewrite);
          await place.sql.unsafe(`
            with e as (
              insert into ${schema}.events (id, name, version, payload, recorded_at, occurred_at)
              select gen_random_uuid(), 'a', 1, '{}', now(), now() from generate_series(1, ${more}) returning id)
            insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
            select id, 'r', 1, now(), now() from e;
            insert into ${schema}.inbox (consumer, message_id, received_at, available_at, max_attempts, status)
            select 'c', gen_random_uuid(), now(), now(), 1, 'parked' from generate_series(1, ${more})`);
          const sql = postgres(place.url, { max: 1, onnotice: () => {}, connection: { options } as never });
          try {
            for (const { call, text, mayQueue } of captured) {
              for (const index of await walkedBy(sql, text.replaceAll(SCHEMA, schema), firstColumns, mayQueue)) {
                walked.add(`${call} walks ${index}`);
              }
            }
          } finally {
            await sql.end({ timeout: 1 });
          }
        }
        assert.deepEqual([...walked], []);
      });
    }
  });
}
