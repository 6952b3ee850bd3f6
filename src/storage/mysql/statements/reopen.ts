/**
 * Makes deliveries owed again. Each write first locks the events, which excludes pruning, erasure and other reopenings.
 * Until it commits, no settled delivery of those events can change its status, and none can be added.
 */
import type { Instant } from "../../../util/instant.ts";
import type { NewDelivery, Reopened } from "../../contract/records.ts";
import { targetDigest } from "../../contract/keys.ts";
import { instant, nullable, text } from "../../sql/columns.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { DATABASE_CLOCK, escapedSql, micros, raw, type SqlValue } from "../escaped_sql.ts";
import { isIntact } from "./fragments/events.ts";
import { deliveriesOfEvents, listedEvents } from "./fragments/lists.ts";
import { batchesOf, idsOf, writeRows } from "./fragments/rows.ts";
import { rememberSuccesses } from "./successes.ts";

/** A wanted delivery whose row is settled. */
interface Settled extends NewDelivery {
  readonly id: bigint;
  readonly succeededAt: Instant | null;
}

/** Makes the settled ones of these deliveries owed again, and adds the missing ones. */
export function reopen(
  session: MysqlSession,
  tables: MysqlTables,
  wanted: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<Reopened> {
  return session.atomically(async (tx) => {
    const lockedEventIds = await lockEvents(tx, tables, eventIdsOf(wanted));
    const { settled, missing } = await classify(tx, tables, wanted, lockedEventIds);
    const at = now ?? await readClock(tx);
    await rememberSuccesses(tx, tables, settled);
    const reopened = settled.map((delivery) => ({ id: delivery.id, ...RESET_TO_PENDING, ...owedFields(delivery, at) }));
    for (const rows of batchesOf(reopened)) await writeRows(tx, { table: tables.deliveries, rows });
    await insert(tx, tables, missing, at);
    return { reopened: settled.length, added: missing.length };
  });
}

/** Like `reopen`, but only adds the missing deliveries. Returns their number. */
export function addMissing(
  session: MysqlSession,
  tables: MysqlTables,
  wanted: readonly NewDelivery[],
  now: Instant | undefined,
): Promise<number> {
  return session.atomically(async (tx) => {
    const lockedEventIds = await lockEvents(tx, tables, eventIdsOf(wanted));
    const { missing } = await classify(tx, tables, wanted, lockedEventIds);
    await insert(tx, tables, missing, now ?? await readClock(tx));
    return missing.length;
  });
}

/** Counts what `reopen` would do, without locking. */
export async function countReopen(
  session: MysqlSession,
  tables: MysqlTables,
  wanted: readonly NewDelivery[],
): Promise<Reopened> {
  const events = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${listedEvents(tables, "event", eventIdsOf(wanted))}
      where ${isIntact("event")}`,
    columns: { id: text("event.id") },
  });
  const { settled, missing } = await classify(session, tables, wanted, new Set(idsOf(events)));
  return { reopened: settled.length, added: missing.length };
}

/**
 * The values that make a settled row owed again. Keeps `claimed_at`: the next claim must exceed it, or a late
 * settlement of the previous claim could pass the fence.
 */
const RESET_TO_PENDING = {
  status: "pending",
  attempts: 0,
  lapses: 0,
  last_error: null,
  claimed_by: null,
  leased_until: null,
  passed_at: null,
  completed_at: null,
} as const;

/** A new or reopened row's settings and times. `available_at` is never in the past, where a cursor could skip it. */
function owedFields({ maxAttempts, orderKey, dueAt, dueInMs }: NewDelivery, now: Instant): Record<string, SqlValue> {
  const due = dueAt ?? (dueInMs === null ? null : now + micros(dueInMs));
  const availableAt = due !== null && due > now ? due : now;
  return { max_attempts: maxAttempts, order_key: orderKey, due_at: due, available_at: availableAt, owed_since: now };
}

function eventIdsOf(deliveries: readonly { readonly eventId: string }[]): string[] {
  return deliveries.map(({ eventId }) => eventId);
}

/** Locks the events that may still get deliveries, and returns their ids. Waits in id order, to avoid deadlocks. */
export async function lockEvents(tx: MysqlSession, tables: MysqlTables, ids: readonly string[]): Promise<Set<string>> {
  const locked = await select(tx, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${listedEvents(tables, "event", ids.toSorted())}
      where ${isIntact("event")}
      for update of event`,
    columns: { id: text("event.id") },
  });
  return new Set(idsOf(locked));
}

async function readClock(tx: MysqlSession): Promise<Instant> {
  const [clock] = await select(tx, {
    sql: (columns) => escapedSql`select ${columns}`,
    columns: { now: instant(DATABASE_CLOCK) },
  });
  return clock!.now;
}

/**
 * Finds which wanted deliveries of these events are settled, and which have no row. Owed ones are in neither list.
 * Reads each event's deliveries once, because a lookup per target would be quadratic in the fan-out.
 */
async function classify(
  session: MysqlSession,
  tables: MysqlTables,
  wanted: readonly NewDelivery[],
  eventIds: ReadonlySet<string>,
): Promise<{ settled: Settled[]; missing: NewDelivery[] }> {
  const unmatched = new Map<string, NewDelivery>();
  for (const delivery of wanted) {
    const identity = JSON.stringify([delivery.eventId, delivery.receiverKey, targetDigest(delivery.target)]);
    if (eventIds.has(delivery.eventId) && !unmatched.has(identity)) unmatched.set(identity, delivery);
  }
  const existing = await select(session, {
    sql: (columns) => escapedSql`select ${columns} from ${deliveriesOfEvents(tables, "delivery", [...eventIds])}`,
    columns: {
      id: text("delivery.id"),
      status: text("delivery.status"),
      completedAt: nullable(instant("delivery.completed_at")),
      eventId: text("delivery.event_id"),
      receiverKey: text("delivery.receiver_key"),
      digest: text("delivery.target_digest"),
    },
  });
  const settled: Settled[] = [];
  for (const { id, status, completedAt, eventId, receiverKey, digest } of existing) {
    const identity = JSON.stringify([eventId, receiverKey, digest]);
    const delivery = unmatched.get(identity);
    unmatched.delete(identity);
    if (delivery === undefined || completedAt === null) continue;
    settled.push({ ...delivery, id: BigInt(id), succeededAt: status === "succeeded" ? completedAt : null });
  }
  return { settled, missing: [...unmatched.values()] };
}

async function insert(
  tx: MysqlSession,
  { deliveries }: MysqlTables,
  missing: readonly NewDelivery[],
  now: Instant,
): Promise<void> {
  const rows = missing.map((delivery) => ({
    event_id: delivery.eventId,
    receiver_key: delivery.receiverKey,
    target: delivery.target,
    target_digest: targetDigest(delivery.target),
    ...owedFields(delivery, now),
  }));
  for (const batch of batchesOf(rows)) {
    await tx.execute(escapedSql`
      insert into ${deliveries} (${raw(Object.keys(batch[0]!).join())})
      values ${batch.map((row) => escapedSql`(${Object.values(row)})`)}`);
  }
}
