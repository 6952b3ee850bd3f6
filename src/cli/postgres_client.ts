import { completesWithin } from "../util/timeout.ts";
import { codeOf } from "../storage/postgres/drivers/errors.ts";
import type { PostgresJsClient } from "../storage/postgres/drivers/postgresjs.ts";
import { readVariable } from "../util/environment.ts";
import { type ConnectionConfig, parseConnectionString } from "../storage/postgres/connection/connection_string.ts";
import { securedFactories } from "../storage/postgres/connection/secure_source.ts";
import type { PostgresClient, PostgresClientOptions } from "../storage/postgres/mod.ts";
import { UsageError } from "./exit_codes.ts";
import { printNotice } from "./output.ts";

const PROBE_TIMEOUT_MS = 5000;

/** How the command connects to Postgres. */
export interface PostgresTarget {
  readonly connect: (options: PostgresClientOptions) => PostgresClient<unknown>;
  /** The servers and the database, without secrets. */
  readonly address: string;
  /** Whether the connection string announces a pooler in transaction mode. */
  readonly isPooled: boolean;
}

/** Makes the client factory for `DATABASE_URL`. Connects only if `probesTls` is set and TLS is optional. */
export async function postgresTarget(text: string, probesTls: boolean): Promise<PostgresTarget> {
  const { options: config, extra, warnings } = parseConnectionString(text, readVariable, "DATABASE_URL");
  for (const warning of warnings) printNotice(`relay: ${warning}`);
  // Receivers get this driver's transactions, so it stays version 3 unless that cannot honour the string: it has no
  // authentication requirements, and retries forever when all of several hosts are down.
  const restrictsAuth = config.channel_binding === "require" || config.require_auth !== undefined;
  const { default: postgres } = restrictsAuth || config.host.length > 1
    ? await import("postgres4")
    : await import("postgres");
  let { ssl } = config;
  const connect = ({ max, options }: PostgresClientOptions): PostgresClient<unknown> => {
    // The driver's types lack the lists of hosts and ports that it accepts.
    const sql = (postgres as (url: string, options: object) => PostgresClient<unknown>)(
      `postgres:///?${new URLSearchParams(extra)}`,
      {
        ...config,
        ssl,
        max,
        // Receivers may send arrays, for which the driver has to know the types; the relay's own statements send none.
        fetch_types: options === undefined,
        connection: { application_name: "owed relay", ...(options === undefined ? {} : { options }) },
        onnotice: () => {},
      },
    );
    // A package manager's override can replace the alias with version 3, which would ignore both options.
    if (restrictsAuth && !("channel_binding" in sql.options)) {
      throw new UsageError("Cannot enforce channel_binding or require_auth for DATABASE_URL: install postgres.js 4");
    }
    return sql;
  };
  if (
    probesTls && ssl === "prefer" && await refusesTls(connect({ max: 1, options: "" }) as PostgresJsClient<unknown>)
  ) {
    printNotice("relay: the server refuses this login over TLS; connecting without TLS, as sslmode=prefer allows");
    ssl = false;
  }
  securedFactories.add(connect);
  return { connect, address: addressOf(config), isPooled: config.prepare === false };
}

/** With a `hostnossl` rule, a server offers TLS and then refuses the login. libpq falls back; the driver does not. */
async function refusesTls(sql: PostgresJsClient<unknown>): Promise<boolean> {
  let isRefused = false;
  const login = Promise.resolve(sql.unsafe("select 1")).then(() => {}, (error) => {
    // The command's own connection reports any other error.
    isRefused = codeOf(error) === "28000" && /pg_hba\.conf.*SSL/.test(error.message);
  });
  await completesWithin(login, PROBE_TIMEOUT_MS);
  await sql.end({ timeout: 0 });
  return isRefused;
}

function addressOf({ user, host, port, database = "" }: ConnectionConfig["options"]): string {
  const servers = host.map((name, index) =>
    `${/^[^/]*:/.test(name) ? `[${name}]` : encodeURIComponent(name)}:${port[index]}`
  );
  return `postgres://${user ? `${encodeURIComponent(user)}@` : ""}${servers.join()}/${database}`;
}
