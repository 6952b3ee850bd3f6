/**
 * A claim takes over a lapsed lease in two steps, `TAKEOVER_DELAY_MS` apart. The claim's own statement only *reserves*
 * the row: it extends the lease, which keeps other claims away, but leaves the fence, so the previous holder can still
 * record its outcome or renew the lease. If it does neither, the statement here replaces the fence.
 */
import type { Instant } from "../../../util/instant.ts";
import type { Fence } from "../../contract/settlement.ts";
import { text } from "../../sql/columns.ts";
import { stamp } from "../timestamps.ts";
import { fenceJson } from "./fragments/leases.ts";
import { equalsByIndex, isNullWithoutIndex, LOW_ROW_ESTIMATE } from "./fragments/planner.ts";
import * as parameter from "./parameter.ts";
import { type PostgresStatement, statement } from "./statement.ts";

/** A row that a claim returned. If it is only reserved, its fence has the new worker but the previous claim's time. */
export interface Reservation {
  readonly fence: Fence;
  readonly claimedNow: Instant;
  readonly leaseMs: number;
}

/** Completes takeovers, and returns the rows that it took. */
export type TakeoverStatement = PostgresStatement<{ reservations: readonly Reservation[] }, { id: string }>;

const RESERVATIONS: parameter.Type<readonly Reservation[]> = parameter.json((reservations) =>
  reservations.map(({ fence, claimedNow, leaseMs }) => ({
    ...fenceJson(fence),
    reserved_at: stamp(claimedNow),
    lease_ms: leaseMs,
  }))
);

/** Builds the second step for `deliveries` or `inbox`. It skips a locked row, whose holder is probably at work. */
export function takeoverStatement(name: string, table: string): TakeoverStatement {
  return statement({
    name,
    plan: "each execution",
    parameters: { reservations: RESERVATIONS },
    sql: ({ reservations }, columns) => `
      with locked as materialized (
        select reservation.*
        from json_to_recordset(${reservations}) as reservation(
          id bigint, claimed_by text, claimed_at timestamptz, reserved_at timestamptz, lease_ms float8
        )
        cross join lateral (
          select 1
          from ${table} reserved
          where reserved.id = reservation.id
            and reserved.claimed_at = reservation.claimed_at
            and ${isNullWithoutIndex("reserved.completed_at")}
            -- An outcome clears the lease, and a renewal moves its end.
            and reserved.leased_until = reservation.reserved_at + reservation.lease_ms * interval '1 millisecond'
          limit 1
          for no key update skip locked
        ) unsettled
        ${LOW_ROW_ESTIMATE}
      )
      update ${table} taken
      set claimed_by = locked.claimed_by, claimed_at = locked.reserved_at, lapses = taken.lapses + 1
      from locked
      where ${equalsByIndex("taken.id", "locked.id")}
      returning ${columns}`,
    columns: { id: text("taken.id") },
  });
}
