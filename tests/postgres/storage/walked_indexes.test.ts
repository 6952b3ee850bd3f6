import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres, { type Sql } from "postgres";
import type { PruneArm } from "../../../src/storage/operations.ts";
import type { Statement } from "../../../src/storage/postgres/drivers/client.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Statements, statementsOf } from "../../../src/storage/postgres/statements/statements.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";

interface Node {
  readonly "Index Name"?: string;
  readonly "Index Cond"?: string;
  readonly Plans?: readonly Node[];
}

const RELAY = "-c jit=off -c enable_seqscan=off -c enable_bitmapscan=off -c enable_sort=off";
const GENERIC = "-c plan_cache_mode=force_generic_plan";

/** Statements that read only the claims, ids or events passed to them. */
function pointed(statements: Statements): Statement[] {
  const { prunable, prune, prunePart } = statements;
  return [
    ...(Object.keys(prune) as PruneArm[]).map((arm) => prunable("", 1, 1, null, null, 1, arm)),
    ...[prune, prunePart].flatMap((arms) => Object.values<Statement>(arms)),
    ...([
      "succeed",
      "forgetSucceeded",
      "settle",
      "classify",
      "succeedAhead",
      "forgetAhead",
      "stampSuccess",
      "openAcknowledgement",
      "openBatch",
      "lockFence",
      "lockBatch",
      "succeedWithin",
      "forgetWithin",
      "succeedBatch",
      "forgetBatch",
      "settleBatch",
      "settleWithin",
      "renew",
      "take",
      "claimDeliveries",
      "claimEvents",
      "cancelOwed",
      "reopen",
      "outrankMessage",
      "openMessage",
      "settleMessage",
      "renewMessages",
      "reconcileMessages",
    ] as const).map((name) => statements[name]),
  ];
}

/** Statements that scan receivers' queues and claim what they find. */
function queued(statements: Statements): Statement[] {
  const { claimOrdered, claimDeliveriesInOrder, claimEventsInOrder } = statements;
  return [
    statements.claimOfOne(128),
    statements.claim(3, 512),
    statements.claimIgnoringBackoff(3, 512),
    statements.claimOfMany(128),
    statements.firstDue,
    claimOrdered,
    claimDeliveriesInOrder,
    claimEventsInOrder,
    statements.handOver,
  ];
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
  { text }: Statement,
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
    // Plans are cached until ANALYZE, so test every table size at which one might be made.
    for (const [who, options] of [["a relay", `${RELAY} ${GENERIC}`], ["a client", GENERIC]] as const) {
      it(`whatever size the tables had when ${who} prepared it`, async () => {
        await using place = await freshSchema(url);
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
          const sql = postgres(url, { max: 1, onnotice: () => {}, connection: { options } as never });
          try {
            for (const [statements, mayQueue] of [[pointed, false], [queued, true]] as const) {
              for (const statement of statements(statementsOf(schema))) {
                for (const index of await walkedBy(sql, statement, firstColumns, mayQueue)) {
                  walked.add(`${statement.name.replace(/_[\da-f]+_[\da-f]+$/, "")} walks ${index}`);
                }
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
