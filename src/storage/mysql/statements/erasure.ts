/** Erases events and messages, and ends deliveries whose event was deleted by hand. */
import type { MessageReference } from "../../erasure.ts";
import {
  DELETED_REASON,
  ERASED_PAYLOAD,
  ERASED_REASON,
  ERASED_SUFFIX,
  ERASED_TEXT,
  ERASURE_MARKS,
} from "../../shared/erased.ts";
import { ERASURE_ROWS } from "../../sql/erasure.ts";
import type { ErasureQueries } from "../../sql/queries/erasure.ts";
import type { List, Now } from "../../sql/queries/query.ts";
import { deleteDedupeKeys, lockEventsAndKeys } from "../event_locks.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, columns, micros, raw, sql, type SqlText } from "../sql.ts";
import { rememberSuccesses } from "./successes.ts";
import type { MysqlTables } from "../identifiers.ts";
import { deleteIds, idsOf, type IndexSearch, lockFirst } from "./batches.ts";
import { isFree, jsonRows, lockRows, updateRows } from "./fragments.ts";

/** How often an erasure tries to lock an event. */
const LOCK_TRIES = 5;

const IS_ERASED = sql`(coalesce(e.retention_seconds, 0) < 0 and e.name like ${`%${ERASED_SUFFIX}`})`;

/** Whether delivery `d` remains to be erased. */
const REMAINS = sql`(d.failures is not null or d.order_key is not null or d.target not in ('', ${ERASED_TEXT})
  or if(d.status = 'succeeded', d.last_error is not null,
    d.status <> 'cancelled' or not (d.last_error <=> ${ERASED_REASON})))`;

// A digest would confirm a guessed target. The id keeps an event's rows distinct.
const CLEAR = sql`d.failures = null, d.order_key = null, d.target_digest = if(d.target = '', '', lpad(d.id, 64, '0')),
  d.target = if(d.target = '', '', ${ERASED_TEXT})`;

const IS_UNPROCESSED = raw("d.status in ('parked', 'claimed', 'dead')");

type ErasureQueryGroup<Name extends keyof ErasureQueries> = MysqlQueries<Pick<ErasureQueries, Name>>;

/** Implements `ErasureQueries`. */
export function erasureQueries(tables: MysqlTables): MysqlQueries<ErasureQueries> {
  return { ...eventQueries(tables), ...messageQueries(tables), ...strandedQueries(tables) };
}

function eventQueries(tables: MysqlTables): ErasureQueryGroup<
  | "erasedEvents"
  | "effectsOfErased"
  | "countErasure"
  | "eraseEvents"
  | "finishErasure"
