/** The statement that finds the cleanup steps that may have work; see `sql/cleanup.ts`. */
import { ERASURE_MARKS } from "../../contract/erased.ts";
import { type Probe, type Probes, selectStepsWithWork } from "../../sql/cleanup.ts";
import { text } from "../../sql/columns.ts";
import { readableState } from "./fragments/pauses.ts";
import {
  expiryOf,
  hasOldId,
  isPastDefaultRetention,
  isPastOwnRetention,
  type RetentionSql,
} from "./fragments/retention.ts";
import * as parameter from "./parameter.ts";
import { type PostgresQueries, statement } from "./statement.ts";
import { isEventMissing } from "./stranded.ts";

/** Builds the search, which locks nothing. `owed` is the schema's quoted name. */
export function cleanupStatements(owed: string): Pick<PostgresQueries, "stepsWithWork"> {
  return {
    stepsWithWork: ({ steps }) =>
      statement({
        name: "steps_with_work",
        parameters: { firstRetainedId: parameter.uuid, now: parameter.clock, retentionMs: parameter.float },
        sql: ({ firstRetainedId, ...retention }, columns) => `
          select ${columns}
          from (${selectStepsWithWork(steps, probesOf(owed, firstRetainedId, retention))}) found`,
        columns: { step: text("found.step") },
      }),
  };
}

function probesOf(owed: string, firstRetainedId: string, retention: RetentionSql): Probes {
  const nowSeconds = `extract(epoch from ${retention.now})`;
  const expiry = expiryOf("event");
  const byExpiry = (range: string): string =>
    `${owed}.events event where event.retention_seconds is not null and ${range} order by ${expiry}`;
  // With an equality, the planner could drop the order, and walk the primary key in the hope of an early match.
  const deletedWhen = (outcome: string): Probe => ({
    rows: `${owed}.events event
      where event.delete_when between '${outcome}' and '${outcome}'
      order by event.delete_when, event.id`,
  });
  const erased = (mark: number): Probe => ({
    rows: byExpiry(`${expiry} between ${mark} * 1000000 and (${nowSeconds}::bigint + ${mark} + 2) * 1000000`),
    isWork: `event.retention_seconds = ${mark}`,
  });
  const isStranded = isEventMissing(owed, "delivery.event_id");
  return {
    succeeded: [deletedWhen("succeeded")],
    settled: [deletedWhen("settled")],
    ordinary: [{
      rows: `${owed}.events event where ${hasOldId("event", retention)} order by event.id`,
      isWork: isPastDefaultRetention("event", retention),
    }],
    own: [{
      rows: byExpiry(`${expiry} < (${nowSeconds} * 1000000)::bigint`),
      isWork: isPastOwnRetention(owed, "event", retention),
    }],
    unfinished: [erased(ERASURE_MARKS.unfinished)],
    cascading: [erased(ERASURE_MARKS.cascading)],
    unlisted: [erased(ERASURE_MARKS.unlisted)],
    finished: [erased(ERASURE_MARKS.finished)],
    pruneStranded: ["deliveries", "history"].map((table) => ({
      rows: `${owed}.${table} delivery where delivery.event_id < ${firstRetainedId} order by delivery.event_id`,
      isWork: isStranded,
    })),
    cancelStranded: ["completed_at is null", "status = 'dead' and passed_at is null"].map((indexPredicate) => ({
      rows: `${owed}.deliveries delivery
        where ${indexPredicate} and order_key is not null
        order by receiver_key, order_key, id`,
      isWork: isStranded,
    })),
    pruneCancellations: [{ rows: `${owed}.cancellations request` }],
    pruneTargets: [
      { rows: `${owed}.receiver_limits record`, isWork: `record.expires_at_ms <= ${nowSeconds} * 1000` },
      { rows: `${owed}.pauses pause`, isWork: `${readableState("pause")} -> 'target' is not null` },
    ],
  };
}
