/** Finds the cleanup steps that may have work, in one statement whose cost does not grow with the stored rows. */
import { type Dialect, ORDER_PHASES, type PruneRule } from "../../storage/sql/dialect.ts";
import { ERASURE_MARKS, type ErasureState } from "../../storage/contract/erased.ts";
import type { Instant } from "../../util/instant.ts";
import { joined, raw, type Sql, sql } from "../../storage/sql/template.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { text } from "../../storage/sql/columns.ts";
import { DatabaseUnreachable } from "../../errors.ts";
import { isEventMissing, START_OF_ORDER } from "./stranded_queries.ts";
import { cutoffOf, ruleApplies } from "./retention.ts";

/** How many rows a probe examines. If it finds that many, the step must run to examine the rest. */
export const PROBED_ROWS = 100;

/**
 * One step of a cleanup: applying a retention rule, revisiting the erased events in a state, one of the two searches for
 * deliveries without an event, or deleting the records of idle targets or old requests to cancel.
 */
export type CleanupStep =
  | PruneRule
  | ErasureState
  | "pruneStranded"
  | "cancelStranded"
  | "pruneTargets"
  | "pruneCancellations";

/** A search for the steps that may have work. */
export interface CleanupSearch {
  /** The steps to examine, at least one. */
  readonly steps: readonly CleanupStep[];
  /** The shortest default retention that the steps will apply. */
  readonly retentionMs: number;
  /** The lowest id of an event that is within that retention. */
  readonly firstRetainedId: string;
  /** Default: the database's clock. */
  readonly now: Instant | undefined;
}

/**
 * A look at the first rows that a step would read. It may report work that the step then declines, but must miss none.
 */
interface Probe {
  /** The SQL after `from`. It must read one range of an index, or a whole table, without discarding any row. */
  readonly rows: Sql;
  /** Whether the step may have work for a row. Default: it may for every row. */
  readonly isWork?: Sql;
}

/** Lets pruning and maintenance skip the steps that have nothing to do. */
export function cleanupQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /** Returns the cleanup steps that may have work. The others certainly have none. */
    async stepsWithWork(search: CleanupSearch): Promise<readonly CleanupStep[]> {
      const selects = search.steps.map((step) => {
        const hasWork = joined(probesOf(db, step, search).map(findsWork), " or ");
        return sql`select ${raw(`'${step}'`)} as step where ${hasWork}`;
      });
      try {
        const found = await new Reader(runner, "find rows to clean up", "byIndexes").rows({
          sql: (columns) => sql`select ${columns} from (${joined(selects, " union all ")}) found`,
          columns: { step: text<CleanupStep>("found.step") },
        });
        return found.map(({ step }) => step);
      } catch (error) {
        if (error instanceof DatabaseUnreachable) throw error;
        // Each step knows whether it can do without a table that is forbidden or locked.
        return search.steps;
      }
    },
  };
}

/** A step may have work if any of its probes says so. */
function probesOf(db: Dialect, step: CleanupStep, search: CleanupSearch): Probe[] {
  const now = db.micros(db.clock(search.now));
  const isStranded = isEventMissing(db, "delivery.event_id");
  switch (step) {
    case "succeeded":
    case "settled":
    case "ordinary":
    case "own": {
      const { source, order } = db.retentionScan(step, { now: search.now, cutoff: cutoffOf(db, search) });
      const rows = sql`${source} order by ${order}`;
      return [step === "ordinary" || step === "own" ? { rows, isWork: ruleApplies(db, step, search) } : { rows }];
    }
    case "unfinished":
    case "cascading":
    case "unlisted":
    case "finished": {
      // An expiry is `recorded_at` plus the retention. So a mark's events lie between 1970 plus the mark and the present
      // plus the mark. The range has a margin of two seconds.
      const mark = raw(String(ERASURE_MARKS[step]));
      const { source, expiry } = db.ownRetention;
      return [{
        rows: sql`${source}
          and ${expiry} between ${mark} * 1000000 and ${now} + (${mark} + 2) * 1000000
          order by ${expiry}`,
        isWork: sql`event.retention_seconds = ${mark}`,
      }];
    }
    case "pruneStranded":
      return db.deliveryTables.map(({ byEvent }) => ({
        rows: sql`${byEvent} where delivery.event_id < ${db.uuid(search.firstRetainedId)} order by delivery.event_id`,
        isWork: isStranded,
      }));
    case "cancelStranded":
      return ORDER_PHASES.map((phase) => ({ rows: db.inKeyQueues(phase, START_OF_ORDER), isWork: isStranded }));
    case "pruneCancellations":
      return [{ rows: sql`${db.table("cancellations")} request` }];
    case "pruneTargets":
      return [
        { rows: sql`${db.table("receiver_limits")} record`, isWork: sql`record.expires_at_ms <= ${now} / 1000` },
        { rows: sql`${db.table("pauses")} pause`, isWork: db.isPauseOfTarget("pause") },
      ];
  }
}

/** Avoids EXISTS, which would drop the order that keeps a probe on its index. */
function findsWork({ rows, isWork }: Probe): Sql {
  if (isWork === undefined) return sql`(select 1 from ${rows} limit 1) is not null`;
  const limit = raw(String(PROBED_ROWS));
  return sql`(
    select count(*) = ${limit} or count(case when probed.is_work then 1 end) > 0
    from (select ${isWork} as is_work from ${rows} limit ${limit}) probed
  )`;
}
