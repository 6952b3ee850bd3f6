/** Captures the SQL that storage calls hand to a driver, so that tests can explain exactly that. */
import assert from "node:assert/strict";
import type { Client, InArgs } from "@libsql/client";
import postgres from "postgres4";
import { postgresStorage } from "../../src/storage/postgres/mod.ts";
import { libsqlStorage } from "../../src/storage/sqlite/mod.ts";
import type { Storage } from "../../src/storage/storage.ts";

export type StorageCall = (storage: Storage) => Promise<unknown>;

export interface Sent<Values> {
  readonly text: string;
  readonly values: Values;
}

export type SentToPostgres = Sent<(string | number | null)[]>;

/** Runs the call on a client of its own, and returns the statements that name the schema's tables. */
export async function allSentToPostgres(url: string, schema: string, call: StorageCall): Promise<SentToPostgres[]> {
  const sent: SentToPostgres[] = [];
  const debug = (_: number, text: string, values: SentToPostgres["values"]) => sent.push({ text, values: [...values] });
  const sql = postgres(url, { max: 1, onnotice: () => {}, debug });
  try {
    await call(postgresStorage(sql, { schema }));
  } finally {
    await sql.end({ timeout: 1 });
  }
  return sent.filter(({ text }) => text.includes(`"${schema}".`));
}

/** The statement of a call that sends only one. */
export async function sentToPostgres(url: string, schema: string, call: StorageCall): Promise<SentToPostgres> {
  const sent = await allSentToPostgres(url, schema, call);
  assert.equal(sent.length, 1, sent.map(({ text }) => text).join("\n\n"));
  return sent[0]!;
}

/** Runs the call, and returns the reads of the library's tables that it sends. There must be one at least. */
export async function sentToLibsql(client: Client, call: StorageCall): Promise<Sent<InArgs>[]> {
  const sent: Sent<InArgs>[] = [];
  const storage = libsqlStorage(client);
  await storage.pendingMigrations();
  const { execute } = client;
  client.execute = (statement) => {
    if (typeof statement === "object") sent.push({ text: statement.sql, values: statement.args ?? [] });
    return Reflect.apply(execute, client, [statement]);
  };
  try {
    await call(storage);
  } finally {
    client.execute = execute;
    await storage.close();
  }
  const reads = sent.filter(({ text }) => text.includes('"owed_'));
  assert.ok(reads.length > 0, `${call} sent no read`);
  return reads;
}
