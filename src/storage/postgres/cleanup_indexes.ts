/** The indexes through which Postgres finds expired rows; `CleanupIndexes` says what each part returns. */
import type { CleanupIndexes, PruneRule, RetentionBounds, RetentionScan } from "../sql/dialect.ts";
import { raw, type Sql, sql, when } from "../sql/template.ts";
import { clock, expiryOf, micros } from "./statements/fragments/time.ts";
import { readableState } from "./statements/fragments/pauses.ts";

const MIN_UUID = "00000000-0000-0000-0000-000000000000";

/** Takes the quoted name of a schema. */
export function cleanupIndexes(owed: string): CleanupIndexes {
  const events = raw(`${owed}.events`);
  const expiry = raw(expiryOf("event"));
  const withOwnRetention = sql`${events} event where event.retention_seconds is not null`;

  function retentionScan(rule: PruneRule, { now, cutoff, after }: RetentionBounds): RetentionScan {
    const row = raw("event.id");
    const afterId = sql`${after?.row ?? MIN_UUID}::uuid`;
    if (rule === "own") {
      const isAfter = when(after, ({ time }) => sql`(${expiry}, event.id) > (${String(time)}::bigint, ${afterId})`);
      const source = sql`${withOwnRetention} and ${expiry} < ${micros(clock(now))} and ${isAfter}`;
      return { source, order: sql`${expiry}, event.id`, time: expiry, row };
    }
    if (rule === "ordinary") {
      // An id begins with its time, so a bound on the id finds old events without an index on `recorded_at`. The
      // primary key includes that column and the retention, which allows an index-only scan. Ids use the firing
      // process's clock, so the bound allows a minute of skew. A clock that is further ahead only delays pruning.
      const firstRecentId = smallestUuidAt(sql`${cutoff} + interval '1 minute'`);
      return {
        source: sql`${events} event where event.id > ${afterId} and event.id < ${firstRecentId}`,
        order: row,
        row,
      };
    }
    // With an equality, the planner could reduce the order to the id, and walk the primary key.
    const outcome = raw(`'${rule}'`);
    const source = sql`${events} event
      where (event.delete_when, event.id) > (${outcome}, ${afterId}) and event.delete_when <= ${outcome}`;
    return { source, order: raw("event.delete_when, event.id"), row };
  }

  return {
    retentionScan,
    ownRetention: { source: withOwnRetention, expiry },
    deliveryTables: [
      { byEvent: raw(`${owed}.deliveries delivery`), endedAt: raw("delivery.completed_at") },
      { byEvent: raw(`${owed}.history delivery`), endedAt: raw("delivery.succeeded_at") },
    ],
    inKeyQueues(phase, { receiverKey, orderKey, id }) {
      const indexPredicate = phase === "owed"
        ? "delivery.completed_at is null"
        : "delivery.status = 'dead' and delivery.passed_at is null";
      return sql`${raw(owed)}.deliveries delivery
        where ${raw(indexPredicate)}
          and delivery.order_key is not null
          and (delivery.receiver_key, delivery.order_key, delivery.id) > (${receiverKey}, ${orderKey}, ${id}::bigint)
        order by delivery.receiver_key, delivery.order_key, delivery.id`;
    },
    isPauseOfTarget: (pause) => raw(`${readableState(pause)} -> 'target' is not null`),
  };
}

/** A lower bound for the UUIDv7s of a time, whose first 12 digits are its milliseconds since 1970. */
function smallestUuidAt(time: Sql): Sql {
  const epochMs = sql`greatest(0, (extract(epoch from ${time}) * 1000)::bigint)`;
  return sql`(lpad(to_hex(${epochMs}), 12, '0') || repeat('0', 20))::uuid`;
}
