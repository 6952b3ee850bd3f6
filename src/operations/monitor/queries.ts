import type { Instant } from "../../util/instant.ts";
import type { ReceiverHealthRecord } from "../../storage/contract/records.ts";
import type { Read, Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { targetDigest } from "../../storage/contract/keys.ts";
import { type Sql, sql } from "../../storage/sql/template.ts";
import { countIf, instant, integer, nullable, text } from "../../storage/sql/columns.ts";
import { dueSince, isScheduled } from "../../storage/sql/fragments.ts";
import type { BlockedKeys } from "../../storage/contract/ordered.ts";
import type { Dialect } from "../../storage/sql/dialect.ts";

const WHAT = "read the backlog";

/** A topic version that a consumer has announced it reads. */
export interface SeenConsumer {
  /** The consumer's name. */
  readonly consumer: string;
  /** The topic. */
  readonly topic: string;
  /** The version that its handler declares. */
  readonly version: number;
  /** When it was last announced. */
  readonly lastSeen: Instant;
}

/** Backlog and failure counts, overall and per receiver. */
export interface HealthRecord {
  /** Due now or running: pending, failed and claimed rows that are not scheduled for later. */
  readonly owed: number;
  /** Owed, but scheduled for later. */
  readonly scheduled: number;
  /** Running: held by a live lease, or by a receiver's transaction. */
  readonly claimed: number;
  /** Owed under a lease that has lapsed. */
  readonly lapsed: number;
  /** Out of attempts, undecodable, or lapsed too often. */
  readonly dead: number;
  /** Addressed to a receiver that no process registers. */
  readonly orphaned: number;
  /** When the oldest owed row became owed, or null. */
  readonly oldestOwedSince: Instant | null;
  /** Receivers with anything owed or dead, most owed first. */
  readonly receivers: readonly ReceiverHealthRecord[];
}

type Counts = Omit<HealthRecord, "receivers">;

/** Counts what is owed, running, blocked and dead. */
export function monitorQueries(runner: Runner) {
  const db = runner.dialect;
  const on = runner.on(WHAT);

  return {
    /** Counts what is owed and dead. Reads only owed, dead and orphaned rows. */
    async health(now?: Instant): Promise<HealthRecord> {
      const reader = new Reader(runner, "read the health", "status");
      const receivers = await reader.withRunning({
        source: db.owed,
        now,
        read: (isRunning) => reader.rows(countsByReceiver(db, isRunning, now)),
        hasExpiredLease: ({ lapsed }) => lapsed > 0,
      });
      return { ...totalOf(receivers), receivers };
    },

    /** Counts one target's owed deliveries, except those scheduled for later, and its running ones. */
    async countTarget(receiverKey: string, target: string, now?: Instant): Promise<{ owed: number; claimed: number }> {
      const reader = new Reader(runner, "count deliveries", "background");
      const source = db.owedToTarget(receiverKey, targetDigest(target));
      const [counts] = await reader.withRunning({
        source,
        now,
        read: (isRunning) =>
          reader.rows({
            sql: (columns) => sql`select ${columns} from ${source}`,
            columns: { owed: countIf(sql`not ${isScheduled(db, "delivery", now)}`), claimed: countIf(isRunning) },
          }),
      });
      return counts!;
    },

    /** Counts each receiver's owed deliveries whose last attempt failed. Omits receivers with none. */
    async failing(): Promise<Map<string, number>> {
      const receivers = await new Reader(runner, WHAT, "status").rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.owed}
              and delivery.status = 'failed'
            group by delivery.receiver_key`,
        columns: { receiverKey: text("delivery.receiver_key"), failing: integer("count(*)") },
      });
      return new Map(receivers.map(({ receiverKey, failing }) => [receiverKey, failing]));
    },

    /**
     * Counts each receiver's running deliveries. For unordered deliveries it reads only the first 1,000 of the queue,
     * because claims take rows from the front.
     */
    async claimed(receiverKeys: readonly string[], now?: Instant): Promise<Map<string, number>> {
      const receivers = await on.run("countClaimed", { receiverKeys, now });
      return new Map(receivers.map(({ receiverKey, count }) => [receiverKey, count]));
    },

    /** The receivers that have a delivery under a lease that has not expired. */
    async leased(now?: Instant): Promise<Set<string>> {
      const receivers = await new Reader(runner, WHAT, "status").rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.owed}
              and delivery.leased_until > ${db.clock(now)}
            group by delivery.receiver_key`,
        columns: { receiverKey: text("delivery.receiver_key") },
      });
      return new Set(receivers.map(({ receiverKey }) => receiverKey));
    },

    /**
     * Counts each receiver's order keys that have deliveries blocked by a dead row. Omits receivers with none.
     *
     * @param named how many of each receiver's keys to list
     */
    async blocked(receiverKeys: readonly string[], named: number): Promise<BlockedKeys[]> {
      if (receiverKeys.length === 0) return [];
      return await runner.on("find blocked keys").run("blocked", { receiverKeys, maxNamed: named });
    },

    /** Lists the topics and versions that each consumer has announced, ordered by consumer, topic and version. */
    async seenConsumers(): Promise<SeenConsumer[]> {
      return await new Reader(runner, "find consumers").rows({
        sql: (columns) =>
          sql`
          select ${columns}
          from ${db.table("consumers_seen")} seen
          order by ${db.bytewise("seen.consumer")}, ${db.bytewise("seen.topic")}, seen.version`,
        columns: {
          consumer: text("seen.consumer"),
          topic: text("seen.topic"),
          version: integer("seen.version"),
          lastSeen: instant("seen.last_seen"),
        },
      });
    },
  };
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
