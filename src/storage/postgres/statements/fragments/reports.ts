/**
 * Lets a claim return reports beside its deliveries, such as where its scan ended. A statement has only one result, and
 * must report even if it claims nothing. So each report is an extra row, in which only the column `report` is set.
 */
import type { ClaimedDelivery } from "../../../contract/records.ts";
import { type ColumnsOf, json, nullable } from "../../../sql/columns.ts";
import { claimColumns, claimedDeliveries, type ClaimResult } from "./claimed.ts";

/** A claimed delivery if `report` is null. Otherwise a report, whose other fields are not valid. */
export interface ClaimOrReport<Report> extends Omit<ClaimResult, "state"> {
  readonly state: ClaimResult["state"] | null;
  readonly report: Report | null;
}

/** Like `claimColumns`, for a select that is followed by `union all select ${reportRow(...)}`. */
export function claimOrReportColumns<Report>(
  owed: string,
  delivery: string,
  event: string,
  now: string,
): ColumnsOf<ClaimOrReport<Report>> {
  const columns = claimColumns(owed, delivery, event, now);
  return { ...columns, state: nullable(columns.state), report: nullable(json<Report>("null")) };
}

/** The select list of a report row, given the SQL of each of the report's fields. */
export function reportRow<Report>(fields: Record<keyof Report, string>): string {
  const noDelivery = Object.keys(claimColumns("owed", "delivery", "event", "now")).map(() => "null");
  const pairs = Object.entries(fields).map(([name, value]) => `'${name}', ${value}`);
  return `${noDelivery.join(", ")}, json_build_object(${pairs.join(", ")})::text`;
}

/** The two parts of a result. */
export interface ClaimedAndReports<Report> {
  readonly claimed: ClaimedDelivery[];
  readonly reports: Report[];
}

/** Separates a result's deliveries from its reports. */
export function splitReports<Report>(
  rows: readonly ClaimOrReport<Report>[],
  worker: string,
): ClaimedAndReports<Report> {
  const deliveries: ClaimResult[] = [];
  const reports: Report[] = [];
  for (const row of rows) {
    if (row.report === null) deliveries.push(row as ClaimResult);
    else reports.push(row.report);
  }
  return { claimed: claimedDeliveries(deliveries, worker), reports };
}
