import { escapedSql, integers, raw } from "../escaped_sql.ts";
import type { MysqlSession } from "../session.ts";
import type { MysqlTables } from "../identifiers.ts";
import { ROW_ALIASES, type RowUpdate } from "../../sql/backend_queries/writes.ts";
import { validIds } from "../../contract/keys.ts";
import { byId } from "../../sql/claimed.ts";
import { type ColumnsOf, text } from "../../sql/columns.ts";
import { batchesOf, idsOf, lockRows, updateRows } from "./fragments/rows.ts";
import { select } from "../select.ts";
import { lockEvents } from "./reopen.ts";

/** Implements `LockingWrites.update`. */
export async function updateListed(session: MysqlSession, tables: MysqlTables, update: RowUpdate): Promise<number> {
  const listedIds = validIds(update.ids).sort(byId);
  if (listedIds.length === 0) return 0;
  const alias = ROW_ALIASES[update.table];
  const rows = { table: tables[update.table], alias };
  const where = escapedSql`(${update.where})`;
  const set = escapedSql`${
    Object.entries(update.set).map(([column, value]) => escapedSql`${raw(`${alias}.${column}`)} = ${value}`)
  }`;

  /** Reads the matching rows without locks, in id order. */
  async function find<Row>(tx: MysqlSession, columns: ColumnsOf<Row>): Promise<Row[]> {
    const found: Row[] = [];
    for (const ids of batchesOf(listedIds)) {
      found.push(
        ...await select(tx, {
          sql: (columns) =>
            escapedSql`
          select ${columns}
          from ${rows.table} ${raw(alias)} force index (primary)
          where ${raw(alias)}.id in (${integers(ids)}) and ${where}
          order by ${raw(alias)}.id`,
          columns,
        }),
      );
    }
    return found;
  }

  /** A locking read would also wait for a row that does not match, such as one that a handler is working on. */
  async function idsToLock(tx: MysqlSession): Promise<string[]> {
    const id = text(`${alias}.id`);
    if (!update.locksEvents) return update.ifLocked === "skip" ? listedIds : idsOf(await find(tx, { id }));
    const columns = { id, eventId: text("delivery.event_id") };
    const lockedEventIds = await lockEvents(tx, tables, (await find(tx, columns)).map(({ eventId }) => eventId));
    // During the wait for those locks, some deliveries may have been reopened, and those of other events may have ended.
    return idsOf((await find(tx, columns)).filter(({ eventId }) => lockedEventIds.has(eventId)));
  }

  return await session.atomically(async (tx) => {
    let changed = 0;
    for (const ids of batchesOf(await idsToLock(tx))) {
      const locked = await lockRows(tx, { ...rows, ids, where, columns: { id: text(`${alias}.id`) } }, update.ifLocked);
      await updateRows(tx, { ...rows, ids: idsOf(locked), set });
      changed += locked.length;
    }
    return changed;
  });
}
