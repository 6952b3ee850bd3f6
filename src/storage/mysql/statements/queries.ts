/** MySQL's implementation of `OutboxQueries`, which says what each query is for. */
import type { EventRecord } from "../../contract/records.ts";
import { eventColumns, instant, nullable, text } from "../../sql/columns.ts";
import { ANNOUNCEMENT_RETENTION_DAYS, type OutboxQueries } from "../../sql/backend_queries/outbox.ts";
import type { MysqlTables } from "../identifiers.ts";
import { type Select, select, selectUnion } from "../select.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, escapedSql, micros, raw, type SqlText, when } from "../escaped_sql.ts";
import { listedEvents } from "./fragments/lists.ts";
import { deleteRows, idsOf, lockRows, updateRows, writeRows } from "./fragments/rows.ts";
import { keepsItsTime } from "../../contract/applications.ts";

const ANNOUNCEMENT_RETENTION_MS = ANNOUNCEMENT_RETENTION_DAYS * 86_400_000;

/** Selects events in firing order. They are sorted here, because the server would copy their payloads to sort them. */
async function selectInFiringOrder(
  session: MysqlSession,
  alias: string,
  query: (columns: SqlText) => SqlText,
): Promise<EventRecord[]> {
  const columns = { ...eventColumns(alias), recordedAt: instant(`${alias}.recorded_at`) };
  return (await select(session, { sql: query, columns }))
    .sort((a, b) => Number(a.recordedAt - b.recordedAt) || (a.id < b.id ? -1 : 1))
    .map(({ recordedAt: _, ...event }) => event);
}

