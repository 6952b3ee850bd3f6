/** A libSQL file that follows virtual time. The driver cannot replace a function, so the time is written into the SQL. */
import { type Client, createClient, type InStatement, LibsqlError, type Transaction } from "@libsql/client";
import { libsqlStorage, queuedClient } from "../../../src/storage/sqlite/mod.ts";
import { CLOCK } from "../../../src/storage/sqlite/statements/fragments/time.ts";
import { temporaryFile } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { directSqlIn } from "../ledger.ts";
import { type Database, type Link, PREFIXED_TABLES, undoneBy } from "./database.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

export async function openLibsqlFile(): Promise<Database> {
  const file = temporaryFile();
  const admin = linkTo(file.url);
  await admin.storage.migrate();
  return {
    tables: PREFIXED_TABLES,
    link: () => Promise.resolve(linkTo(file.url)),
    query: directSqlIn(backendOf(admin.storage)).query,
    // A file has one lock for all tables.
    lock: async () => {
      const client = createClient({ url: file.url });
      const tx = await waitFor(() => client.transaction("write").catch(() => null), { what: "the write lock" });
      return undoneBy(() => tx.rollback().finally(() => client.close()));
    },
    ...undoneBy(async () => {
      await admin.storage.close();
      admin.sever();
      await file[Symbol.asyncDispose]();
    }),
  };
}

function linkTo(url: string): Link {
  const client = createClient({ url, timeout: 5000 });
  let transactions: Transaction[] = [];
  const begin = client.transaction.bind(client);
  client.transaction = async (mode?: "write" | "read" | "deferred") => {
    const tx = onVirtualClock(await begin(mode));
    transactions = [...transactions.filter(({ closed }) => !closed), tx];
    return tx;
  };
  const storage = backendOf(libsqlStorage(queuedClient(onVirtualClock(client))));
  const sever = (): void => [...transactions, client].forEach((open) => open.close());
  // SQLite prepares a statement again by itself, so it cannot be made to send this error.
  const sendStaleStatement = () => Promise.reject(new LibsqlError("database schema has changed", "SQLITE_SCHEMA"));
  return { storage, execute: directSqlIn(storage).execute, sendStaleStatement, sever };
}

function onVirtualClock<T extends Client | Transaction>(target: T): T {
  const timed = (statement: InStatement | InStatement[]): unknown => {
    if (typeof statement === "string") return statement.replaceAll(CLOCK, `${Date.now()}000`);
    return Array.isArray(statement) ? statement.map(timed) : { ...statement, sql: timed(statement.sql) };
  };
  for (const method of ["execute", "executeMultiple", "batch"] as const) {
    const send = target[method].bind(target) as (...args: unknown[]) => never;
    Reflect.set(target, method, (statement: InStatement, ...rest: unknown[]) => send(timed(statement), ...rest));
  }
  return target;
}
