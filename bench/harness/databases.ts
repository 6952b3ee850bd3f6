/** The three databases behind one interface, for benchmarks that load their rows with SQL. */
import type { Storage } from "../../mod.ts";
import { temporaryFile } from "../../tests/support/databases.ts";
import { startMysql } from "../../tests/support/mysql_server.ts";
import { startPostgres } from "../../tests/support/postgres_server.ts";

const NAMES = ["postgres", "sqlite", "mysql"] as const;

export type DatabaseName = typeof NAMES[number];

/** A storage, and a way to run SQL beside it. */
export interface Database extends AsyncDisposable {
  readonly name: DatabaseName;
  readonly url: string;
  readonly storage: Storage;
  /** What precedes the name of one of owed's tables. */
  readonly prefix: string;
  /** The statement that updates the planner's statistics. */
  readonly analyze: string;
  run(statement: string): Promise<unknown>;
}

/** The database of this name, or all of them without one. */
export function databasesNamed(wanted: string | undefined): DatabaseName[] {
  const names = NAMES.filter((name) => name === (wanted ?? name));
  if (names.length === 0) throw new RangeError(`The database must be one of ${NAMES.join(", ")}, got "${wanted}"`);
  return names;
}

/** Starts a private database. The servers do not sync their commits. */
export async function startDatabase(name: DatabaseName): Promise<AsyncDisposable & { readonly url: string }> {
  if (name === "sqlite") return temporaryFile();
  if (name === "postgres") return await startPostgres(18);
  return await startMysql({ options: ["--innodb-buffer-pool-size=1G", "--cte-max-recursion-depth=10000000"] });
}

/** Imports only the driver that the URL needs, because memory is measured too. */
export async function connect(url: string): Promise<Database> {
  if (url.startsWith("postgres:")) {
    const sql = (await import("postgres")).default(url, { onnotice: () => {} });
    return {
      name: "postgres",
      url,
      storage: (await import("../../src/storage/postgres/mod.ts")).postgresStorage(sql),
      prefix: "owed.",
      analyze: "vacuum analyze",
      run: (statement) => sql.unsafe(statement),
      [Symbol.asyncDispose]: () => sql.end(),
    };
  }
  if (url.startsWith("mysql:")) {
    const pool = (await import("mysql2/promise")).createPool(url);
    return {
      name: "mysql",
      url,
      storage: (await import("../../src/storage/mysql/mod.ts")).mysqlStorage(pool),
      prefix: "owed_",
      analyze: "analyze table owed_events, owed_deliveries",
      run: (statement) => pool.query(statement),
      [Symbol.asyncDispose]: () => pool.end(),
    };
  }
  const client = (await import("@libsql/client")).createClient({ url, timeout: 5000 });
  const { libsqlStorage, queuedClient } = await import("../../src/storage/sqlite/mod.ts");
  return {
    name: "sqlite",
    url,
    storage: libsqlStorage(queuedClient(client)),
    prefix: "owed_",
    analyze: "pragma optimize",
    run: (statement) => client.execute(statement),
    [Symbol.asyncDispose]: () => Promise.resolve(client.close()),
  };
}
