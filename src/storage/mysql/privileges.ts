/** Finds the privileges that a relay lacks. The catalogue omits those that come from roles, so each one is tried. */
import type { MissingPrivilege, RelayNeeds } from "../contract/access.ts";
import { flag, text } from "../sql/columns.ts";
import { errnoOf, NO_SUCH_TABLE } from "./drivers/errors.ts";
import { OWN_DATABASE, ownTable } from "./own_database.ts";
import type { MysqlGrants, MysqlRight } from "./roles.ts";
import { selectValues } from "./select.ts";
import type { MysqlSession } from "./session.ts";
import { escapedSql, quoted, raw } from "./escaped_sql.ts";

/** Access denied to a table or a column. */
const DENIED: readonly unknown[] = [1142, 1143];

/** What every relay needs. The role in `roles.ts` has more, for consumers, operators and receivers that fire. */
const NEEDED: MysqlGrants = [
  ["migrations", ["select"]],
  ["migrations_additive", ["select"]],
  ["events", ["select"]],
  ["deliveries", ["select", "update", "delete"]],
  ["cancellations", ["select"]],
  ["receivers", ["select", "insert", "update", "delete"]],
  ["declarations", ["select"]],
  ["pauses", ["select"]],
  ["receiver_successes", ["select", "insert", "update"]],
];

const NEEDED_TO_PRUNE: MysqlGrants = [
  ["events", ["update", "delete"]],
  ["cancellations", ["delete"]],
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
export async function missingPrivileges(
  session: MysqlSession,
  prefix: string,
  needs: RelayNeeds,
): Promise<MissingPrivilege[]> {
  const { database, user, readOnly } = await accountOf(session);
  const missing: MissingPrivilege[] = readOnly ? [{ ...readOnly, hides: false }] : [];
  for (const [name, rights] of neededBy(needs)) {
    const table = prefix + name;
    const lacking: MysqlRight[] = [];
    for (const right of rights) {
      // A read-only server refuses even to explain a write.
      if (readOnly && right !== "select") continue;
      if (await isDenied(session, table, right, anyColumnOf(name))) lacking.push(right);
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
    select: escapedSql`select * from ${own} where false`,
    insert: escapedSql`explain insert into ${own} values ()`,
    update: escapedSql`explain update ${own} set ${raw(column)} = '' where false`,
    delete: escapedSql`explain delete from ${own} where false`,
  };
  try {
    await session.tryQuery(statements[right], NO_SUCH_TABLE);
    return false;
  } catch (error) {
    if (DENIED.includes(errnoOf(error))) return true;
    throw error;
  }
}

/** A column to assign when testing the update privilege. */
function anyColumnOf(table: string): string {
  if (table === "cancellations") return "delivery_id";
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

/** The session's database and user, quoted for use in a `grant`. */
interface Account {
  readonly database: string;
  readonly user: string;
  /** Why the session cannot write at all, whatever its privileges. */
  readonly readOnly: Pick<MissingPrivilege, "what" | "remedy"> | undefined;
}

async function accountOf(session: MysqlSession): Promise<Account> {
  const current = await selectValues(session, {
    database: text(OWN_DATABASE),
    userAtHost: text("current_user()"),
    isServerReadOnly: flag("@@read_only or @@innodb_read_only"),
    isSessionReadOnly: flag("@@transaction_read_only"),
    isDatabaseReadOnly: flag(escapedSql`(
      select options like '%READ ONLY=1%'
      from information_schema.schemata_extensions
      where schema_name = ${OWN_DATABASE}
    )`),
  });
  const database = quoted(current.database);
  const atSign = current.userAtHost.lastIndexOf("@");
  const user = `${quoted(current.userAtHost.slice(0, atSign))}@${quoted(current.userAtHost.slice(atSign + 1))}`;
  let readOnly: Account["readOnly"];
  if (current.isServerReadOnly) {
    readOnly = { what: "write: the server is read-only", remedy: "Connect to the primary" };
  } else if (current.isSessionReadOnly) {
    readOnly = { what: "write: its transactions are read-only", remedy: "Turn transaction_read_only off" };
  } else if (current.isDatabaseReadOnly) {
    readOnly = { what: "write: the database is read-only", remedy: `Run: alter database ${database} read only = 0` };
  }
  return { database, user, readOnly };
}
