/** Rejects the setups on which the guarantees would not hold. */
import { flag, nullable, text } from "../../sql/columns.ts";
import { OWN_DATABASE } from "../own_database.ts";
import { selectValues } from "../select.ts";
import type { MysqlSession } from "../session.ts";
import { escapedSql } from "../escaped_sql.ts";
import { type MysqlTables, TABLE_NAMES } from "../identifiers.ts";

/** Earlier releases can lose a committed XA transaction in a crash. */
const MIN_VERSION = [8, 0, 30] as const;

/** Servers that speak MySQL's protocol, but lock differently. */
const OTHER_SERVERS = /MariaDB|TiDB|Vitess|PlanetScale|OceanBase|SingleStore|MemSQL/i;

/** What `requireSafeSetup` checks. */
export interface Setup {
  readonly version: string;
  readonly database: string | null;
  /** Whether the binary log records statements instead of rows. */
  readonly logsStatements: boolean;
  /** Whether the session variable `timestamp` holds the clock at another time. */
  readonly isClockStopped: boolean;
  /** One of the outbox's tables that has another storage engine, if any has. */
  readonly nonInnoDbTable: string | null;
}

/** Reads the setup, with a statement that old versions and other servers understand too. */
export function readSetup(session: MysqlSession, { prefix }: MysqlTables): Promise<Setup> {
  const names = TABLE_NAMES.map((name) => prefix + name);
  return selectValues(session, {
    version: text("version()"),
    database: nullable(text(OWN_DATABASE)),
    logsStatements: flag("@@log_bin and @@binlog_format = 'STATEMENT'"),
    // `sysdate()` ignores that variable. The margin allows for a change of daylight saving time.
    isClockStopped: flag("abs(timestampdiff(hour, now(), sysdate())) > 1"),
    nonInnoDbTable: nullable(text(escapedSql`(
      select min(table_name)
      from information_schema.tables
      where table_schema = ${OWN_DATABASE} and table_name in (${names}) and engine <> 'InnoDB'
    )`)),
  });
}

/** @throws {TypeError} if the server, the session or the tables are unsafe */
export function requireSafeSetup(setup: Setup, address: string): void {
  const { version, database, logsStatements, isClockStopped, nonInnoDbTable: table } = setup;
  const reject = (problem: string): never => {
    throw new TypeError(`Cannot use the database at ${address}: ${problem}`);
  };
  const other = OTHER_SERVERS.exec(version)?.[0];
  if (other) reject(`it is ${other}, whose transactions and locks differ from MySQL's; use MySQL 8 or later`);
  if (isTooOld(version)) reject(`it is MySQL ${version}; upgrade to ${MIN_VERSION.join(".")} or later`);
  if (database === null) reject("no database is selected; name one in the URL or in the pool's options");
  if (logsStatements) {
    reject("binlog_format is STATEMENT, which cannot log writes at READ COMMITTED; set it to ROW");
  }
  if (isClockStopped) reject("the session variable timestamp is set, which stops the outbox's clock; do not set it");
  if (table !== null) {
    reject(
      `the table ${table} is not InnoDB, so a rollback would not undo it; run: alter table ${table} engine = InnoDB`,
    );
  }
}

function isTooOld(version: string): boolean {
  const parts = version.split(".").map((part) => Number.parseInt(part));
  const firstDifference = MIN_VERSION.map((minimum, index) => parts[index]! - minimum).find(Boolean) ?? 0;
  return firstDifference < 0;
}
