import type { Instant } from "../../util/instant.ts";
import type { HealthRecord } from "../contract/records.ts";
import { instant, integer, nullable, text } from "./columns.ts";
import type { Dialect } from "./dialect.ts";
import { dueSince, isScheduled } from "./fragments.ts";
import { Reader } from "./reader.ts";
import type { Read, Runner } from "./runner.ts";
import { type Sql, sql } from "./template.ts";

type Counts = Omit<HealthRecord, "receivers">;

/** Implements `Backend.health`. Reads only owed, dead and orphaned rows. */
export async function readHealth(runner: Runner, now?: Instant): Promise<HealthRecord> {
  const db = runner.dialect;
  const reader = new Reader(runner, "read the health", "status");
  const receivers = await reader.withRunning({
    source: db.owed,
    now,
    read: (isRunning) => reader.rows(countsByReceiver(db, isRunning, now)),
    hasExpiredLease: ({ lapsed }) => lapsed > 0,
  });
  return { ...totalOf(receivers), receivers };
}

/**
 * Counts each receiver's deliveries, and lists the longest backlog first. Owed and ended rows are indexed apart, so
 * they are counted apart, and the counts are added up.
 */
function countsByReceiver(db: Dialect, isRunning: Sql, now?: Instant): Read<HealthRecord["receivers"][number]> {
  const isForLater = isScheduled(db, "delivery", now);
  const countOwed = (source: Sql): Sql =>
    sql`
      select delivery.receiver_key,
        count(*) as total,
        count(case when ${isForLater} then 1 end) as scheduled,
        count(delivery.leased_until) as leased,
        count(case when ${isRunning} then 1 end) as claimed,
        min(case when not ${isForLater} then ${dueSince("delivery")} end) as oldest,
        0 as dead,
        0 as orphaned
      from ${source}
      group by delivery.receiver_key`;
  const status = db.endedStatus("delivery");
  const countEnded = (source: Sql): Sql =>
    sql`
      select delivery.receiver_key,
        count(case when ${status} = 'dead' then 1 end) as dead,
        count(case when ${status} = 'orphaned' then 1 end) as orphaned
      from ${source}
      group by ${status}, delivery.receiver_key`;
  return {
    sql: (columns) =>
      sql`
        select ${columns}
        from (
          ${db.perReceiver("owed", countOwed)}
          union all
          select ended.receiver_key, 0 as total, 0 as scheduled, 0 as leased, 0 as claimed, null as oldest,
            ended.dead, ended.orphaned
          from (${db.perReceiver("deadOrOrphaned", countEnded)}) ended
        ) counts
        group by counts.receiver_key
        order by sum(counts.total - counts.scheduled) desc, sum(counts.dead) desc, counts.receiver_key`,
    columns: {
      receiverKey: text("counts.receiver_key"),
      owed: integer("sum(counts.total - counts.scheduled)"),
      scheduled: integer("sum(counts.scheduled)"),
      claimed: integer("sum(counts.claimed)"),
      lapsed: integer("sum(counts.leased - counts.claimed)"),
      dead: integer("sum(counts.dead)"),
      orphaned: integer("sum(counts.orphaned)"),
      oldestOwedSince: nullable(instant("min(counts.oldest)")),
    },
  };
}

function totalOf(receivers: readonly Counts[]): Counts {
  const sum = (field: Exclude<keyof Counts, "oldestOwedSince">): number =>
    receivers.reduce((total, counts) => total + counts[field], 0);
  const since = receivers.flatMap(({ oldestOwedSince }) => oldestOwedSince ?? []);
  return {
    owed: sum("owed"),
    scheduled: sum("scheduled"),
    claimed: sum("claimed"),
    lapsed: sum("lapsed"),
    dead: sum("dead"),
    orphaned: sum("orphaned"),
    oldestOwedSince: since.length === 0 ? null : since.reduce((oldest, at) => at < oldest ? at : oldest),
  };
}
