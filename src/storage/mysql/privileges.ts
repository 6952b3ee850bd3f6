/** Finds the privileges that a relay lacks. The catalogue omits those that come from roles, so each one is tried. */
import type { MissingRight, RelayNeeds } from "../operations.ts";
import { errnoOf, NO_SUCH_TABLE } from "./drivers/errors.ts";
import { OWN_DATABASE, ownTable } from "./own_database.ts";
import type { MysqlGrants, MysqlRight } from "./roles.ts";
import type { MysqlSession } from "./session.ts";
import { columns, quoted, raw, sql } from "./sql.ts";

/** Access denied to a table or a column. */
const DENIED: readonly unknown[] = [1142, 1143];

/** What every relay needs. `RELAY` grants more, for consumers, operators and receivers that fire. */
const NEEDED: MysqlGrants = [
  ["migrations", ["select"]],
  ["migrations_additive", ["select"]],
  ["events", ["select"]],
  ["deliveries", ["select", "update", "delete"]],
  ["receivers", ["select", "insert", "update", "delete"]],
  ["pauses", ["select"]],
  ["receiver_successes", ["select", "insert", "update"]],
];

const NEEDED_TO_PRUNE: MysqlGrants = [
  ["events", ["update", "delete"]],
  ["dedupe_keys", ["select", "delete"]],
  ["receiver_limits", ["select", "delete"]],
  ["pauses", ["delete"]],
];

const NEEDED_IN_ORDER: MysqlGrants = [["ordered_turns", ["select", "insert", "update"]]];

const NEEDED_FOR_LIMITS: MysqlGrants = [
  ["receiver_limits", ["select", "insert", "update"]],
  ["locks", ["select", "insert", "delete"]],
];

/** Lists what a relay with these needs may not do. Ignores tables that do not exist. */
export async function missingRights(session: MysqlSession, prefix: string, needs: RelayNeeds): Promise<MissingRight[]> {
  const { database, user, readOnly } = await accountOf(session);
  const missing: MissingRight[] = readOnly ? [readOnly] : [];
  for (const [name, rights] of neededBy(needs)) {
    const table = prefix + name;
    const lacking: MysqlRight[] = [];
    for (const right of rights) {
      // A read-only server refuses even to explain a write.
      if ((right === "select" || !readOnly) && await isDenied(session, table, right, keyOf(name))) lacking.push(right);
    }
    if (lacking.length === 0) continue;
    missing.push({
      what: `${lacking.join(", ").replace(/, (\w+)$/, " and $1")} ${table}`,
      remedy: `Grant it: grant ${lacking.join(", ")} on ${database}.${table} to ${user}`,
      hides: lacking.includes("select"),
    });
  }
  return missing;
}

/** Whether this user lacks a privilege. Reads, writes and locks no rows. `column` is needed for `update`. */
export async function isDenied(session: MysqlSession, table: string, right: MysqlRight, column = ""): Promise<boolean> {
  const own = ownTable(table);
  const statements = {
    select: sql`select * from ${own} where false`,
    insert: sql`explain insert into ${own} values ()`,
    update: sql`explain update ${own} set ${raw(column)} = '' where false`,
    delete: sql`explain delete from ${own} where false`,
  };
  try {
    await session.tryQuery(statements[right], NO_SUCH_TABLE);
    return false;
  } catch (error) {
    if (DENIED.includes(errnoOf(error))) return true;
    throw error;
  }
}

function keyOf(table: string): string {
  return table === "events" ? "id" : "receiver_key";
}

function neededBy({ prunes, ordered, limited }: RelayNeeds): Map<string, Set<MysqlRight>> {
  const needed = new Map<string, Set<MysqlRight>>();
  const groups = [NEEDED, prunes && NEEDED_TO_PRUNE, ordered && NEEDED_IN_ORDER, limited && NEEDED_FOR_LIMITS];
  for (const [table, rights] of groups.flatMap((grants) => grants || [])) {
    needed.set(table, new Set([...needed.get(table) ?? [], ...rights]));
  }
  return needed;
}

/** The quoted database and user, and why they cannot write at all. */
async function accountOf(session: MysqlSession): Promise<{ database: string; user: string; readOnly?: MissingRight }> {
  const isFrozen = sql`(select options like '%READ ONLY=1%' from information_schema.schemata_extensions
    where schema_name = ${OWN_DATABASE})`;
  const fields = [
    OWN_DATABASE,
    "current_user()",
    "@@read_only or @@innodb_read_only",
    "@@transaction_read_only",
    isFrozen,
  ];
  const [[name, account, ...flags]] = await session.query(sql`select ${columns(...fields)}`) as [[string, string]];
  const at = account.lastIndexOf("@");
  const database = quoted(name);
  const user = `${quoted(account.slice(0, at))}@${quoted(account.slice(at + 1))}`;
  const causes = [
    { what: "write: the server is read-only", remedy: "Connect to the primary" },
    { what: "write: its transactions are read-only", remedy: "Turn transaction_read_only off" },
    { what: "write: the database is read-only", remedy: `Run: alter database ${database} read only = 0` },
  ];
  const cause = causes.find((_, index) => (flags as string[])[index] === "1");
  return { database, user, ...cause && { readOnly: { ...cause, hides: false } } };
}
