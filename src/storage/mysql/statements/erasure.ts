/**
 * The queries that erase personal data from events, deliveries and consumed messages.
 *
 * An event is erased in two steps. `eraseEvents` marks it and clears its data and that of its deliveries, but skips
 * deliveries that are running. So the event keeps its key and actor, by which a later run finds it again. Once nothing
 * remains, `finishErasure` clears those too. A mark is a negative `retention_seconds`; see `contract/erased.ts`.
 */
import { ERASED_PAYLOAD, ERASED_REASON, ERASED_SUFFIX, ERASED_TEXT, ERASURE_MARKS } from "../../contract/erased.ts";
import { countIf, instant, integer, text } from "../../sql/columns.ts";
import { ERASURE_ROWS, type MessageReference, type PersonalDataQueries } from "../../sql/backend_queries/erasure.ts";
import type { List, Now } from "../../sql/backend_queries/query.ts";
import { deleteDedupeKeys, lockEventsAndKeys } from "../event_locks.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, escapedSql, raw, type SqlText } from "../escaped_sql.ts";
import { lockFirst } from "./fragments/index_search.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { deleteIds, idsOf, lockRows, updateRows } from "./fragments/rows.ts";

/** How often an erasure tries to lock an event. */
const LOCK_TRIES = 5;

type QueryGroup<Name extends keyof PersonalDataQueries> = MysqlQueries<Pick<PersonalDataQueries, Name>>;

/** Implements `PersonalDataQueries`. */
export function erasureStatements(tables: MysqlTables): MysqlQueries<PersonalDataQueries> {
  return { ...progressStatements(tables), ...eventStatements(tables), ...consumerStatements(tables) };
}

/** The queries that find what is left to erase. They lock nothing. */
function progressStatements(tables: MysqlTables): QueryGroup<"erasedEvents" | "effectsOfErased" | "countErasure"> {
  const { events, deliveries } = tables;
  return {
    /**
     * Reads a page of the events with a mark. The index `retention` sorts events by `expires_at`, which is
     * `recorded_at` plus the retention. So a mark's events lie between 1970 plus the mark and the present plus the
     * mark. The range has a margin of two seconds.
     */
    async erasedEvents(session, { mark, afterId, limit, now }) {
      const [previous] = await select(session, {
        sql: (columns) => escapedSql`select ${columns} from ${events} event where event.id = ${afterId}`,
        columns: { recordedAt: instant("event.recorded_at") },
      });
      const markInMicros = BigInt(mark) * 1_000_000n;
      // Where the previous page ended. That event may have another mark by now. If it is gone, the search starts again.
      const afterExpiry = (previous?.recordedAt ?? 0n) + markInMicros;
      return await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${events} event force index (retention)
          where event.has_retention = 1
            and (event.expires_at = ${afterExpiry} and event.id > ${afterId} or event.expires_at > ${afterExpiry})
            and event.expires_at < ${clock(now)} + ${markInMicros + 2_000_000n}
            and event.retention_seconds = ${mark}
          order by event.expires_at, event.id
          limit ${limit}`,
        columns: { id: text("event.id") },
      });
    },

    /** Finds the events that these events caused, and that are not erased. */
    effectsOfErased: (session, { eventIds }) =>
      select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${events} effect force index (causation)
          where effect.causation_id in (${eventIds}) and not ${isErased("effect")}`,
        columns: { id: text("effect.id") },
      }),

    /**
     * Computes `ErasureCounts`. `markEvents` may fail to lock an event. If that event has no delivery left to erase, it
     * counts as remaining itself, or the erasure would seem complete.
     */
    async countErasure(session, { eventIds, now }) {
      const isUnfinished = escapedSql`(event.id is not null
        and coalesce(event.retention_seconds, 0) <> ${ERASURE_MARKS.finished})`;
      const isIdle = hasNoLiveLease("delivery", clock(now));
      const [deliveryCounts] = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${deliveries} delivery force index (event)
          left join ${events} event on event.id = delivery.event_id
          where delivery.event_id in (${eventIds})`,
        columns: {
          deliveries: countIf(escapedSql`${needsErasing("delivery")} or ${isUnfinished}`),
          remaining: countIf(needsErasing("delivery")),
          cancellable: countIf(escapedSql`delivery.status not in ('succeeded', 'cancelled') and ${isIdle}`),
          running: countIf(escapedSql`not ${isIdle}`),
        },
      });
      const [eventCounts] = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${events} event force index (primary)
          where event.id in (${eventIds})`,
        columns: {
          unfinished: countIf(isUnfinished),
          remaining: countIf(escapedSql`not ${isErased("event")} and ${hasNoDeliveryToErase(tables, "event")}`),
        },
      });
      const remaining = deliveryCounts!.remaining + eventCounts!.remaining;
      return [{ events: eventCounts!.unfinished, ...deliveryCounts!, remaining }];
    },
  };
}

