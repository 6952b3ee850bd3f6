import { createClient } from "@libsql/client";
import postgres from "postgres";
import { libsqlStorage, queuedClient } from "../../../src/storage/sqlite/mod.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { applicationStorage } from "../../support/application_storage.ts";
import { type Phase, postgresWire } from "../../support/postgres_wire.ts";
import type { BackendName } from "../backends.ts";
import type { Gate } from "./gate.ts";
import { gatedLibsql } from "./gated_libsql.ts";
import { gatedMysql } from "./gated_mysql.ts";
import { knownStatements } from "./statements.ts";
import { Workload, type WorkloadOptions } from "./workload.ts";

const { nameOf: nameOnPostgres } = knownStatements("Postgres");
const { nameOf: nameOnLibsql } = knownStatements("libSQL");

const OPENERS = { Postgres: onPostgres, libSQL: onLibsql, MySQL: gatedMysql };

/** Opens a workload on a migrated database, routing every statement through the gate. */
export async function gatedWorkload(
  kind: BackendName,
  url: string,
  gate: Gate,
): Promise<AsyncDisposable & { readonly workload: Workload }> {
  await using stack = new AsyncDisposableStack();
  const direct = await applicationStorage(url);
  stack.defer(() => direct.close());
  const { storage, begin } = await OPENERS[kind](url, gate, stack);
  const workload = new Workload({ storage, direct, begin });
  stack.defer(() => storage.close());
  stack.defer(() => workload.outbox.close());
  const owned = stack.move();
  return { workload, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

type Gated = Pick<WorkloadOptions, "storage" | "begin">;

async function onPostgres(url: string, gate: Gate, stack: AsyncDisposableStack): Promise<Gated> {
  const wire = stack.use(await postgresWire(url, (sql, phase) => gate.pass(nameOnPostgres(sql), phase)));
  const sql = postgres(wire.url, { max: 1, fetch_types: false, onnotice: () => {} });
  stack.defer(() => sql.end({ timeout: 1 }));
  const storage = await applicationStorage(wire.url);
  return {
    storage,
    begin: async (work) => await sql.begin((client) => work(client)) as Awaited<ReturnType<typeof work>>,
  };
}

function onLibsql(url: string, gate: Gate, stack: AsyncDisposableStack): Gated {
  const heard = (sql: string, phase: Phase) => gate.pass(nameOnLibsql(sql), phase);
  const client = gatedLibsql(createClient({ url }), heard);
  stack.defer(() => client.close());
  return {
    storage: libsqlStorage(queuedClient(client)) as Backend,
    begin: async (work) => {
      const tx = await client.transaction("write");
      try {
        const result = await work(tx);
        await tx.commit();
        return result;
      } finally {
        tx.close();
      }
    },
  };
}
