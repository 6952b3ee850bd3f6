// deno-lint-ignore-file require-await -- the suites expect rejections from these synchronous drivers
import { createRequire } from "node:module";
import { DatabaseSync } from "node:sqlite";
import { sqliteStorage } from "../../../src/storage/sqlite/builtin.ts";
import { openBetterSqlite3 } from "../../support/better_sqlite3.ts";
import { temporaryFile } from "../../support/databases.ts";
import type { OpenDatabase } from "./harness.ts";
import { followVirtualTime } from "../../support/virtual_time.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** `bun:sqlite` is typed as `DatabaseSync`, because Bun's declarations conflict with Deno's. */
export interface BuiltinDriver {
  readonly name: string;
  connect(path: string, options?: object): DatabaseSync;
}

const node: BuiltinDriver = { name: "node:sqlite", connect: (path, options = {}) => new DatabaseSync(path, options) };
const bun: BuiltinDriver = {
  name: "bun:sqlite",
  connect: (path, options) => new (createRequire(import.meta.url)("bun:sqlite").Database)(path, options),
};

/** Installed from npm on first use, so `tests/core` must not use it. */
export const betterSqlite3: BuiltinDriver = { name: "better-sqlite3", connect: openBetterSqlite3 };

/** The drivers of this runtime. The shared suites run on the first. */
export const builtinDrivers: readonly [BuiltinDriver, ...BuiltinDriver[]] = "Bun" in globalThis ? [bun, node] : [node];

/** `node:sqlite` under every runtime, with a clock that follows virtual time. */
export const virtualTimeDriver: BuiltinDriver = {
  name: "node:sqlite in virtual time",
  connect: (path, options) => followVirtualTime(node.connect(path, options)),
};

/** The storage cases that these drivers skip, besides `oneWriter`. */
export const synchronous = {
  reason: "statements run on the JavaScript thread: none can be left running",
  tests: ["acknowledge: abandon does not wait for a running statement"],
};

const TABLES =
  "select name from sqlite_master where type = 'table' and name like 'owed%' and name not like '%migrations%'";

/** A database in a file. With `queuesWrites`, the test's own writes wait for the outbox's background work. */
export async function openBuiltinSqlite(
  { queuesWrites = false, driver = builtinDrivers[0] } = {},
): Promise<OpenDatabase> {
  const file = temporaryFile();
  const connect = () => {
    const db = driver.connect(file.path);
    db.exec("pragma journal_mode = wal; pragma synchronous = off; pragma foreign_keys = on");
    return db;
  };
  const [storage, second, client] = [sqliteStorage(connect), sqliteStorage(connect), connect()];
  const table = (name: string) => `"owed_${name}"`;
  const execute = async (db: unknown, sql: string) => {
    const statement = (db as DatabaseSync).prepare(sql);
    if (Reflect.get(statement, "reader") !== false) return statement.all().map((row) => ({ ...row }));
    statement.run(); // In `better-sqlite3`, `all` throws if the statement returns no rows.
    return [];
  };
  const write = <R>(work: () => Promise<R>) => queuesWrites ? backendOf(storage).yielding(work) : work();
  return {
    storage: backendOf(storage),
    second: backendOf(second),
    client,
    table,
    execute,
    query: (sql) => sql.startsWith("select") ? execute(client, sql) : write(() => execute(client, sql)),
    begin: async (work) => {
      const db = connect();
      try {
        db.exec("begin immediate");
        const result = await work(db);
        db.exec("commit");
        return result;
      } finally {
        if (db.isTransaction ?? Reflect.get(db, "inTransaction")) db.exec("rollback");
        db.close();
      }
    },
    nextDeliveryId: async (id) => {
      client.exec(`delete from sqlite_sequence where name = 'owed_deliveries';
        insert into sqlite_sequence (name, seq) values ('owed_deliveries', ${id - 1n})`);
    },
    clear: () =>
      write(async () => {
        for (const { name } of await execute(client, TABLES)) client.exec(`delete from ${name}`);
      }),
    [Symbol.asyncDispose]: async () => {
      for (const each of [storage, second, client]) await each.close();
      await file[Symbol.asyncDispose]();
    },
  };
}