/** The queries that erase events and their deliveries. */
function eventStatements(tables: MysqlTables): QueryGroup<"eraseEvents" | "finishErasure"> {
  const { events, deliveries } = tables;
  return {
    /**
     * Marks the events, and then clears a batch of their deliveries and cancels those that have not succeeded. Skips
     * locked rows. A row with a live lease is not even locked, because that would hold up its renewal.
     */
    async eraseEvents(session, { eventIds, mark, now }) {
      await markEvents(session, tables, eventIds, mark);
      // False for an event that has no mark, because it was locked or has only just been committed.
      const isEventErasedOrDeleted = escapedSql`coalesce(
        (select ${isErased("event")} from ${events} event where event.id = delivery.event_id), true
      )`;
      return await session.atomically(async (tx) => {
        const locked = await lockFirst(tx, {
          table: deliveries,
          alias: "delivery",
          index: "event",
          where: escapedSql`delivery.event_id in (${eventIds})
            and ${needsErasing("delivery")}
            and ${hasNoLiveLease("delivery", clock(now))}
            and ${isEventErasedOrDeleted}`,
          orderBy: "delivery.event_id",
          limit: ERASURE_ROWS,
          columns: { id: text("delivery.id"), status: text("delivery.status") },
        });
        await updateRows(tx, {
          table: deliveries,
          alias: "delivery",
          ids: idsOf(locked.filter(({ status }) => status === "succeeded")),
          set: escapedSql`delivery.last_error = null, ${clearPersonalData("delivery")}`,
        });
        await updateRows(tx, {
          table: deliveries,
          alias: "delivery",
          ids: idsOf(locked.filter(({ status }) => status !== "succeeded")),
          set: escapedSql`${cancelWithReason("delivery", ERASED_REASON, now)}, ${clearPersonalData("delivery")}`,
        });
        return locked.map(({ status }) => ({ isNewlyCancelled: status !== "succeeded" && status !== "cancelled" }));
      });
    },

    /** Replaces the key, actor and mark of the events whose deliveries are all erased. Locks only those events. */
    finishErasure: (session, { eventIds, mark, key, actor }) =>
      session.atomically(async (tx) => {
        // The optimizer would scan the table for a very long list.
        for (let start = 0; start < eventIds.length; start += ERASURE_ROWS) {
          const ready = await select(tx, {
            sql: (columns) =>
              escapedSql`
              select ${columns}
              from ${events} event force index (primary)
              where event.id in (${eventIds.slice(start, start + ERASURE_ROWS)})
                and ${hasEarlierMark("event", mark)}
                and ${hasNoDeliveryToErase(tables, "event")}`,
            columns: { id: text("event.id") },
          });
          if (ready.length === 0) continue;
          await tx.execute(escapedSql`
            update ${events} event force index (primary)
            set event.key = ${key}, event.actor = ${actor}, event.retention_seconds = ${mark}
            where event.id in (${idsOf(ready)}) and ${hasEarlierMark("event", mark)}`);
        }
        return [];
      }),
  };
}

