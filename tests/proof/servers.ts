import { env } from "node:process";
import { bunPath, installTools } from "../../tools/install.ts";
import { startMysql } from "../support/mysql_server.ts";
import { availablePostgresVersion } from "../support/postgres_binaries.ts";
import { startPostgres } from "../support/postgres_server.ts";

/** The environment that gives child processes their databases and runtimes. */
export interface Servers extends AsyncDisposable {
  readonly env: Readonly<Record<string, string>>;
}

const RUNTIMES = { OWED_TEST_DENO: Deno.execPath(), OWED_TEST_BUN: bunPath };

/** Both runtimes and a private server, unless `OWED_TEST_POSTGRES_URL` or `OWED_TEST_MYSQL_URL` names one. */
export function serversForProof(onMysql: boolean): Promise<Servers> {
  installTools();
  return onMysql ? mysqlServer() : postgresServer();
}

async function mysqlServer(): Promise<Servers> {
  const given = env.OWED_TEST_MYSQL_URL;
  const server = given ? undefined : await startMysql();
  return {
    env: { ...RUNTIMES, OWED_TEST_MYSQL_URL: given || server!.url },
    [Symbol.asyncDispose]: async () => await server?.[Symbol.asyncDispose](),
  };
}

async function postgresServer(): Promise<Servers> {
  const given = env.OWED_TEST_POSTGRES_URL;
  const server = given ? undefined : await startPostgres(availablePostgresVersion(18));
  // The version only appears in test titles.
  const servers = [{ version: 18, url: given ?? server!.url }];
  return {
    env: { ...RUNTIMES, OWED_TEST_POSTGRES_SERVERS: JSON.stringify(servers) },
    [Symbol.asyncDispose]: async () => await server?.[Symbol.asyncDispose](),
  };
}
