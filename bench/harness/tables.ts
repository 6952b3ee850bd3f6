import postgres from "postgres";
import { check } from "./benchmark.ts";

/** A separate connection for creating tables and verifying results. */
export interface Tables extends AsyncDisposable {
  run(sql: string): Promise<void>;
  /** The first row, as numbers. */
  numbers(sql: string): Promise<number[]>;
}

/** Connects to a Postgres or libSQL database. */
export function openTables(url: string): Tables {
  if (url.startsWith("postgres:")) {
    const sql = postgres(url, { max: 1, onnotice: () => {} });
    return {
      run: async (text) => void await sql.unsafe(text),
      numbers: async (text) => ((await sql.unsafe(text).values())[0] as unknown[]).map(Number),
      [Symbol.asyncDispose]: () => sql.end(),
    };
  }
  // Imported lazily, because memory use is measured too.
  const opening = import("@libsql/client").then(({ createClient }) => createClient({ url }));
  return {
    run: async (text) => void await (await opening).executeMultiple(text),
    numbers: async (text) => Object.values((await (await opening).execute(text)).rows[0]!).map(Number),
    [Symbol.asyncDispose]: async () => (await opening).close(),
  };
}

/** Creates the application tables that producers and receivers write to. */
export async function createUserTables(url: string): Promise<void> {
  await using tables = openTables(url);
  await tables.run("create table biz (id bigint, note text); create table effect (job bigint, note text)");
  await tables.run("create table handled (job bigint primary key)");
}

/** Verifies that each job wrote its row exactly once. */
export async function checkEffects(url: string, n: number): Promise<void> {
  await using tables = openTables(url);
  const [all, jobs] = await tables.numbers("select count(*), count(distinct job) from effect");
  check(all === n && jobs === n, `${all} rows written for ${jobs} of ${n} jobs`);
}
