import type { Instant } from "../../util/instant.ts";
import type { HealthRecord } from "../records.ts";
import { instant, integer, nullable, text } from "./columns.ts";
import { DUE_SINCE, isScheduled } from "./fragments.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { type Sql, sql } from "./template.ts";

type Counts = Omit<HealthRecord, "receivers">;

/** Implements `Storage.health`. Reads only owed, dead and orphaned rows. */
export async function readHealth(runner: Runner, now?: Instant): Promise<HealthRecord> {
  const db = runner.dialect;
  const reader = new Reader(runner, "read the health", "status");
  const isLater = isScheduled(db, now);
  const count = (condition: Sql): Sql => sql`count(case when ${condition} then 1 end)`;
  const owed = (isRunning: Sql) => (source: Sql): Sql =>
    sql`select d.receiver_key, count(*) as total, ${count(isLater)} as scheduled, count(d.leased_until) as leased,
      ${count(isRunning)} as claimed, min(case when not ${isLater} then ${DUE_SINCE} end) as oldest,
      0 as dead, 0 as orphaned
    from ${source} group by d.receiver_key`;
  const ended = (source: Sql): Sql =>
    sql`select d.receiver_key, ${count(sql`${db.endedStatus} = 'dead'`)} as dead,
      ${count(sql`${db.endedStatus} = 'orphaned'`)} as orphaned
    from ${source} group by ${db.endedStatus}, d.receiver_key`;
  const read = (isRunning: Sql) =>
    reader.rows(
      {
        receiverKey: text("p.receiver_key"),
        owed: integer("sum(p.total - p.scheduled)"),
        scheduled: integer("sum(p.scheduled)"),
        claimed: integer("sum(p.claimed)"),
        lapsed: integer("sum(p.leased - p.claimed)"),
        dead: integer("sum(p.dead)"),
        orphaned: integer("sum(p.orphaned)"),
        oldestOwedSince: nullable(instant("min(p.oldest)")),
      },
      sql`from (${db.perReceiver("owed", owed(isRunning))}
        union all
        select receiver_key, 0, 0, 0, 0, null, dead, orphaned from (${db.perReceiver("deadOrOrphaned", ended)}) p) p
      group by p.receiver_key order by sum(p.total - p.scheduled) desc, sum(p.dead) desc, p.receiver_key`,
    );
  const receivers = await reader.withRunning(
    { among: db.owed, now },
    read,
    (rows) => rows.some((row) => row.lapsed > 0),
  );
  return { ...totalOf(receivers), receivers };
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
