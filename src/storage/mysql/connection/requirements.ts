/** Rejects the setups on which the guarantees would not hold. */
import { OWN_DATABASE } from "../own_database.ts";
import type { TextRow } from "../session.ts";
import { columns, sql, type SqlText } from "../sql.ts";
import { type MysqlTables, TABLE_NAMES } from "../identifiers.ts";

/** Earlier releases can lose a committed XA transaction in a crash. */
const MIN_VERSION = [8, 0, 30] as const;

/** Servers that speak MySQL's protocol, but lock differently. */
const OTHER_SERVERS = /MariaDB|TiDB|Vitess|PlanetScale|OceanBase|SingleStore|MemSQL/i;

/** Reads what `requireSafeSetup` checks. Old versions and other servers understand it too. */
export function setupQuery({ prefix }: MysqlTables): SqlText {
  const names = TABLE_NAMES.map((name) => prefix + name);
  const otherEngine = sql`(select min(table_name) from information_schema.tables
    where table_schema = ${OWN_DATABASE} and table_name in (${names}) and engine <> 'InnoDB')`;
  const logsStatements = "@@log_bin and @@binlog_format = 'STATEMENT'";
  return sql`select ${columns("version()", OWN_DATABASE, logsStatements, otherEngine)}`;
}

/** @throws {TypeError} if the server, the session or the tables are unsafe */
export function requireSafeSetup(row: TextRow, address: string): void {
  const [version, database, logsStatements, table] = row;
  const reject = (problem: string): never => {
    throw new TypeError(`Cannot use the database at ${address}: ${problem}`);
  };
  const other = OTHER_SERVERS.exec(version!)?.[0];
  if (other) reject(`it is ${other}, whose transactions and locks differ from MySQL's; use MySQL 8 or later`);
  const parts = version!.split(".").map((part) => Number.parseInt(part));
  if ((MIN_VERSION.map((part, index) => parts[index]! - part).find(Boolean) ?? 0) < 0) {
    reject(`it is MySQL ${version}; upgrade to ${MIN_VERSION.join(".")} or later`);
  }
  if (database === null) reject("no database is selected; name one in the URL or in the pool's options");
  if (logsStatements === "1") {
    reject("binlog_format is STATEMENT, which cannot log writes at READ COMMITTED; set it to ROW");
  }
  if (table !== null) {
    reject(
      `the table ${table} is not InnoDB, so a rollback would not undo it; run: alter table ${table} engine = InnoDB`,
    );
  }
}