/**
 * Marks and clears events, and gives up on those that stay locked. Replays, requeues and prunes lock an event briefly,
 * so this waits for them between its tries, while it holds no lock that could deadlock. It does not wait for a dedupe
 * key, which a duplicate fire holds until the application's transaction ends.
 */
async function markEvents(session: MysqlSession, tables: MysqlTables, eventIds: List, mark: number): Promise<void> {
  let unmarked = await findUnmarked(session, tables, eventIds, mark);
  for (let tries = 0; tries < LOCK_TRIES && unmarked.length > 0; tries++) {
    if (tries > 0) await waitForLocks(session, tables, unmarked);
    const skipped = await session.atomically((tx) => markUnlessLocked(tx, tables, unmarked, mark));
    unmarked = skipped.length === 0 ? [] : await findUnmarked(session, tables, skipped, mark);
  }
}

async function findUnmarked(session: MysqlSession, { events }: MysqlTables, ids: List, mark: number): Promise<List> {
  const unmarked = await select(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${events} event force index (primary)
      where event.id in (${ids}) and ${needsMark("event", mark)}`,
    columns: { id: text("event.id") },
  });
  return idsOf(unmarked);
}

/** Waits for each event's lock in turn. Each read commits by itself, which releases the lock again. */
async function waitForLocks(session: MysqlSession, { events }: MysqlTables, ids: List): Promise<void> {
  for (const id of ids) {
    await select(session, {
      sql: (columns) => escapedSql`select ${columns} from ${events} event where event.id = ${id} for share`,
      columns: { found: integer("1") },
    });
  }
}

/** Marks and clears the events that it can lock without waiting, and frees their dedupe keys. Returns the others. */
async function markUnlessLocked(tx: MysqlSession, tables: MysqlTables, ids: List, mark: number): Promise<List> {
  const locked = await lockEventsAndKeys(tx, tables, ids);
  if (locked.length === 0) return ids;
  await deleteDedupeKeys(tx, tables, locked);
  await tx.execute(escapedSql`
    update ${tables.events} event force index (primary)
    set event.name = if(${isErased("event")}, event.name, concat(event.name, ${ERASED_SUFFIX})),
      event.retention_seconds = ${mark}, event.delete_when = null,
      event.payload = ${ERASED_PAYLOAD}, event.actor_label = null, event.scope = null, event.trace = null,
      event.correlation_id = null, event.causation_id = null, event.dedupe_key = null,
      event.suppressed_reason = if(event.suppressed_reason is null, null, ${ERASED_TEXT})
    where event.id in (${locked}) and ${needsMark("event", mark)}`);
  return ids.filter((id) => !locked.includes(id));
}

/** The queries that erase what consumers have stored. They skip locked rows, which a handler's transaction may hold. */
function consumerStatements({ inbox, deadMessages, ranks }: MysqlTables): QueryGroup<"eraseMessages" | "eraseRanks"> {
  return {
    /**
     * Clears inbox rows, which stay to deduplicate. An owed or dead message is discarded, and its deduplication window
     * starts now. That also ends its claim, so a running attempt cannot store its error afterwards.
     */
    async eraseMessages(session, { messages, now }) {
      if (messages.length === 0) return [];
      const isOwedOrDead = escapedSql`message.status in ('parked', 'claimed', 'dead')`;
      await session.atomically(async (tx) => {
        await updateRows(tx, {
          table: inbox,
          alias: "message",
          ids: await lockMessages(tx, inbox, messages),
          // The status comes last, because later assignments would see its new value.
          set: escapedSql`message.key = null, message.body = null, message.headers = null,
            message.last_error = null, message.failures = null, message.leased_until = null,
            message.completed_at = if(${isOwedOrDead}, ${clock(now)}, message.completed_at),
            message.status = if(${isOwedOrDead}, 'discarded', message.status)`,
        });
        await deleteIds(tx, deadMessages, await lockMessages(tx, deadMessages, messages));
      });
      return [];
    },

    /** Deletes these consumers' ranks for a key. A delete cannot skip a locked row, so a read locks each row first. */
    eraseRanks: (session, { key, consumers }) =>
      session.atomically(async (tx) => {
        for (const consumer of consumers) {
          const isThisRank = escapedSql`\`key\` = ${key} and consumer = ${consumer}`;
          const locked = await select(tx, {
            sql: (columns) => escapedSql`select ${columns} from ${ranks} where ${isThisRank} for update skip locked`,
            columns: { found: integer("1") },
          });
          if (locked.length > 0) await tx.execute(escapedSql`delete from ${ranks} where ${isThisRank}`);
        }
        return [];
      }),
  };
}

