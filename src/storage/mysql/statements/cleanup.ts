/** The query that finds the cleanup steps that may have work; see `sql/cleanup.ts`. */
import type { CleanupSearch } from "../../contract/cleanup.ts";
import type { PruneRule } from "../../contract/operations.ts";
import { ERASURE_MARKS } from "../../contract/erased.ts";
import { type Probe, type Probes, selectStepsWithWork } from "../../sql/cleanup.ts";
import { text } from "../../sql/columns.ts";
import type { CleanupQueries } from "../../sql/backend_queries/operations.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries } from "../session.ts";
import { clock, escapedSql, raw, type SqlText } from "../escaped_sql.ts";
import { scanOf } from "./prune.ts";
import { isEventMissing } from "./stranded.ts";

/** Builds the search, which locks nothing. */
export function cleanupQueries(tables: MysqlTables): MysqlQueries<CleanupQueries> {
  return {
    stepsWithWork: (session, search) =>
      select(session, {
        sql: (columns) =>
          escapedSql`select ${columns} from (${
            raw(selectStepsWithWork(search.steps, probesOf(tables, search)))
          }) found`,
        columns: { step: text("found.step") },
      }),
  };
}

function probesOf(tables: MysqlTables, search: CleanupSearch): Probes {
  const { events, deliveries, limits, pauses } = tables;
  const now = clock(search.now);
  const probe = (rows: SqlText, isWork: SqlText): Probe => ({ rows: rows.text, isWork: isWork.text });
  const ofRule = (rule: PruneRule): Probe => {
    const { index, ruleApplies } = scanOf(tables, rule, "event", search);
    return { rows: escapedSql`${events} event force index (${index}) where ${ruleApplies}`.text };
  };
  const byExpiry = (range: SqlText): SqlText =>
    escapedSql`${events} event force index (retention) where event.has_retention = 1 and ${range}`;
  const erased = (mark: number): Probe =>
    probe(
      byExpiry(escapedSql`event.expires_at between ${mark} * 1000000 and ${now} + (${mark} + 2) * 1000000`),
      escapedSql`event.retention_seconds = ${mark}`,
    );
  const stranded = (index: string, range: SqlText): Probe =>
    probe(
      escapedSql`${deliveries} delivery force index (${raw(index)}) where ${range}`,
      isEventMissing(tables, "delivery.event_id"),
    );
  return {
    succeeded: [ofRule("succeeded")],
    settled: [ofRule("settled")],
    ordinary: [ofRule("ordinary")],
    own: [probe(byExpiry(escapedSql`event.expires_at < ${now}`), scanOf(tables, "own", "event", search).ruleApplies)],
    unfinished: [erased(ERASURE_MARKS.unfinished)],
    cascading: [erased(ERASURE_MARKS.cascading)],
    unlisted: [erased(ERASURE_MARKS.unlisted)],
    finished: [erased(ERASURE_MARKS.finished)],
    pruneStranded: [stranded("event", escapedSql`delivery.event_id < ${search.firstRetainedId}`)],
    cancelStranded: [stranded("ordered", escapedSql`delivery.order_phase in ('owed', 'blocking')`)],
    pruneCancellations: [{ rows: escapedSql`${tables.cancellations} request`.text }],
    pruneTargets: [
      probe(escapedSql`${limits} record`, escapedSql`record.expires_at_ms <= ${now} div 1000`),
      probe(escapedSql`${pauses} pause`, escapedSql`json_contains_path(pause.state, 'one', '$.target')`),
    ],
  };
}
