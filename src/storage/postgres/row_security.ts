/**
 * Checks whether row-level security keeps the current role from using our tables. A policy hides rows without an error,
 * so a relay could look healthy while it delivers nothing.
 *
 * The check reads none of our rows. It lists the policies' conditions from the catalogue, evaluates each on a made-up
 * row, and combines the results as Postgres does.
 */
import type { DatabaseFault, Workload } from "../contract/access.ts";
import type { Connections } from "./connection/connections.ts";
import type { Run } from "./drivers/client.ts";
import { isStatementError } from "./drivers/errors.ts";
import { digest, literal, quoted } from "./identifiers.ts";
import { neededBy } from "./privileges.ts";
import { READ_BY_ALL, RELAY } from "./roles.ts";
import type { PolicyCondition } from "./statements/access.ts";
import { query } from "./statements/statement.ts";
import type { Statements } from "./statements/statements.ts";

/** One clause of a command that the role is granted, on a table whose policies apply to the role. */
interface PolicyCheck {
  /** The current role. */
  readonly role: string;
  readonly table: string;
  readonly command: string;
  readonly conditions: readonly PolicyCondition[];
}

/**
 * Which rows pass, from fewest to most. `likely` and `unlikely` are guesses about conditions that depend on the row.
 */
type Access = typeof ACCESS[number];
const ACCESS = ["none", "unlikely", "likely", "all"] as const;

/** A check that may hold rows back, and the restrictive policies that contribute. */
interface Restriction extends PolicyCheck {
  readonly level: DatabaseFault["level"];
  readonly access: Access;
  readonly restrictive: readonly PolicyCondition[];
}

/** The most severe comes first. */
const LEVELS: readonly DatabaseFault["level"][] = ["fatal", "error", "warning", "info"];

/**
 * Commands for starting, announcing, pausing and pruning. Deliveries succeed without them, so a denial is not fatal.
 */
const MAINTENANCE =
  /^(migrations|pauses|receivers |receiver_successes|consumers_seen|history (select|delete)|events (update|delete))/;

/** Typical values for columns that are never null. The ids are valid as UUIDs and as integers. */
const SAMPLE_ROW = JSON.stringify({
  ...{ id: "1".padStart(32, "0"), event_id: "1".padStart(32, "0"), version: 1, attempts: 0, max_attempts: 1 },
  ...{ name: "sample", receiver_key: "sample", consumer: "sample", message_id: "sample", payload: {} },
  ...{ recorded_at: "now", occurred_at: "now", available_at: "now", owed_since: "now", received_at: "now" },
});

/** Finds the tables whose row-level security hides rows from the current role, or rejects its writes. */
export async function rowSecurity(
  connections: Connections<unknown>,
  statements: Statements,
  schema: string,
  workload: Workload,
): Promise<DatabaseFault[]> {
  const run: Run = (statement, parameters) =>
    connections.onWorkPool("check row-level security", statement, parameters, connections.deadlineMs);
  const checks = await query(run, statements.rowSecurity, { schema, commands: [...READ_BY_ALL, ...RELAY] });
  const faults: DatabaseFault[] = [];
  for (const [table, ofTable] of Map.groupBy(checks, ({ table }) => table)) {
    const results = new Map<string, Access>();
    for (const condition of ofTable.flatMap(({ conditions }) => conditions)) {
      if (!results.has(condition.sql)) {
        results.set(condition.sql, await evaluate(run, schema, table, condition));
      }
    }
    const restrictions = ofTable.flatMap((check) => restrictionOf(check, results, workload) ?? []);
    if (restrictions.length > 0) faults.push(faultOf(`${quoted(schema)}.${table}`, restrictions));
  }
  return faults;
}

/** Evaluates a condition on a sample row. The result is exact if the condition only tests the role or the session. */
async function evaluate(
  run: Run,
  schema: string,
  table: string,
  { sql, dependsOnRow }: PolicyCondition,
): Promise<Access> {
  if (sql === "true") return "all";
  // Not built with `statement`, so that the application's SQL is sent exactly as Postgres printed it.
  const sampleRow = `json_populate_record(null::${quoted(schema)}.${table}, $1::text::json)`;
  const text = `select 1 from ${sampleRow} as ${table} where (${sql})::text = 'true'`;
  try {
    const passingRows = await run({ name: "owed_evaluate_policy", text }, [SAMPLE_ROW]);
    if (passingRows.length > 0) return dependsOnRow ? "likely" : "all";
    return dependsOnRow ? "unlikely" : "none";
  } catch (error) {
    if (isStatementError(error)) return "unlikely";
    throw error;
  }
}

/** A row must pass one permissive policy and all restrictive ones. */
function restrictionOf(
  check: PolicyCheck,
  results: ReadonlyMap<string, Access>,
  workload: Workload,
): Restriction | null {
  const rank = ({ sql }: PolicyCondition): number => ACCESS.indexOf(results.get(sql)!);
  const permissive = check.conditions.filter(({ isPermissive }) => isPermissive);
  const restrictive = check.conditions.filter(({ isPermissive, sql }) => !isPermissive && results.get(sql) !== "all");
  const mostPermitted = Math.max(0, ...permissive.map(rank));
  const access = ACCESS[Math.min(mostPermitted, ...restrictive.map(rank))]!;
  if (access === "all") return null;
  return { ...check, access, level: levelOf(check, access, workload), restrictive };
}

function levelOf({ table, command }: PolicyCheck, access: Access, workload: Workload): DatabaseFault["level"] {
  const isNeeded = neededBy(workload).some(([needed, rights]) => needed === table && rights.includes(command));
  if (!isNeeded || access === "likely") return "info";
  if (access === "unlikely") return "warning";
  return MAINTENANCE.test(`${table} ${command}`) ? "error" : "fatal";
}

function faultOf(table: string, restrictions: readonly Restriction[]): DatabaseFault {
  const [worst] = restrictions.toSorted((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level));
  const { role, level, access } = worst!;
  const commands = new Set(restrictions.filter((one) => one.access === access).map(({ command }) => command));
  return {
    level,
    what: `row-level security on ${table} ${access === "none" ? "denies" : "may deny"} the role ${quoted(role)} ` +
      `${access === "none" ? "all" : "some"} rows (${[...commands].join(", ")})`,
    repair: repairOf(table, role, restrictions.flatMap(({ restrictive }) => restrictive)),
  };
}

/** Opens one table to one role. BYPASSRLS would be shorter, but would open the application's tables too. */
function repairOf(table: string, role: string, restrictive: readonly PolicyCondition[]): string {
  const ownPolicy = `owed_${digest(role).slice(0, 8)} on ${table}`;
  const exemptions = restrictive.map(({ policy, clause, sql }) =>
    `alter policy ${policy} on ${table} ${clause} (current_user = ${literal(role)} or ${sql})`
  );
  return [
    `drop policy if exists ${ownPolicy}`,
    `create policy ${ownPolicy} to ${quoted(role)} using (true)`,
    ...new Set(exemptions),
  ].join("; ");
}
