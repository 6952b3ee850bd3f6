/**
 * Makes deliveries owed again. Each write first locks the events, which excludes pruning, erasure and other reopenings.
 * Until it commits, no settled delivery of those events can change its status, and none can be added.
 */
import type { Instant } from "../../util/instant.ts";
import type { NewDelivery, Reopened } from "../records.ts";
import { targetDigest } from "../shared/keys.ts";
import { IS_INTACT, writeRows } from "./statements/fragments.ts";
import { batchesOf, deliveriesOfEvents, listedDeliveries, listedEvents } from "./statements/lists.ts";
import type { MysqlSession } from "./session.ts";
import { columns, DATABASE_CLOCK, micros, raw, sql, type SqlText, type SqlValue } from "./sql.ts";
import { rememberSuccesses } from "./statements/successes.ts";
import type { MysqlTables } from "./identifiers.ts";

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
    const { settled, missing } = await classify(tx, tables, wanted, await lockEvents(tx, tables, eventsOf(wanted)));
    const at = now ?? await readClock(tx);
    await rememberSuccesses(
      tx,
      tables,
      settled.flatMap(({ receiverKey, succeededAt }) =>
        succeededAt === null ? [] : [[receiverKey, succeededAt] as const]
      ),
    );
    for (const batch of batchesOf(settled)) {
      await writeRows(tx, tables.deliveries, batch.map((one) => ({ id: one.id, ...RESET, ...owedFields(one, at) })));
    }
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
    const { missing } = await classify(tx, tables, wanted, await lockEvents(tx, tables, eventsOf(wanted)));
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
  const events = await session.query(intactEvents(tables, eventsOf(wanted)));
  const { settled, missing } = await classify(session, tables, wanted, new Set(events.map(([id]) => id!)));
  return { reopened: settled.length, added: missing.length };
}

/** Makes dead deliveries owed and due now. Returns their number. */
export function requeue(
  session: MysqlSession,
  tables: MysqlTables,
  ids: readonly string[],
  now: Instant | undefined,
): Promise<number> {
  const dead = sql`select ${columns("d.id", "d.event_id")}
    from ${listedDeliveries(tables, ids)} where d.status = 'dead'`;
  return session.atomically(async (tx) => {
    const locked = await lockEvents(tx, tables, (await tx.query(dead)).map(([, eventId]) => eventId!));
    if (locked.size === 0) return 0;
    const rows = (await tx.query(dead)).filter(([, eventId]) => locked.has(eventId!));
    const at = now ?? await readClock(tx);
    const fields = { ...RESET, due_at: null, available_at: at, owed_since: at };
    for (const batch of batchesOf(rows)) {
      await writeRows(tx, tables.deliveries, batch.map(([id]) => ({ id: BigInt(id!), ...fields })));
    }
    return rows.length;
  });
}

/** Keeps `claimed_at`: the next claim must exceed it, or a late settlement of the previous one could pass the fence. */
const RESET = {
  status: "pending",
  attempts: 0,
  lapses: 0,
  last_error: null,
  claimed_by: null,
  leased_until: null,
  passed_at: null,
  completed_at: null,
} as const;

/** `available_at` is never in the past, where a claim's cursor could skip the row. */
function owedFields({ maxAttempts, orderKey, dueAt, dueInMs }: NewDelivery, now: Instant): Record<string, SqlValue> {
  const due = dueAt ?? (dueInMs === null ? null : now + micros(dueInMs));
  const availableAt = due !== null && due > now ? due : now;
  return { max_attempts: maxAttempts, order_key: orderKey, due_at: due, available_at: availableAt, owed_since: now };
}

function eventsOf(deliveries: readonly NewDelivery[]): string[] {
  return deliveries.map(({ eventId }) => eventId);
}

/** In id order, so that concurrent locking cannot deadlock. */
function intactEvents(tables: MysqlTables, ids: readonly string[]): SqlText {
  return sql`select ${columns("e.id")} from ${listedEvents(tables, ids.toSorted())} where ${IS_INTACT}`;
}

async function lockEvents(tx: MysqlSession, tables: MysqlTables, ids: readonly string[]): Promise<Set<string>> {
  const rows = await tx.query(sql`${intactEvents(tables, ids)} for update of e`);
  return new Set(rows.map(([id]) => id!));
}

async function readClock(tx: MysqlSession): Promise<Instant> {
  return BigInt((await tx.query(sql`select ${columns(DATABASE_CLOCK)}`))[0]![0]!);
}

/** Reads each event's deliveries once; a lookup per target would be quadratic in the fan-out. */
async function classify(
  session: MysqlSession,
  tables: MysqlTables,
  wanted: readonly NewDelivery[],
  eventIds: ReadonlySet<string>,
): Promise<{ settled: Settled[]; missing: NewDelivery[] }> {
  const unmatched = new Map<string, NewDelivery>();
  for (const one of wanted) {
    const identity = JSON.stringify([one.eventId, one.receiverKey, targetDigest(one.target)]);
    if (eventIds.has(one.eventId) && !unmatched.has(identity)) unmatched.set(identity, one);
  }
  const rows = await session.query(sql`
    select ${columns("d.id", "d.status", "d.completed_at", "d.event_id", "d.receiver_key", "d.target_digest")}
    from ${deliveriesOfEvents(tables, [...eventIds])}`);
  const settled: Settled[] = [];
  for (const [id, status, completedAt, ...names] of rows) {
    const identity = JSON.stringify(names);
    const one = unmatched.get(identity);
    unmatched.delete(identity);
    if (one === undefined || completedAt === null) continue;
    settled.push({ ...one, id: BigInt(id!), succeededAt: status === "succeeded" ? BigInt(completedAt!) : null });
  }
  return { settled, missing: [...unmatched.values()] };
}

async function insert(
  tx: MysqlSession,
  { deliveries }: MysqlTables,
  missing: readonly NewDelivery[],
  now: Instant,
): Promise<void> {
  const rows = missing.map((one) => ({
    event_id: one.eventId,
    receiver_key: one.receiverKey,
    target: one.target,
    target_digest: targetDigest(one.target),
    ...owedFields(one, now),
  }));
  for (const batch of batchesOf(rows)) {
    await tx.execute(sql`insert into ${deliveries} (${raw(Object.keys(batch[0]!).join())})
      values ${batch.map((row) => sql`(${Object.values(row)})`)}`);
  }
}
