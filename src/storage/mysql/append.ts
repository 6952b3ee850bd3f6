import type { Instant } from "../../util/instant.ts";
import type { NewDelivery, NewEvent } from "../records.ts";
import { targetDigest } from "../shared/keys.ts";
import type { Appended } from "../storage.ts";
import { transactionEnded } from "./connection/joined_transaction.ts";
import { deleteKeys, takeDedupeKeys } from "./key_locks.ts";
import { DEDUPE_DIGEST } from "./statements/fragments.ts";
import type { MysqlSession } from "./session.ts";
import { clock, columns, micros, raw, sql, type SqlText, valuesTable } from "./sql.ts";
import type { MysqlTables } from "./identifiers.ts";
import type { MysqlTransaction } from "./transaction.ts";

/** Keeps a large batch within the server's `max_allowed_packet`. */
const MAX_STATEMENT_LENGTH = 2_000_000;

const EVENT_FIELDS = `id, name, version, \`key\`, topic, payload, occurred_at, recorded_at, actor, actor_label, scope,
  correlation_id, causation_id, trace, dedupe_key, suppressed_reason, retention_seconds, delete_when`;

/**
 * Writes events and their deliveries.
 *
 * @throws {TypeError} if a joined transaction has ended; nothing was written
 */
export async function append(
  tx: MysqlTransaction<unknown>,
  tables: MysqlTables,
  events: readonly NewEvent[],
  deliveries: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<Appended> {
  requireDistinct(deliveries);
  const session = tx.sessionFor("fire");
  const keyed = events.filter(({ dedupeKey }) => dedupeKey !== null);
  if (keyed.length === 0) {
    await insert(tx, session, tables, events, deliveries, now);
    return { duplicates: new Map() };
  }
  return await tx.inTurn(async () => {
    const duplicates = await takeDedupeKeys(tx, session, tables, keyed);
    const fresh = events.filter(({ id }) => !duplicates.has(id));
    await insert(tx, session, tables, fresh, deliveries.filter(({ eventId }) => !duplicates.has(eventId)), now);
    return { duplicates };
  });
}

/** Deletes events that this transaction wrote. Goes by primary keys, because deleting a range would block other fires. */
export async function retract(
  session: MysqlSession,
  { events, deliveries, dedupeKeys }: MysqlTables,
  eventIds: readonly string[],
): Promise<void> {
  if (eventIds.length === 0) return;
  const found = await session.query(sql`select ${columns("e.id", sql`hex(${DEDUPE_DIGEST})`, "d.id")}
    from ${events} e left join ${deliveries} d on d.event_id = e.id where e.id in (${eventIds})`);
  const distinct = (column: number): string[] => [...new Set(found.flatMap((row) => row[column] ?? []))];
  const remove = (table: SqlText, ids: readonly (string | bigint)[]): Promise<number> | undefined =>
    ids.length === 0 ? undefined : session.execute(
      sql`delete d from ${valuesTable("v (id)", ids.map((id) => [id]))} straight_join ${table} d force index (primary)
        on d.id = v.id`,
    );
  await Promise.all([
    remove(deliveries, distinct(2).map(BigInt)),
    remove(events, distinct(0)),
    deleteKeys(session, dedupeKeys, distinct(1)),
  ]);
}

/** Queues all inserts at once, so that no COMMIT of the application's can come between them. */
async function insert(
  tx: MysqlTransaction<unknown>,
  session: MysqlSession,
  tables: MysqlTables,
  events: readonly NewEvent[],
  deliveries: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<void> {
  const at = clock(now);
  const eventRows = events.map((e) =>
    sql`row(${[e.id, e.name, e.version, e.key, e.topic, e.payload, e.occurredAt ?? at, at, e.actor, e.actorLabel]},
      ${[e.scope, e.correlationId, e.causationId, e.trace, e.dedupeKey, e.suppressedReason, e.retentionSeconds]},
      ${e.deleteWhen})`
  );
  const into = sql`insert into ${tables.events} (${raw(EVENT_FIELDS)})`;
  const inserts = inBatches(eventRows).map((rows) =>
    tx.isJoined ? sql`${into} select * from (values ${rows}) v where ${tx.isCurrent}` : sql`${into} values ${rows}`
  );
  const statements = [
    ...inserts,
    ...inBatches(deliveries.map(deliveryRow)).map((rows) => insertDeliveries(tables, rows)),
  ];
  const results = await Promise.allSettled(statements.map((statement) => session.execute(statement)));
  const hasWritten = (result: PromiseSettledResult<number>): boolean =>
    result.status === "fulfilled" && result.value > 0;
  if (results.every(hasWritten)) return;

  // The application may go on and commit, so a part of the fire must not remain.
  if (results.slice(0, inserts.length).every(hasWritten)) {
    await retract(session, tables, events.map(({ id }) => id)).catch(() => tx.doom());
  } else if (results.some(hasWritten)) await tx.doom();
  throw results.find((result) => result.status === "rejected")?.reason ?? transactionEnded("fire");
}

function deliveryRow({ eventId, receiverKey, target, maxAttempts, orderKey, dueAt, dueInMs }: NewDelivery): SqlText {
  const delay = dueInMs === null ? null : micros(dueInMs);
  return sql`row(${[eventId, receiverKey, target, targetDigest(target), maxAttempts, orderKey, dueAt, delay]})`;
}

/**
 * Takes the time from the event, by which `waitingSince` recognises a fire's deliveries, and writes nothing without it.
 * `available_at` is never in the past, where a claim's cursor could skip the row.
 */
function insertDeliveries({ events, deliveries }: MysqlTables, rows: readonly SqlText[]): SqlText {
  // A column of nulls has no numeric type, and would turn the sum into a floating-point number.
  const due = raw("coalesce(cast(v.due_at as signed), e.recorded_at + cast(v.delay as signed))");
  return sql`insert into ${deliveries} (event_id, receiver_key, target, target_digest, max_attempts, order_key, due_at,
      available_at, owed_since)
    select e.id, v.receiver, v.target, v.digest, v.attempts, v.order_key, ${due},
      greatest(coalesce(${due}, e.recorded_at), e.recorded_at), e.recorded_at
    from (values ${rows}) v (event_id, receiver, target, digest, attempts, order_key, due_at, delay)
      straight_join ${events} e force index (primary) on e.id = v.event_id`;
}

function inBatches(rows: readonly SqlText[]): SqlText[][] {
  const batches: SqlText[][] = [];
  let length = Infinity;
  for (const row of rows) {
    if ((length += row.text.length) > MAX_STATEMENT_LENGTH) {
      batches.push([]);
      length = row.text.length;
    }
    batches.at(-1)!.push(row);
  }
  return batches;
}

/** Stands in for the unique index that the table does not have. */
function requireDistinct(deliveries: readonly NewDelivery[]): void {
  if (deliveries.length < 2) return;
  const distinct = new Set(
    deliveries.map(({ eventId, receiverKey, target }) => `${eventId}\0${receiverKey}\0${target}`),
  );
  if (distinct.size < deliveries.length) throw new TypeError("Cannot fire: a receiver or target is listed twice");
}