/** Builds the queries over these tables. */
export function outboxStatements(tables: MysqlTables): MysqlQueries<OutboxQueries> {
  const { events, deliveries, receivers: announcements } = tables;

  return {
    findEvents: (session, { name, ids }) =>
      selectInFiringOrder(session, "event", (columns) =>
        escapedSql`
        select ${columns}
        from ${ids ? listedEvents(tables, "event", ids) : escapedSql`${events} event`}
        where ${when(name, (name) => escapedSql`event.name = ${name}`)}`),

    /**
     * Finds the receivers that have overdue deliveries, and that no process has announced lately. Locks nothing.
     * Grouping by the index's first columns allows a loose index scan: one lookup per receiver, however many deliveries
     * it has.
     */
    async unlistedReceivers(session, { known, graceMs, now }) {
      const graceStart = escapedSql`${clock(now)} - ${micros(graceMs)}`;
      const unannounced = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from (
            select delivery.phase, delivery.receiver_key, min(delivery.queue_at) as due_since
            from ${deliveries} delivery force index (queue)
            where delivery.phase = 'owed'
            group by delivery.phase, delivery.receiver_key
          ) backlog
          where backlog.due_since <= ${graceStart}
            and not exists (
              select 1
              from ${announcements} announcement
              where announcement.receiver_key = backlog.receiver_key and announcement.last_seen > ${graceStart}
            )
          order by backlog.receiver_key`,
        columns: { receiverKey: text("backlog.receiver_key") },
      });
      const knownKeys = new Set(known);
      return unannounced.filter(({ receiverKey }) => !knownKeys.has(receiverKey));
    },

    /**
     * Records that a release lists these receivers. Locks their rows in key order, so that concurrent announcements
     * cannot deadlock. Also deletes the expired announcements of other releases, and skips any that are locked.
     */
    announce: (session, { receivers, app, release, findsOrphans, now }) =>
      session.atomically(async (tx) => {
        const rows = [...new Set(receivers)].sort().map((key) =>
          escapedSql`(${key}, ${app}, ${release}, ${clock(now)})`
        );
        if (rows.length > 0) {
          await tx.execute(escapedSql`
            insert into ${announcements} (receiver_key, app, \`release\`, last_seen)
            values ${rows} as incoming
            on duplicate key update last_seen = greatest(${announcements}.last_seen, incoming.last_seen)`);
        }
        const primaryKey = {
          receiver_key: text("expired.receiver_key"),
          app: text("expired.app"),
          release: text("expired.release"),
        };
        const selectExpired = (columns: SqlText): SqlText =>
          escapedSql`
          select ${columns}
          from ${announcements} expired
          where expired.app = ${app}
            and expired.release <> ${release}
            and expired.last_seen < ${clock(now)} - ${micros(ANNOUNCEMENT_RETENTION_MS)}`;
        // Usually none has expired, so look without locks first. An expired one is a null in this result.
        const found = await selectUnion(tx, [
          { sql: selectExpired, columns: { receiverWithOrphans: nullable(text("null")) } },
          ...findsOrphans && receivers.length > 0 ? [receiversWithOrphans(tables, receivers)] : [],
        ]);
        if (found.every(({ receiverWithOrphans }) => receiverWithOrphans !== null)) return found;
        const locked = await select(tx, {
          sql: (columns) => escapedSql`${selectExpired(columns)} for update skip locked`,
          columns: primaryKey,
        });
        await deleteRows(tx, announcements, locked);
        return found;
      }),

    /** Stores an app's declarations. Locks their rows in one order, so that two of its processes cannot deadlock. */
    async declare(session, { app, declarations, now }) {
      const rows = declarations.toSorted((a, b) => `${a.kind} ${a.name}` < `${b.kind} ${b.name}` ? -1 : 1)
        .map(({ kind, name, definition }) => escapedSql`(${app}, ${kind}, ${name}, ${clock(now)}, ${definition})`);
      await session.execute(escapedSql`
        insert into ${tables.declarations} (app, kind, name, last_seen, definition)
        values ${rows} as incoming
        on duplicate key update
          last_seen = if(
            ${raw(keepsItsTime("incoming"))} and incoming.definition = ${tables.declarations}.definition,
            ${tables.declarations}.last_seen,
            incoming.last_seen
          ),
          definition = incoming.definition`);
      return [];
    },

    /**
     * Fills in missing ordering keys, which must equal those of `orderKeyOf`. Finds the deliveries without locks, then
     * locks them by id and checks them again. Skips locked rows.
     */
    async assignOrderKeys(session, { receivers, limit }) {
      const lacksOrderKey = raw("delivery.phase = 'owed' and delivery.order_key is null");
      const found = await select(session, {
        sql: (columns) =>
          escapedSql`
          select ${columns}
          from ${deliveries} delivery force index (queue)
          where ${lacksOrderKey} and delivery.receiver_key in (${receivers})
          limit ${limit}`,
        columns: { id: text("delivery.id") },
      });
      if (found.length === 0) return [];
      const eventKey = escapedSql`(select event.key from ${events} event where event.id = delivery.event_id)`;
      return await session.atomically(async (tx) => {
        const locked = await lockRows(tx, {
          table: deliveries,
          alias: "delivery",
          ids: idsOf(found),
          where: lacksOrderKey,
          columns: {
            id: text("delivery.id"),
            key: text(escapedSql`coalesce(${eventKey}, delivery.event_id)`),
            targetDigest: nullable(text("delivery.target_digest")),
          },
        });
        const rows = locked.map(({ id, key, targetDigest }) => ({
          id: BigInt(id),
          order_key: targetDigest ? `${key}#${targetDigest}` : key,
        }));
        await writeRows(tx, { table: deliveries, rows });
        return locked;
      });
    },

    /**
     * Releases a worker's claims other than `heldIds`. Finds them without locks, then locks them by id and checks them
     * again. Skips locked rows. Clears `claimed_by`, so that a late settlement is answered with "lost", not "already".
     */
    async releaseUnknown(session, { worker, heldIds }) {
      // The last condition keeps the claim of a row that waits in a task queue. Parking made it due after its claim.
      const isClaimed = escapedSql`delivery.phase = 'owed'
        and delivery.claimed_by = ${worker}
        and delivery.leased_until is not null
        and delivery.available_at <= delivery.claimed_at`;
      const columns = { id: text("delivery.id") };
      const claimed = await select(session, {
        sql: (columns) =>
          escapedSql`select ${columns} from ${deliveries} delivery force index (queue) where ${isClaimed}`,
        columns,
      });
      const held = new Set(heldIds);
      const ids = idsOf(claimed).filter((id) => !held.has(id));
      if (ids.length === 0) return [];
      return await session.atomically(async (tx) => {
        const locked = await lockRows(tx, { table: deliveries, alias: "delivery", ids, where: isClaimed, columns });
        await updateRows(tx, {
          table: deliveries,
          alias: "delivery",
          ids: idsOf(locked),
          set: raw("delivery.leased_until = null, delivery.claimed_by = null"),
        });
        return locked;
      });
    },
  };
}

/** Selects those of the receivers that have an orphaned delivery. Locks nothing. */
function receiversWithOrphans(
  { deliveries }: MysqlTables,
  receiverKeys: readonly string[],
): Select<{ receiverWithOrphans: string | null }> {
  return {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${deliveries} orphan force index (queue)
      where orphan.phase = 'orphaned' and orphan.receiver_key in (${receiverKeys})
      group by orphan.phase, orphan.receiver_key`,
    columns: { receiverWithOrphans: text("orphan.receiver_key") },
  };
}