> {
  const { events, deliveries } = tables;
  const findEvents = async (session: MysqlSession, index: string, condition: SqlText): Promise<string[]> =>
    idsOf(
      await session.query(sql`select ${columns("e.id")} from ${events} e force index (${raw(index)})
      where ${condition}`),
    );
  const { unfinished, finished } = ERASURE_MARKS;
  const precedes = (mark: string): SqlText => sql`e.retention_seconds between ${unfinished} and ${BigInt(mark) - 1n}`;
  const lacks = (mark: string): SqlText => sql`(not ${IS_ERASED} or ${precedes(mark)})`;
  const unmarked = (session: MysqlSession, ids: List, mark: string): Promise<string[]> =>
    findEvents(session, "primary", sql`e.id in (${ids}) and ${lacks(mark)}`);
  const nothingRemains = sql`(select 1 from ${deliveries} d force index (event)
    where d.event_id = e.id and ${REMAINS} limit 1) is null`;

  /** Marks the events that it can lock. Returns the others. */
  async function markLocked(tx: MysqlSession, ids: List, mark: string): Promise<string[]> {
    const locked = await lockEventsAndKeys(tx, tables, ids);
    if (locked.length === 0) return [...ids];
    await deleteDedupeKeys(tx, tables, locked);
    await tx.execute(sql`update ${events} e force index (primary)
      set e.name = if(${IS_ERASED}, e.name, concat(e.name, ${ERASED_SUFFIX})),
        e.retention_seconds = ${BigInt(mark)}, e.delete_when = null,
        e.payload = ${ERASED_PAYLOAD}, e.actor_label = null, e.scope = null, e.trace = null, e.correlation_id = null,
        e.causation_id = null, e.dedupe_key = null,
        e.suppressed_reason = if(e.suppressed_reason is null, null, ${ERASED_TEXT})
      where e.id in (${locked}) and ${lacks(mark)}`);
    return ids.filter((id) => !locked.includes(id));
  }

  /**
   * Replays, requeues and prunes lock an event briefly, so this waits for them, holding no lock that could deadlock. It
   * does not wait for a dedupe key, which a duplicate fire holds until the application's transaction ends.
   */
  async function markAll(session: MysqlSession, eventIds: List, mark: string): Promise<void> {
    let ids = await unmarked(session, eventIds, mark);
    for (let tries = 0; tries < LOCK_TRIES && ids.length > 0; tries++) {
      for (const id of tries === 0 ? [] : ids) {
        await session.query(sql`select ${columns("1")} from ${events} e where e.id = ${id} for share`);
      }
      const missed = await session.atomically((tx) => markLocked(tx, ids, mark));
      ids = missed.length === 0 ? [] : await unmarked(session, missed, mark);
    }
  }

  return {
    // Reads a range of the index, from the entry that the previous event has or had.
    async erasedEvents(session, mark, after, limit, now) {
      const [previous] = await session.query(
        sql`select ${columns("e.recorded_at")} from ${events} e where e.id = ${after}`,
      );
      const offset = BigInt(mark) * 1_000_000n;
      const from = BigInt(previous?.[0] ?? 0) + offset;
      const page = sql`e.has_retention = 1 and (e.expires_at = ${from} and e.id > ${after} or e.expires_at > ${from})
        and e.expires_at < ${clock(now)} + ${offset + 2_000_000n} and e.retention_seconds = ${BigInt(mark)}
        order by e.expires_at, e.id limit ${limit}`;
      return jsonRows(await findEvents(session, "retention", page));
    },

    effectsOfErased: async (session, ids) =>
      jsonRows(await findEvents(session, "causation", sql`e.causation_id in (${ids}) and not ${IS_ERASED}`)),

    async countErasure(session, ids, now) {
      const isUnfinished = sql`(e.id is not null and coalesce(e.retention_seconds, 0) <> ${finished})`;
      const isIdle = isFree(clock(now));
      const count = (condition: SqlText): SqlText => sql`count(case when ${condition} then 1 end)`;
      // An event that could not be locked counts as a remaining row, or the erasure would seem complete.
      const ofEvents = columns(count(isUnfinished), count(sql`not ${IS_ERASED} and ${nothingRemains}`));
      const ofDeliveries = columns(
        count(sql`${REMAINS} or ${isUnfinished}`),
        count(REMAINS),
        count(sql`d.status not in ('succeeded', 'cancelled') and ${isIdle}`),
        count(sql`not ${isIdle}`),
      );
      const [row] = await session.query(sql`select ${ofDeliveries} from ${deliveries} d force index (event)
        left join ${events} e on e.id = d.event_id where d.event_id in (${ids})`);
      const [own] = await session.query(
        sql`select ${ofEvents} from ${events} e force index (primary) where e.id in (${ids})`,
      );
      const [all, remaining, cancellable, running] = row!.map(Number);
      const [open, intact] = own!.map(Number);
      return jsonRows([{ events: open, deliveries: all, remaining: remaining! + intact!, cancellable, running }]);
    },

    async eraseEvents(session, ids, now, mark) {
      await markAll(session, ids, mark);
      // Excludes an event that is locked, or was committed just now. A leased row is not even locked: a renewal would
      // skip it, and its worker would take the claim for lost.
      const remaining = ofEvents(
        deliveries,
        ids,
        sql`${REMAINS} and ${isFree(clock(now))}
          and coalesce((select ${IS_ERASED} from ${events} e where e.id = d.event_id), true)`,
      );
      return await session.atomically(async (tx) => {
        const rows = await lockFirst(tx, remaining, ERASURE_ROWS, columns("d.id", "d.status"));
        const { succeeded = [], other = [] } = Object.groupBy(rows, ([, is]) => is === "succeeded" ? is : "other");
        await updateRows(tx, deliveries, idsOf(succeeded), sql`d.last_error = null, ${CLEAR}`);
        await updateRows(tx, deliveries, idsOf(other), sql`${cancel(ERASED_REASON, now)}, ${CLEAR}`);
        return rows.map(([, status]) => [status === "succeeded" || status === "cancelled" ? 0 : 1]);
      });
    },

    finishErasure: (session, ids, mark, key, actor) =>
      session.atomically(async (tx) => {
        // The optimizer would scan the table for a very long list.
        for (let start = 0; start < ids.length; start += ERASURE_ROWS) {
          const isListed = sql`e.id in (${ids.slice(start, start + ERASURE_ROWS)})`;
          const done = await findEvents(tx, "primary", sql`${isListed} and ${precedes(mark)} and ${nothingRemains}`);
          if (done.length === 0) continue;
          await tx.execute(sql`update ${events} e force index (primary)
            set e.key = ${key}, e.actor = ${actor}, e.retention_seconds = ${BigInt(mark)}
            where e.id in (${done}) and ${precedes(mark)}`);
        }
        return [];
      }),
  };
}

