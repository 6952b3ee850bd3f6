/** The statement that finds the cleanup steps that may have work; see `sql/cleanup.ts`. */
import { ERASURE_MARKS } from "../../contract/erased.ts";
import { type Probe, type Probes, selectStepsWithWork } from "../../sql/cleanup.ts";
import { text } from "../../sql/columns.ts";
import { expiryOf, isPastDefaultRetention, isPastOwnRetention, type RetentionSql } from "./fragments/retention.ts";
import * as parameter from "./parameter.ts";
import { type SqliteQueries, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

/** Builds the search, which does not take the write lock. */
export function cleanupStatements(tables: Tables): Pick<SqliteQueries, "stepsWithWork"> {
  return {
    stepsWithWork: ({ steps }) =>
      statement({
        parameters: { firstRetainedId: parameter.text, now: parameter.clock, retentionMs: parameter.duration },
        sql: ({ firstRetainedId, ...retention }, columns) => `
          select ${columns}
          from (${selectStepsWithWork(steps, probesOf(tables, firstRetainedId, retention))}) found`,
        columns: { step: text("found.step") },
      }),
  };
}

function probesOf(tables: Tables, firstRetainedId: string, retention: RetentionSql): Probes {
  const { events, deliveries, limits, pauses, expiryIndex, eventIndex, orderedIndex, blockingIndex } = tables;
  const { now } = retention;
  const expiry = expiryOf("event");
  const oldestFirst = (range: string): string => `${events} event where ${range} order by event.recorded_at`;
  const byExpiry = (range: string): string =>
    `${events} event indexed by ${expiryIndex} where event.retention_seconds is not null and ${range}`;
  const erased = (mark: number): Probe => ({
    rows: byExpiry(`${expiry} between ${mark} * 1000000 and ${now} + (${mark} + 2) * 1000000`),
    isWork: `event.retention_seconds = ${mark}`,
  });
  const stranded = (index: string, range: string): Probe => ({
    rows: `${deliveries} delivery indexed by ${index} where ${range}`,
    isWork: `not exists (select 1 from ${events} event where event.id = delivery.event_id)`,
  });
  return {
    succeeded: [{ rows: oldestFirst("event.delete_when = 'succeeded'") }],
    settled: [{ rows: oldestFirst("event.delete_when = 'settled'") }],
    ordinary: [{ rows: oldestFirst(isPastDefaultRetention("event", retention)) }],
    own: [{ rows: byExpiry(`${expiry} < ${now}`), isWork: isPastOwnRetention(tables, "event", retention) }],
    unfinished: [erased(ERASURE_MARKS.unfinished)],
    cascading: [erased(ERASURE_MARKS.cascading)],
    unlisted: [erased(ERASURE_MARKS.unlisted)],
    finished: [erased(ERASURE_MARKS.finished)],
    pruneStranded: [stranded(eventIndex, `delivery.event_id < ${firstRetainedId}`)],
    cancelStranded: [
      stranded(orderedIndex, "completed_at is null and order_key is not null"),
      stranded(blockingIndex, "status = 'dead' and passed_at is null and order_key is not null"),
    ],
    pruneCancellations: [{ rows: `${tables.cancellations} request` }],
    pruneTargets: [
      { rows: `${limits} record`, isWork: `record.expires_at_ms * 1000 <= ${now}` },
      { rows: `${pauses} pause`, isWork: "pause.state -> 'target' is not null" },
    ],
  };
}
