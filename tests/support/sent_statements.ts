/**
 * Captures the SQL and values that storage calls hand to a driver. Tests explain exactly that, so they need not know a
 * statement's name or the order of its parameters.
 */
import assert from "node:assert/strict";
import type { Client, InArgs, InStatement, TransactionMode } from "@libsql/client";
import postgres3, { type TransactionSql } from "postgres3";
import postgres from "postgres";
import { type Backend, backendOf } from "../../src/storage/contract/backend.ts";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import { queueOf } from "../../src/storage/sqlite/connection/queued_client.ts";
import { libsqlStorage } from "../../src/storage/sqlite/mod.ts";

export type StorageCall = (storage: Backend) => Promise<unknown>;

export interface Sent<Values> {
  readonly text: string;
  readonly values: Values;
}

export interface SentToPostgres extends Sent<(string | number | null)[]> {
  /** The statements with which the call had changed session settings by then, such as those of the planner. */
  readonly settings: readonly string[];
}

/** Options for postgres.js that record each statement in `sent`. */
function recordingIn(sent: SentToPostgres[]) {
  const settings: string[] = [];
  const debug = (_: number, text: string, values: SentToPostgres["values"]) => {
    sent.push({ text, values: [...values], settings: [...settings] });
    if (values.length === 0 && text.includes("set_config(")) settings.push(text);
  };
  return { max: 1, onnotice: () => {}, debug };
}

function naming(schema: string, sent: readonly SentToPostgres[]): SentToPostgres[] {
  const named = sent.filter(({ text }) => text.includes(`"${schema}".`));
  assert.ok(named.length > 0, "the call sent no statement that names a table");
  return named;
}

function only(sent: readonly SentToPostgres[]): SentToPostgres {
  assert.equal(sent.length, 1, sent.map(({ text }) => text).join("\n\n"));
  return sent[0]!;
}

/** Runs the call on a client of its own, and returns all that the driver sent, including BEGIN and COMMIT. */
export async function postgresTraffic(url: string, schema: string, call: StorageCall): Promise<SentToPostgres[]> {
  const sent: SentToPostgres[] = [];
  const sql = postgres(url, recordingIn(sent));
  try {
    await call(backendOf(postgresStorage(sql, { schema })));
  } finally {
    await sql.end({ timeout: 1 });
  }
  return sent;
}

/** Runs the call, and returns the statements that name the schema's tables. There must be one at least. */
export async function allSentToPostgres(url: string, schema: string, call: StorageCall): Promise<SentToPostgres[]> {
  return naming(schema, await postgresTraffic(url, schema, call));
}

/** The statement of a call that sends only one. */
export async function sentToPostgres(url: string, schema: string, call: StorageCall): Promise<SentToPostgres> {
  return only(await allSentToPostgres(url, schema, call));
}

/**
 * Like `allSentToPostgres`, but rolls the call back, so that EXPLAIN ANALYZE finds the rows that the call found. The
 * storage's transactions become savepoints.
 */
export async function dryRunAll(url: string, schema: string, call: StorageCall): Promise<SentToPostgres[]> {
  const sent: SentToPostgres[] = [];
  const sql = postgres3(url, recordingIn(sent));
  try {
    await sql.begin(async (tx) => {
      const begin = (_mode: string, work: (inner: TransactionSql) => unknown) => tx.savepoint(work);
      const client = Object.assign(() => {}, sql, { unsafe: tx.unsafe, begin });
      await call(backendOf(postgresStorage(client, { schema })));
      await tx.unsafe("rollback and chain");
    });
  } finally {
    await sql.end({ timeout: 1 });
  }
  return naming(schema, sent);
}

/** `dryRunAll` for a call that sends only one statement. */
export async function dryRun(url: string, schema: string, call: StorageCall): Promise<SentToPostgres> {
  return only(await dryRunAll(url, schema, call));
}

/** Runs the call, and returns its statements, apart from scripts. */
export async function libsqlTraffic(client: Client, call: StorageCall): Promise<Sent<InArgs>[]> {
  const sent: Sent<InArgs>[] = [];
  const record = (statement: InStatement) => {
    if (typeof statement === "object") sent.push({ text: statement.sql, values: statement.args ?? [] });
    return statement;
  };
  // An earlier storage may have queued the client.
  const driver = queueOf(client).unqueued as Client;
  const storage = backendOf(libsqlStorage({
    protocol: driver.protocol,
    closed: false,
    batch: driver.batch,
    executeMultiple: driver.executeMultiple,
    reconnect: driver.reconnect,
    close: driver.close,
    execute: (statement: InStatement) => driver.execute(record(statement)),
    async transaction(mode?: TransactionMode) {
      const tx = await driver.transaction(mode);
      const { execute, batch } = tx;
      tx.execute = (statement) => execute.call(tx, record(statement));
      tx.batch = (statements) => batch.call(tx, statements.map(record));
      return tx;
    },
  }));
  await storage.pendingMigrations();
  sent.length = 0;
  try {
    await call(backendOf(storage));
  } finally {
    await storage.close();
  }
  return sent;
}

/** Runs the call, and returns the statements that name the library's tables. There must be one at least. */
export async function sentToLibsql(client: Client, call: StorageCall): Promise<Sent<InArgs>[]> {
  const named = (await libsqlTraffic(client, call)).filter(({ text }) => text.includes('"owed_'));
  assert.ok(named.length > 0, `${call} sent no statement that names a table`);
  // The storage may repeat a write.
  return [...new Map(named.map((sent) => [sent.text, sent])).values()];
}

/**
 * The steps of a statement's plan on libSQL. SQLite names a table by its alias; this puts the table's name back, so that
 * a step reads one of the library's tables exactly if it matches `^(SCAN|SEARCH) owed_`.
 */
export async function libsqlPlan(client: Client, { text, values }: Sent<InArgs>): Promise<string[]> {
  const aliased = text.matchAll(/"(owed_\w+)"\s+(?:as\s+)?(\w+)/g);
  const tables = new Map(Array.from(aliased, ([, table, alias]) => [alias!, table!]));
  const { rows } = await client.execute({ sql: `explain query plan ${text}`, args: values });
  return rows.map(({ detail }) => {
    const step = String(detail);
    if (step.includes("VIRTUAL TABLE")) return step;
    const named = step.replace(/(?<=^(?:SCAN|SEARCH) )\w+/, (name) => tables.get(name) ?? name);
    assert.doesNotMatch(
      named,
      /^(SCAN|SEARCH) (?!owed_).*(INDEX owed_|INTEGER PRIMARY KEY)/,
      `unknown alias in ${text}`,
    );
    return named;
  });
}

/** Runs the call, and returns the plan of each statement that it sends. */
export async function libsqlPlansOf(client: Client, call: StorageCall): Promise<string[][]> {
  const plans: string[][] = [];
  for (const sent of await sentToLibsql(client, call)) plans.push(await libsqlPlan(client, sent));
  return plans;
}