function messageQueries(
  { inbox, deadMessages, ranks }: MysqlTables,
): ErasureQueryGroup<"eraseMessages" | "eraseRanks"> {
  /** Never waits: a handler's transaction may hold the row. */
  async function lockMessages(tx: MysqlSession, table: SqlText, messages: MessageReference[]): Promise<string[]> {
    const found = await tx.query(sql`select ${columns("d.id")} from ${table} d force index (message)
      where (d.message_id, d.consumer) in (${messages.map(([consumer, id]) => sql`(${id}, ${consumer})`)})`);
    return idsOf(await lockRows(tx, table, idsOf(found), columns("d.id")));
  }

  return {
    async eraseMessages(session, json, now) {
      const messages: MessageReference[] = JSON.parse(json);
      if (messages.length === 0) return [];
      // Ending the row breaks the fence, so a running attempt cannot store its error. The deduplication window of a
      // discarded message starts now.
      const clear = sql`d.key = null, d.body = null, d.headers = null, d.last_error = null, d.failures = null,
        d.leased_until = null, d.completed_at = if(${IS_UNPROCESSED}, ${clock(now)}, d.completed_at),
        d.status = if(${IS_UNPROCESSED}, 'discarded', d.status)`;
      await session.atomically(async (tx) => {
        await updateRows(tx, inbox, await lockMessages(tx, inbox, messages), clear);
        await deleteIds(tx, deadMessages, await lockMessages(tx, deadMessages, messages));
      });
      return [];
    },

    eraseRanks: (session, key, consumers) =>
      session.atomically(async (tx) => {
        for (const consumer of consumers) {
          const rank = sql`${ranks} r where r.key = ${key} and r.consumer = ${consumer}`;
          const locked = await tx.query(sql`select ${columns("1")} from ${rank} for update skip locked`);
          if (locked.length > 0) await tx.execute(sql`delete from ${rank}`);
        }
        return [];
      }),
  };
}

