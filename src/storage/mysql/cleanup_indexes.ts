/** The indexes through which MySQL finds expired rows; `CleanupIndexes` says what each part returns. */
import { clock, escapedSql, raw, when } from "./escaped_sql.ts";
import type { MysqlTables } from "./identifiers.ts";
import type { CleanupIndexes, PruneRule, RetentionBounds, RetentionScan } from "../sql/dialect.ts";
import type { Sql } from "../sql/template.ts";

/** The generated column `expires_at` is `recorded_at` plus the event's own retention, if it has one. */
export function cleanupIndexes({ events, deliveries }: MysqlTables): CleanupIndexes {
  const expiry = raw("event.expires_at");
  const byExpiry = (hasRetention: 0 | 1): Sql =>
    escapedSql`${events} event force index (retention) where event.has_retention = ${hasRetention}`;

  function retentionScan(rule: PruneRule, { now, cutoff, after }: RetentionBounds): RetentionScan {
    const isByAge = rule === "own" || rule === "ordinary";
    const time = isByAge ? expiry : raw("event.recorded_at");
    const range = !isByAge
      ? escapedSql`${events} event force index (policy) where event.delete_when = ${rule}`
      : rule === "own"
      ? escapedSql`${byExpiry(1)} and ${expiry} < ${clock(now)}`
      : escapedSql`${byExpiry(0)} and ${expiry} < ${cutoff}`;
    const isAfter = when(
      after,
      (last) => escapedSql`(${time} = ${last.time} and event.id > ${last.row} or ${time} > ${last.time})`,
    );
    return {
      source: escapedSql`${range} and ${isAfter}`,
      order: escapedSql`${time}, event.id`,
      time,
      row: raw("event.id"),
    };
  }

  return {
    retentionScan,
    ownRetention: { source: byExpiry(1), expiry },
    deliveryTables: [{
      byEvent: escapedSql`${deliveries} delivery force index (event)`,
      endedAt: raw("delivery.completed_at"),
    }],
    // `is_waiting = 1` leaves out leased rows, which the index sorts first and so out of id order. If such a row has no
    // event, the claim that follows its lease cancels it.
    inKeyQueues: (phase, { receiverKey, orderKey, id }) =>
      escapedSql`${deliveries} delivery force index (ordered)
        where delivery.order_phase = ${phase}
          and delivery.is_waiting = 1
          and (delivery.receiver_key > ${receiverKey} or delivery.receiver_key = ${receiverKey} and (
            delivery.queue_key > ${orderKey} or delivery.queue_key = ${orderKey} and delivery.id > ${BigInt(id)}
          ))
        order by delivery.receiver_key, delivery.queue_key, delivery.is_waiting, delivery.id`,
    isPauseOfTarget: (pause) => raw(`json_contains_path(${pause}.state, 'one', '$.target')`),
  };
}
