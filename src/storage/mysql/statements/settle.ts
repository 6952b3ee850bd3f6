/**
 * The SQL that records outcomes and renews leases. These writes do not check the fence: `../settle.ts` has locked the
 * rows with `readDeliveries`, and compared their claims.
 */
import type { Instant } from "../../../util/instant.ts";
import type { Settlement } from "../../contract/settlement.ts";
import { type ColumnsOf, instant, integer, nullable, text } from "../../sql/columns.ts";
import { columnsOf } from "../../sql/settle.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { clock, escapedSql, integers, micros, raw, type SqlText } from "../escaped_sql.ts";
import { withFailure } from "./fragments/failures.ts";
import { type RowValues, updateRows } from "./fragments/rows.ts";
import { cancelReason } from "./cancellation.ts";

/** A delivery's latest claim. */
export interface StoredClaim {
  readonly id: string;
  readonly claimedBy: string | null;
  readonly claimedAt: Instant | null;
  /** Null once the claim has ended. Settling clears the lease, so a claim is settled only once. */
  readonly leasedUntil: Instant | null;
}

/** The columns that are compared with a fence. */
export const CLAIM_COLUMNS: ColumnsOf<StoredClaim> = {
  id: text("delivery.id"),
  claimedBy: nullable(text("delivery.claimed_by")),
  claimedAt: nullable(instant("delivery.claimed_at")),
  leasedUntil: nullable(instant("if(delivery.completed_at is null, delivery.leased_until, null)")),
};

/** The values from which an outcome other than success computes the new row. */
export interface StoredDelivery extends StoredClaim {
  readonly now: Instant;
  readonly status: string;
  readonly attempts: number;
  readonly availableAt: Instant;
  readonly dueAt: Instant | null;
  readonly lastError: string | null;
  readonly failures: string | null;
  readonly cancelReason: string | null;
}

/** The columns that `valuesAfter` needs. */
export function deliveryColumns(tables: MysqlTables, now: Instant | undefined): ColumnsOf<StoredDelivery> {
  return {
    ...CLAIM_COLUMNS,
    now: instant(clock(now)),
    status: text("delivery.status"),
    attempts: integer("delivery.attempts"),
    availableAt: instant("delivery.available_at"),
    dueAt: nullable(instant("delivery.due_at")),
    lastError: nullable(text("delivery.last_error")),
    failures: nullable(text("delivery.failures")),
    cancelReason: nullable(text(cancelReason(tables))),
  };
}

/** The columns from which a renewal computes the new lease. */
export function renewalColumns(
  now: Instant | undefined,
): ColumnsOf<StoredClaim & Pick<StoredDelivery, "now" | "availableAt">> {
  return { ...CLAIM_COLUMNS, now: instant(clock(now)), availableAt: instant("delivery.available_at") };
}

/** Reads deliveries by primary key, and returns them by id. Sends nothing if there are no ids. */
export async function readDeliveries<Row extends StoredClaim>(
  session: MysqlSession,
  { deliveries }: MysqlTables,
  ids: readonly string[],
  { columns, lock }: { columns: ColumnsOf<Row>; lock?: "for update" | "for update skip locked" },
): Promise<Map<string, Row>> {
  if (ids.length === 0) return new Map();
  const rows = await select<Row>(session, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${deliveries} delivery force index (primary)
      where delivery.id in (${integers(ids)})
      ${raw(lock ?? "")}`,
    columns,
  });
  return new Map(rows.map((row) => [row.id, row]));
}

/** Records the success of locked rows. Sends nothing if there are no ids. */
export function markSucceeded(
  tx: MysqlSession,
  { deliveries }: MysqlTables,
  ids: readonly string[],
  now: Instant | undefined,
  isCurrent: SqlText,
): Promise<void> {
  return updateRows(tx, {
    table: deliveries,
    alias: "delivery",
    ids,
    set: successAssignments("delivery", now),
    where: isCurrent,
  });
}

/** Deletes locked rows whose success is not kept. */
export function deleteSucceeded(
  tx: MysqlSession,
  { deliveries }: MysqlTables,
  ids: readonly string[],
  isCurrent: SqlText,
): Promise<number> {
  return tx.execute(escapedSql`
      delete delivery
      from ${deliveries} delivery force index (primary)
      where delivery.id in (${integers(ids)}) and ${isCurrent}`);
}

/** The assignments that record a success. */
export function successAssignments(alias: string, now?: Instant): SqlText {
  const delivery = raw(alias);
  return escapedSql`${delivery}.status = 'succeeded',
    ${delivery}.attempts = ${delivery}.attempts + 1,
    ${delivery}.completed_at = ${clock(now)},
    ${delivery}.leased_until = null`;
}

/** The values that a row has once the settlement is recorded. After a request to cancel, it ends as cancelled. */
export function valuesAfter(settlement: Settlement, row: StoredDelivery): RowValues {
  const outcome = columnsOf(settlement);
  return {
    id: BigInt(row.id),
    status: row.cancelReason === null ? outcome.status ?? row.status : "cancelled",
    attempts: row.attempts + outcome.attempts,
    available_at: outcome.dueAt ?? (outcome.delayMs === null ? row.availableAt : row.now + micros(outcome.delayMs)),
    due_at: outcome.dueAt ?? row.dueAt,
    completed_at: outcome.completes || row.cancelReason !== null ? row.now : null,
    last_error: row.cancelReason ?? outcome.error ?? row.lastError,
    failures: withFailure(row.failures, "failure" in settlement ? settlement.failure : undefined, row.now),
    leased_until: null,
  };
}
