import type { DatabaseFault, Workload } from "../operations.ts";
import type { Connections } from "./connection/connections.ts";
import { isStatementError } from "./drivers/errors.ts";
import { digest, literal, quoted } from "./identifiers.ts";
import { neededBy } from "./privileges.ts";
import { READ_BY_ALL, RELAY } from "./roles.ts";
import type { Statements } from "./statements/statements.ts";

/** A USING or WITH CHECK expression that applies to the current role. */
interface Condition {
  /** The policy's quoted name. */
  readonly policy: string;
  readonly isPermissive: boolean;
  readonly clause: "using" | "with check";
  readonly sql: string;
  readonly dependsOnRow: boolean;
}

/** One clause of a command that the role is granted, on a table whose policies apply to the role. */
interface Guard {
  /** The current role. */
  readonly role: string;
  readonly table: string;
  readonly command: string;
  readonly conditions: readonly Condition[];
}

/** Which rows pass. `likely` and `unlikely` are guesses about conditions that depend on the row. */
type Access = typeof ACCESS[number];
const ACCESS = ["none", "unlikely", "likely", "all"] as const;

/** A guard that may hold rows back, and the restrictive policies that contribute. */
interface Restriction extends Guard {
  readonly level: DatabaseFault["level"];
  readonly access: Access;
  readonly restrictive: readonly Condition[];
}

const LEVELS: readonly DatabaseFault["level"][] = ["fatal", "error", "warning", "info"];

/** Commands for starting, announcing, pausing and pruning. Deliveries succeed without them, so a denial is not fatal. */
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
  const commands = JSON.stringify([...READ_BY_ALL, ...RELAY].flatMap(([t, rights]) => rights.map((p) => ({ t, p }))));
  const rows = await connections.onWorkPool(
    "check row-level security",
    statements.rowSecurity,
    [schema, commands],
    connections.deadlineMs,
  );
  const guards = rows.map(([json]): Guard => JSON.parse(String(json)));
  const faults: DatabaseFault[] = [];
  for (const [table, ofTable] of Map.groupBy(guards, ({ table }) => table)) {
    const results = new Map<string, Access>();
    for (const condition of ofTable.flatMap(({ conditions }) => conditions)) {
      if (!results.has(condition.sql)) {
        results.set(condition.sql, await evaluate(connections, schema, table, condition));
      }
    }
    const restrictions = ofTable.flatMap((guard) => restrictionOf(guard, results, workload) ?? []);
    if (restrictions.length > 0) faults.push(faultOf(`${quoted(schema)}.${table}`, restrictions));
  }
  return faults;
}

/** Evaluates a condition on a sample row. The result is exact if the condition only tests the role or the session. */
async function evaluate(
  connections: Connections<unknown>,
  schema: string,
  table: string,
  { sql, dependsOnRow }: Condition,
): Promise<Access> {
  if (sql === "true") return "all";
  const text = `select (${sql})::text from json_populate_record(null::${
    quoted(schema)
  }.${table}, $1::text::json) as ${table}`;
  try {
    const [row] = await connections.onWorkPool(
      "check row-level security",
      { name: "owed_evaluate_policy", text },
      [SAMPLE_ROW],
      connections.deadlineMs,
    );
    if (row?.[0] === "true") return dependsOnRow ? "likely" : "all";
    return dependsOnRow ? "unlikely" : "none";
  } catch (error) {
    if (isStatementError(error)) return "unlikely";
    throw error;
  }
}

/** A row must pass one permissive policy and all restrictive ones. */
function restrictionOf(guard: Guard, results: ReadonlyMap<string, Access>, workload: Workload): Restriction | null {
  const rank = ({ sql }: Condition): number => ACCESS.indexOf(results.get(sql)!);
  const permissive = guard.conditions.filter(({ isPermissive }) => isPermissive);
  const restrictive = guard.conditions.filter(({ isPermissive, sql }) => !isPermissive && results.get(sql) !== "all");
  const access = ACCESS[Math.min(Math.max(0, ...permissive.map(rank)), ...restrictive.map(rank))]!;
  if (access === "all") return null;
  return { ...guard, access, level: levelOf(guard, access, workload), restrictive };
}

function levelOf({ table, command }: Guard, access: Access, workload: Workload): DatabaseFault["level"] {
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
function repairOf(table: string, role: string, restrictive: readonly Condition[]): string {
  const own = `owed_${digest(role).slice(0, 8)} on ${table}`;
  const exemptions = restrictive.map(({ policy, clause, sql }) =>
    `alter policy ${policy} on ${table} ${clause} (current_user = ${literal(role)} or ${sql})`
  );
  return [
    `drop policy if exists ${own}`,
    `create policy ${own} to ${quoted(role)} using (true)`,
    ...new Set(exemptions),
  ].join("; ");
}
