import { readVariable } from "../../../util/environment.ts";
import { completesWithin } from "../../../util/timeout.ts";
import type { Factory } from "../drivers/detect.ts";
import { codeOf } from "../drivers/errors.ts";
import type { PostgresJsClient } from "../drivers/postgresjs.ts";
import { type ConnectionConfig, parseConnectionString } from "./connection_string.ts";
import { ConnectionSettingError } from "./parameters.ts";
import { securedFactories } from "./secure_source.ts";

const PROBE_TIMEOUT_MS = 5000;

/** Who supplied a connection string. */
export interface UrlOrigin {
  /** What error messages call the string. */
  readonly name: string;
  /** The sessions' default `application_name`. */
  readonly applicationName: string;
  readonly warn: (warning: string) => void;
}

/** Connects to the database of a connection string with postgres.js, which it imports on demand. */
export class UrlSource<Tx> {
  /** The servers and the database, without secrets. */
  readonly address: string;
  /** Whether the connection string announces a pooler in transaction mode. */
  readonly isPooled: boolean;
  readonly #config: ConnectionConfig;
  readonly #origin: UrlOrigin;
  #loading: Promise<Factory<Tx>> | undefined;

  /** @throws {ConnectionSettingError} naming the parameter or variable to change */
  constructor(text: string, origin: UrlOrigin) {
    this.#config = parseConnectionString(text, readVariable, origin.name);
    this.#origin = origin;
    this.address = addressOf(this.#config.options);
    this.isPooled = this.#config.options.prepare === false;
    for (const warning of this.#config.warnings) origin.warn(warning);
  }

  /** Returns the client factory. Connects only if `probesTls` is set and TLS is optional. */
  load(probesTls = true): Promise<Factory<Tx>> {
    return this.#loading ??= factoryOf(this.#config, this.#origin, probesTls);
  }
}

async function factoryOf<Tx>(
  { options: config, extra }: ConnectionConfig,
  origin: UrlOrigin,
  probesTls: boolean,
): Promise<Factory<Tx>> {
  // Receivers get this driver's transactions, so it stays version 3 unless that cannot honour the string: it has no
  // authentication requirements, and retries forever when all of several hosts are down.
  const restrictsAuth = config.channel_binding === "require" || config.require_auth !== undefined;
  const postgres = await importDriver<Tx>(restrictsAuth || config.host.length > 1, origin);
  let { ssl } = config;
  const connect = ({ max, options }: Parameters<Factory<Tx>>[0]): PostgresJsClient<Tx> => {
    const sql = postgres(`postgres:///?${new URLSearchParams(extra)}`, {
      ...config,
      ssl,
      max,
      // Receivers may send arrays, for which the driver has to know the types; the relay's own statements send none.
      fetch_types: options === undefined,
      connection: { application_name: origin.applicationName, ...(options === undefined ? {} : { options }) },
      onnotice: () => {},
    });
    // A package manager's override can replace the alias with version 3, which would ignore both options.
    if (restrictsAuth && !("channel_binding" in sql.options)) {
      throw new ConnectionSettingError(
        `Cannot enforce channel_binding or require_auth for ${origin.name}: install postgres.js 4`,
      );
    }
    return sql;
  };
  if (probesTls && ssl === "prefer" && await refusesTls(connect({ max: 1, options: "" }))) {
    origin.warn("the server refuses this login over TLS; connecting without TLS, as sslmode=prefer allows");
    ssl = false;
  }
  securedFactories.add(connect);
  return connect;
}

/** The driver's own types lack the lists of hosts and ports that it accepts. */
type Driver<Tx> = (url: string, options: object) => PostgresJsClient<Tx>;

async function importDriver<Tx>(needsVersion4: boolean, origin: UrlOrigin): Promise<Driver<Tx>> {
  // Bundlers include an import with a literal name, and tolerate a missing package inside `try`.
  try {
    return (needsVersion4 ? await import("postgres4") : await import("postgres")).default as unknown as Driver<Tx>;
  } catch (cause) {
    const driver = needsVersion4 ? "postgres4@npm:postgres@4" : "postgres";
    throw new Error(`Cannot connect with ${origin.name}: postgres.js does not load; install ${driver}`, { cause });
  }
}

/** With a `hostnossl` rule, a server offers TLS and then refuses the login. libpq falls back; the driver does not. */
async function refusesTls<Tx>(sql: PostgresJsClient<Tx>): Promise<boolean> {
  let isRefused = false;
  const login = Promise.resolve(sql.unsafe("select 1")).then(() => {}, (error) => {
    // The first real connection reports any other error.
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
