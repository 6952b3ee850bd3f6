import type { Prunable, PruneArm, PruneRequest } from "../../operations.ts";
import { ERASURE_MARKS } from "../../shared/erased.ts";
import { type Choice, PARTLY_PRUNED_SECONDS } from "../../sql/prune.ts";
import type { OperationQueries, PruneQueries } from "../../sql/queries/operations.ts";
import type { List, Now, Optional } from "../../sql/queries/query.ts";
import { deleteDedupeKeys, lockEventsAndKeys } from "../event_locks.ts";
import { deleteRows, deliveriesOfEvents, listedEvents } from "./lists.ts";
import type { MysqlQueries, MysqlSession } from "../session.ts";
import { clock, columns, joinSql, micros, raw, sql, type SqlText, when } from "../sql.ts";
import { rememberSuccesses } from "./successes.ts";
import type { MysqlTables } from "../identifiers.ts";

const ARMS: readonly PruneArm[] = ["succeeded", "settled", "own", "ordinary"];

/** The scan for events to prune. Its cursor is a time and an id. */
export function pruneQueries(tables: MysqlTables): MysqlQueries<PruneQueries> {
  return {
    // The limit counts scanned events, prunable or not.
    async prunable(session, after, maxEvents, _maxRows, stopping, now, retentionMs, arm) {
      const { source, time } = windowOf(tables, arm, now, retentionMs);
      const isAfter = when(after || null, (cursor) => {
        const [at, id] = cursor.split(" ");
        return sql`(${time} = ${BigInt(at!)} and e.id > ${id} or ${time} > ${BigInt(at!)})`;
      });
      const deliveries = sql`if(${isPrunable(tables, arm, stopping)}, ${deliveryCount(tables)}, null)`;
      const rows = await session.query(sql`select ${columns("e.id", time, deliveries)}
        from ${source} and ${isAfter} order by ${time}, e.id limit ${maxEvents}`);
      return rows.map(([id, at, deliveries]) => [id, `${at} ${id}`, deliveries]);
    },
  };
}

/** The statement of `countPrunable`. An event that matches several rules counts once. */
export function countPrunable(
  tables: MysqlTables,
  ...[now, retentionMs, limit, stopping]: OperationQueries["countPrunable"]
): SqlText {
  const limited = raw(typeof limit === "number" ? `limit ${limit}` : "");
  const arms = ARMS.map((arm) =>
    sql`(select e.id from ${windowOf(tables, arm, now, retentionMs).source}
      and ${isPrunable(tables, arm, stopping)} ${limited})`
  );
  return sql`select ${columns("count(*)", sql`coalesce(sum(${deliveryCount(tables)}), 0)`)}
    from (${joinSql(arms, "union")} ${limited}) e`;
}

/** Deletes the chosen events that are still prunable, in one transaction. Skips those that are locked. */
export function deleteChosen(
  session: MysqlSession,
  tables: MysqlTables,
  { arm, stopping }: Pick<PruneRequest, "arm" | "stopping">,
  { ids, part }: Choice,
): Promise<Prunable> {
  return session.atomically(async (tx) => {
    const locked = await lockEventsAndKeys(tx, tables, ids);
    // A reopening holds its event until it commits, so this read sees every row that it made owed.
    const found = await tx.query(
      sql`select ${columns("e.id")} from ${listedEvents(tables, locked)} where ${isPrunable(tables, arm, stopping)}`,
    );
    const eventIds = found.map(([id]) => id!);
    if (eventIds.length === 0) return { events: 0, deliveries: 0 };
    const rows = await tx.query(sql`
      select ${columns("d.id", "d.receiver_key", "if(d.status = 'succeeded', d.completed_at, null)")}
      from ${deliveriesOfEvents(tables, eventIds)} ${raw(part === null ? "" : `limit ${part}`)}`);
    await deleteRows(tx, tables.deliveries, "id", rows.map(([id]) => [BigInt(id!)]));
    if (part === null) {
      await deleteDedupeKeys(tx, tables, eventIds);
      await deleteRows(tx, tables.events, "id", eventIds.map((id) => [id]));
    } else {
      await tx.execute(sql`update ${tables.events} set retention_seconds = ${PARTLY_PRUNED_SECONDS}, delete_when = null
        where id = ${eventIds[0]}`);
    }
    // Last, because relays write these rows too.
    await rememberSuccesses(tx, tables, rows.flatMap(([, key, at]) => at ? [[key!, BigInt(at)] as const] : []));
    return { events: part === null ? eventIds.length : 0, deliveries: rows.length };
  });
}

/** The `from` and `where` of the events `e` that a rule applies to, and the time that orders their index. */
function windowOf(
  { events }: MysqlTables,
  arm: PruneArm,
  now: Now,
  retentionMs: number,
): { source: SqlText; time: SqlText } {
  if (arm === "succeeded" || arm === "settled") {
    return { source: sql`${events} e force index (policy) where e.delete_when = ${arm}`, time: raw("e.recorded_at") };
  }
  const cutoff = sql`${clock(now)} - ${micros(retentionMs)}`;
  // An erased event's retention is only a mark, so the default applies. Until its erasure is finished, the events that
  // it caused are found only through it.
  const hasExpired = arm === "ordinary" ? sql`e.has_retention = 0 and e.expires_at < ${cutoff}` : sql`
    e.has_retention = 1 and e.expires_at < ${clock(now)}
    and (e.retention_seconds not in (${Object.values(ERASURE_MARKS)}) or e.recorded_at < ${cutoff}
      and (e.retention_seconds = ${ERASURE_MARKS.finished}
        or (select 1 from ${events} c force index (causation) where c.causation_id = e.id limit 1) is null))`;
  return { source: sql`${events} e force index (retention) where ${hasExpired}`, time: raw("e.expires_at") };
}

/** Whether no delivery keeps event `e`. Deleting a blocking dead row would unblock its key. */
function isPrunable({ deliveries }: MysqlTables, arm: PruneArm, stopping: Optional<List>): SqlText {
  const keeps = arm === "succeeded" ? raw("d.status <> 'succeeded'") : sql`(d.completed_at is null
    or d.order_phase = 'blocking' and ${when(stopping, (receivers) => sql`d.receiver_key in (${receivers})`)})`;
  return sql`(select 1 from ${deliveries} d force index (event) where d.event_id = e.id and ${keeps} limit 1) is null`;
}

function deliveryCount({ deliveries }: MysqlTables): SqlText {
  return sql`(select count(*) from ${deliveries} d force index (event) where d.event_id = e.id)`;
}
