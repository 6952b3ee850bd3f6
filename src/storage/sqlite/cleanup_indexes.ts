/** The indexes through which SQLite finds expired rows; `CleanupIndexes` says what each part returns. */
import type { Tables } from "./statements/tables.ts";
import type { CleanupIndexes, PruneRule, RetentionBounds } from "../sql/dialect.ts";
import { raw, type Sql, sql, when } from "../sql/template.ts";
import { clock, expiryOf } from "./statements/fragments/time.ts";

/** Takes the tables of a prefix. */
export function cleanupIndexes(tables: Tables): CleanupIndexes {
  const { events, deliveries, expiryIndex, eventIndex, orderedIndex, blockingIndex } = tables;
  const expiry = raw(expiryOf("event"));
  const withOwnRetention = raw(`${events} event indexed by ${expiryIndex} where event.retention_seconds is not null`);

  function rangeOf(rule: PruneRule, { now, cutoff }: RetentionBounds): Sql {
    if (rule === "own") return sql`${withOwnRetention} and ${expiry} < ${clock(now)}`;
    if (rule !== "ordinary") return raw(`${events} event where event.delete_when = '${rule}'`);
    return sql`${raw(events)} event where event.retention_seconds is null and event.recorded_at < ${cutoff}`;
  }

  return {
    retentionScan(rule, bounds) {
      const time = rule === "own" ? expiry : raw("event.recorded_at");
      const isAfter = when(
        bounds.after,
        (last) => sql`${time} >= ${last.time} and (${time} > ${last.time} or event.rowid > ${BigInt(last.row)})`,
      );
      return {
        source: sql`${rangeOf(rule, bounds)} and ${isAfter}`,
        order: sql`${time}, event.rowid`,
        time,
        row: raw("event.rowid"),
      };
    },
    ownRetention: { source: withOwnRetention, expiry },
    deliveryTables: [{
      byEvent: raw(`${deliveries} delivery indexed by ${eventIndex}`),
      endedAt: raw("delivery.completed_at"),
    }],
    inKeyQueues(phase, { receiverKey, orderKey, id }) {
      const range = phase === "owed"
        ? `indexed by ${orderedIndex} where delivery.completed_at is null`
        : `indexed by ${blockingIndex} where delivery.status = 'dead' and delivery.passed_at is null`;
      return sql`${raw(deliveries)} delivery ${raw(range)}
          and delivery.order_key is not null
          and (delivery.receiver_key, delivery.order_key, delivery.id) > (${receiverKey}, ${orderKey}, ${BigInt(id)})
        order by delivery.receiver_key, delivery.order_key, delivery.id`;
    },
    isPauseOfTarget: (pause) => raw(`${pause}.state -> 'target' is not null`),
  };
}