/** Locks the messages' rows in `inbox` or `dead_messages`, and returns their ids. Skips locked rows. */
async function lockMessages(tx: MysqlSession, table: SqlText, messages: readonly MessageReference[]): Promise<List> {
  const keys = messages.map(([consumer, messageId]) => escapedSql`(${messageId}, ${consumer})`);
  const columns = { id: text("message.id") };
  const found = await select(tx, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${table} message force index (message)
      where (message.message_id, message.consumer) in (${keys})`,
    columns,
  });
  return idsOf(await lockRows(tx, { table, alias: "message", ids: idsOf(found), columns }));
}

/**
 * Assignments that cancel a delivery. An owed one also loses its `claimed_by`, so that a worker whose lease has expired
 * learns that it lost the claim when it settles. That assignment comes first, to see the old `completed_at`.
 */
function cancelWithReason(alias: string, reason: string, now: Now): SqlText {
  const delivery = raw(alias);
  return escapedSql`${delivery}.claimed_by = if(${delivery}.completed_at is null, null, ${delivery}.claimed_by),
    ${delivery}.leased_until = null,
    ${delivery}.completed_at = coalesce(${delivery}.completed_at, ${clock(now)}),
    ${delivery}.status = 'cancelled',
    ${delivery}.last_error = ${reason}`;
}

/** Whether an event's erasure has begun. The retention alone does not tell, because a prune also makes it negative. */
function isErased(alias: string): SqlText {
  const event = raw(alias);
  return escapedSql`(coalesce(${event}.retention_seconds, 0) < 0 and ${event}.name like ${`%${ERASED_SUFFIX}`})`;
}

/** Whether an event has a mark that precedes this one. */
function hasEarlierMark(alias: string, mark: number): SqlText {
  return escapedSql`${raw(alias)}.retention_seconds between ${ERASURE_MARKS.unfinished} and ${mark - 1}`;
}

/** Whether an event has yet to reach this mark. */
function needsMark(alias: string, mark: number): SqlText {
  return escapedSql`(not ${isErased(alias)} or ${hasEarlierMark(alias, mark)})`;
}

/** Whether a delivery is not yet as an erasure leaves it: cleared, and cancelled unless it has succeeded. */
function needsErasing(alias: string): SqlText {
  const delivery = raw(alias);
  return escapedSql`(${delivery}.failures is not null
    or ${delivery}.order_key is not null
    or ${delivery}.target not in ('', ${ERASED_TEXT})
    or if(${delivery}.status = 'succeeded',
      ${delivery}.last_error is not null,
      ${delivery}.status <> 'cancelled' or not (${delivery}.last_error <=> ${ERASED_REASON})))`;
}

function hasNoDeliveryToErase({ deliveries }: MysqlTables, eventAlias: string): SqlText {
  return escapedSql`(
    select 1
    from ${deliveries} remaining force index (event)
    where remaining.event_id = ${raw(eventAlias)}.id and ${needsErasing("remaining")}
    limit 1
  ) is null`;
}

/**
 * Assignments that clear a delivery, apart from its last error. A target's digest would confirm a guess of that target.
 * The row's id replaces it, to keep an event's rows unique.
 */
function clearPersonalData(alias: string): SqlText {
  const delivery = raw(alias);
  return escapedSql`${delivery}.failures = null,
    ${delivery}.order_key = null,
    ${delivery}.target_digest = if(${delivery}.target = '', '', lpad(${delivery}.id, 64, '0')),
    ${delivery}.target = if(${delivery}.target = '', '', ${ERASED_TEXT})`;
}