function strandedQueries(
  tables: MysqlTables,
): ErasureQueryGroup<"strandedInOrder" | "cancelStranded" | "strandedEvents" | "pruneStranded"> {
  const { events, deliveries } = tables;
  const isStranded = sql`(select 1 from ${events} e where e.id = p.event_id) is null`;
  const isExpired = (retentionMs: number, now: Now): SqlText =>
    sql`d.completed_at < ${clock(now)} - ${micros(retentionMs)}`;

  return {
    // Leaves out leased rows, which the index sorts first. Once a lease lapses, the next claim cancels the row.
    async strandedInOrder(session, receiver, orderKey, id) {
      const pageOf = (phase: string): SqlText =>
        sql`(select d.receiver_key, d.order_key, d.id, d.event_id from ${deliveries} d force index (ordered)
          where d.order_phase = ${phase} and d.is_waiting = 1
            and (d.receiver_key > ${receiver} or d.receiver_key = ${receiver}
              and (d.queue_key > ${orderKey} or d.queue_key = ${orderKey} and d.id > ${BigInt(id)}))
          order by d.receiver_key, d.queue_key, d.is_waiting, d.id limit ${ERASURE_ROWS})`;
      const rows = await session.query(sql`select ${columns(isStranded, "p.receiver_key", "p.order_key", "p.id")}
        from (${pageOf("owed")} union all ${pageOf("blocking")}) p
        order by p.receiver_key, p.order_key, p.id limit ${ERASURE_ROWS}`);
      return jsonRows(
        rows.map(([stranded, ...position], index) => [position, Number(stranded), Number(index === ERASURE_ROWS - 1)])
          .filter(([, stranded, isLast]) => stranded || isLast),
      );
    },

    cancelStranded: (session, ids, now) =>
      session.atomically(async (tx) => {
        const isOpen = sql`d.status in ('pending', 'failed', 'dead') and ${isFree(clock(now))}`;
        const rows = await lockRows(tx, deliveries, ids, columns("d.id"), isOpen);
        await updateRows(tx, deliveries, idsOf(rows), cancel(DELETED_REASON, now));
        return rows;
      }),

    async strandedEvents(session, above, below, retentionMs, now) {
      const expired = sql`if(${isStranded}, (select count(*) from ${deliveries} d force index (event)
        where d.event_id = p.event_id and ${isExpired(retentionMs, now)}), 0)`;
      const rows = await session.query(sql`select ${columns("p.event_id", expired, "p.scanned")} from (
          select s.event_id, count(*) as scanned from (
            select d.event_id from ${deliveries} d force index (event)
            where d.event_id > ${above} and d.event_id < ${below} order by d.event_id limit ${ERASURE_ROWS}) s
          group by s.event_id) p
        order by p.event_id`);
      const isFull = rows.reduce((sum, [, , scanned]) => sum + Number(scanned), 0) === ERASURE_ROWS;
      return jsonRows(
        rows.map(([eventId, count], index) => [eventId, Number(count), Number(isFull && index === rows.length - 1)])
          .filter(([, count, isLast]) => count || isLast),
      );
    },

    pruneStranded: (session, eventIds, retentionMs, now) =>
      session.atomically(async (tx) => {
        const expired = ofEvents(deliveries, eventIds, isExpired(retentionMs, now));
        const selected = columns("d.id", "d.status", "d.receiver_key", "d.completed_at");
        const rows = await lockFirst(tx, expired, ERASURE_ROWS, selected);
        const successes = rows.filter(([, status]) => status === "succeeded");
        await rememberSuccesses(
          tx,
          tables,
          successes.map(([, , receiver, at]) => ({ receiverKey: receiver!, succeededAt: BigInt(at!) })),
        );
        await deleteIds(tx, deliveries, idsOf(rows));
        return rows;
      }),
  };
}

function ofEvents(table: SqlText, eventIds: List, condition: SqlText): IndexSearch {
  return { table, index: "event", condition: sql`d.event_id in (${eventIds}) and ${condition}`, order: "d.event_id" };
}

/** Clears the claim of an owed row, so that a late settlement is classified as lost. */
function cancel(reason: string, now: Now): SqlText {
  return sql`d.claimed_by = if(d.completed_at is null, null, d.claimed_by), d.leased_until = null,
    d.completed_at = coalesce(d.completed_at, ${clock(now)}), d.status = 'cancelled', d.last_error = ${reason}`;
}
