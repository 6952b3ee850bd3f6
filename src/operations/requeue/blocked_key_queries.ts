/**
 * With `onDead: "block"`, a dead delivery holds back the later deliveries of its key until it is owed again, or an
 * operator lets them pass it, which sets its `passed_at`.
 */
import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import type { EndedRecord } from "../../storage/sql/queries/delivery_pages.ts";
import { sql } from "../../storage/sql/template.ts";
import { instant, text } from "../../storage/sql/columns.ts";
import type { Instant } from "../../util/instant.ts";
import { validIds } from "../../storage/contract/keys.ts";

/** Finds and unblocks blocked ordering keys. */
export function blockedKeyQueries(runner: Runner) {
  const db = runner.dialect;
  const reader = new Reader(runner, "find blocked keys", "byIndexes");

  /** Lists the dead rows that block this key, across all targets. */
  function blocking(receiverKey: string, key: string): Promise<Pick<EndedRecord, "id" | "completedAt">[]> {
    return new Reader(runner, "find dead deliveries").rows({
      sql: (columns) =>
        sql`
          select ${columns}
          from ${db.blocking}
            and delivery.receiver_key = ${receiverKey}
            and ${db.mayHaveKey?.("delivery", key) ?? sql`true`}
            and ${db.keyWithoutTarget("delivery")} = ${key}`,
      columns: { id: text("delivery.id"), completedAt: instant("delivery.completed_at") },
    });
  }

  return {
    blocking,

    /** Returns a receiver's first `size` ordering keys that have a dead row and have not been unblocked. */
    firstKeys(receiverKey: string, size: number): Promise<{ key: string; eventId: string; deliveryId: string }[]> {
      return reader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select ${db.keyWithoutTarget("delivery")} as plain_key, min(delivery.id) as delivery_id
              from ${db.blocking}
                and delivery.receiver_key = ${receiverKey}
              group by plain_key
              order by plain_key
              limit ${size}
            ) blocked
            order by blocked.plain_key`,
        columns: {
          key: text("blocked.plain_key"),
          eventId: text(
            sql`(select dead.event_id from ${db.table("deliveries")} dead where dead.id = blocked.delivery_id)`,
          ),
          deliveryId: text("blocked.delivery_id"),
        },
      });
    },

    /**
     * Stops dead rows from blocking this key. They stay dead, and regain their position if they become owed again.
     *
     * @param deliveryIds only these rows. Default: all.
     * @returns the number of rows changed
     */
    async unblock(receiverKey: string, key: string, now?: Instant, deliveryIds?: readonly string[]): Promise<number> {
      const onlyIds = deliveryIds && new Set(validIds(deliveryIds));
      const ids = (await blocking(receiverKey, key)).map(({ id }) => id).filter((id) => onlyIds?.has(id) ?? true);
      return await runner.writes.update("unblock a key", {
        table: "deliveries",
        ids,
        where: sql`delivery.status = 'dead' and delivery.passed_at is null`,
        set: { passed_at: db.clock(now) },
        // Only brief transactions lock dead rows.
        ifLocked: "wait",
      });
    },
  };
}
