/**
 * Deletes the limit records and pauses of idle fan-out targets, which would otherwise pile up as targets come and go.
 */
import type { PauseRecord } from "../../sql/queries/pauses.ts";
import { targetDigest } from "../../contract/keys.ts";
import { instant, integer, json, text } from "../../sql/columns.ts";
import type { List, Now } from "../../sql/backend_queries/query.ts";
import { PRUNED_LIMITS } from "../../sql/targets.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { clock, escapedSql, micros } from "../escaped_sql.ts";
import { isOwedToTarget } from "./fragments/queues.ts";
import { deleteRows } from "./fragments/rows.ts";
import { holdersAmong, versionsOf } from "./limits.ts";

/** Implements `LockingWrites.pruneTargets`. Returns how many rows it deleted. */
export async function pruneTargets(session: MysqlSession, tables: MysqlTables, now: Now): Promise<number> {
  return await pruneLimits(session, tables, now) + await prunePauses(session, tables, now);
}

/** Pages through the expired limit records until some have no holder, and deletes those. Skips locked records. */
async function pruneLimits(session: MysqlSession, tables: MysqlTables, now: Now): Promise<number> {
  let afterKey = "";
  while (true) {
    const expired = await select(session, {
      sql: (columns) =>
        escapedSql`
        select ${columns}
        from ${tables.limits} record
        where record.receiver_key > ${afterKey}
          and record.expires_at_ms <= ${clock(now)} div 1000
        order by record.receiver_key
        limit ${PRUNED_LIMITS}`,
      columns: {
        receiverKey: text("record.receiver_key"),
        version: integer("record.version"),
        listedIds: json<List>("record.holders"),
      },
    });
    const holders = await holdersAmong(session, tables, expired.flatMap(({ listedIds }) => listedIds), now);
    const idle = expired.filter(({ listedIds }) => !listedIds.some((id) => holders.has(id)));
    if (idle.length > 0) {
      return await session.atomically(async (tx) => {
        // A record that was written since it was read may have new holders.
        const versions = await versionsOf(tx, tables, idle, "lock");
        const unchanged = idle.filter(({ receiverKey, version }) => versions.get(receiverKey) === version);
        await deleteRows(tx, tables.limits, unchanged.map(({ receiverKey }) => ({ receiver_key: receiverKey })));
        return unchanged.length;
      });
    }
    if (expired.length < PRUNED_LIMITS) return 0;
    afterKey = expired.at(-1)!.receiverKey;
  }
}

/**
 * Deletes targets' pauses that have ended. A pause stays while a delivery that waited through it is still owed, because
 * `giveUpAfter` must not count the paused time.
 */
async function prunePauses(session: MysqlSession, { pauses, deliveries }: MysqlTables, now: Now): Promise<number> {
  const rows = await select(session, {
    sql: (columns) => escapedSql`select ${columns} from ${pauses} pause where pause.scope = 'receiver'`,
    columns: {
      name: text("pause.name"),
      version: integer("pause.version"),
      state: json<Pick<PauseRecord, "target" | "untilMs">>("pause.state"),
      readAt: instant(clock(now)),
    },
  });
  let deletedCount = 0;
  for (const { name, version, state: { target, untilMs }, readAt } of rows) {
    if (target === undefined || untilMs === null || micros(untilMs) > readAt) continue;
    const stillOwed = await select(session, {
      sql: (columns) =>
        escapedSql`
        select ${columns}
        from ${deliveries} delivery force index (target)
        where ${isOwedToTarget("delivery", target.receiverKey, targetDigest(target.name))}
          and delivery.owed_since <= ${micros(untilMs)}
        limit 1`,
      columns: { id: text("delivery.id") },
    });
    if (stillOwed.length > 0) continue;
    // If the target has been paused again since the read, its version has changed.
    deletedCount += await session.execute(escapedSql`
      delete from ${pauses}
      where scope = 'receiver' and name = ${name} and version = ${version}`);
  }
  return deletedCount;
}
