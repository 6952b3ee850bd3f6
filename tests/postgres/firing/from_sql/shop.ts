import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import postgres from "postgres";
import { createOutbox, type CreateOutboxOptions, type Receiver } from "../../../../mod.ts";
import { sqlIntake } from "../../../../src/delivery/sql_intake.ts";
import { postgresStorage } from "../../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../../support/databases.ts";
import { postgresBinaries } from "../../../support/postgres_binaries.ts";

export const server = postgresUrls().at(-1)!;

/** Runs a script in `psql`, stopping at the first error. */
export async function psql(url: string, script: string): Promise<{ stdout: string; stderr: string }> {
  const program = join(postgresBinaries(server.version), "psql");
  const running = promisify(execFile)(program, ["-XqAt", "-v", "ON_ERROR_STOP=1", url]);
  running.child.stdin!.end(script);
  return await running;
}

/** A migrated schema, and an outbox on it that lists the intake. */
export async function openShop(receivers: readonly Receiver[], options: Partial<CreateOutboxOptions> = {}) {
  const stack = new AsyncDisposableStack();
  const { schema, sql, url } = stack.use(await freshSchema(server.url));
  const outboxWith = (receivers: readonly Receiver[], options: Partial<CreateOutboxOptions> = {}) => {
    const storage = postgresStorage((options) => postgres(url, options), { schema });
    return stack.use(createOutbox({ storage, receivers, ...options }));
  };
  const outbox = outboxWith([sqlIntake(), ...receivers], options);
  await outbox.storage.migrate();
  /** Calls the function with these arguments, written in SQL. */
  const fireSql = async (args: string): Promise<string> =>
    (await sql.unsafe(`select ${schema}.fire(${args}) as id`))[0]!.id;
  return { schema, sql, url, outbox, outboxWith, fireSql, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}
