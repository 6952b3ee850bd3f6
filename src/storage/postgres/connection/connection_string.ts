/**
 * Turns a connection string into options for postgres.js. The driver's own parser sends parameters that it does not
 * know to the server, so it would ignore or fail on many that libpq, Prisma and hosting providers use.
 */
import { ConnectionParameters, ConnectionSettingError, type Environment } from "./parameters.ts";
import { isLoopback, type Security, securityOf } from "./security.ts";

/** Parameters that tune another client or label a provider's URL. None of them affects protection. */
const IGNORED: ReadonlySet<string> = new Set([
  ...["connection_limit", "pool_timeout", "socket_timeout", "statement_cache_size"],
  ...["max_connection_lifetime", "max_idle_connection_lifetime", "supa", "workaround", "uselibpqcompat"],
  ...["keepalives_interval", "keepalives_count", "tcp_user_timeout", "load_balance_hosts", "client_encoding"],
  ...["fallback_application_name", "sslcompression", "sslsni", "krbsrvname", "gsslib", "gssdelegation"],
  "ssl_renegotiation_limit",
]);
const SESSION_KINDS = ["any", "read-write", "read-only", "primary", "standby", "prefer-standby"] as const;
const URL_PARTS = /^postgres(?:ql)?:\/\/(?:([^:/?#]*)(?::([^/?#]*))?@)?([^/?#]*)(?:\/([^?#]*))?(?:\?([^#]*))?(#.*)?$/i;

/** A parsed connection string. */
export interface ConnectionConfig {
  /** Options for postgres.js. */
  readonly options: Security & {
    readonly host: string[];
    readonly port: number[];
    readonly path?: string;
    readonly user: string | undefined;
    readonly pass: string | undefined;
    readonly database: string | undefined;
    readonly connect_timeout: number;
    readonly keep_alive?: number;
    readonly target_session_attrs?: string;
    readonly prepare?: false;
  };
  /** The remaining parameters: postgres.js reads its own and sends the others to the server as settings. */
  readonly extra: Record<string, string>;
  /** Says which variables were ignored, and why. */
  readonly warnings: readonly string[];
}

/** Whether the text is a Postgres URL or has libpq's `keyword=value` form. */
export function isConnectionString(text: string): boolean {
  return /^(postgres(ql)?:|[a-z_]+\s*=)/i.test(text);
}

/**
 * Parses a connection string as libpq, Prisma and hosting providers write it, and reads the certificates it names.
 *
 * @param source What error messages call the string.
 * @throws {ConnectionSettingError} naming the parameter or variable to change
 */
export function parseConnectionString(text: string, env: Environment, source: string): ConnectionConfig {
  const given = /^postgres(ql)?:/i.test(text) ? parseUrl(text, source) : parseKeywords(text, source);
  const parameters = new ConnectionParameters(given, env, source);
  for (const name of ["service", "hostaddr"]) {
    const advice = `put the host and database in ${source} instead`;
    // If nothing else names the database, the defaults would connect to the wrong one.
    if (!parameters.get("host") && !parameters.get("dbname")) parameters.forbid(name, advice);
    else if (parameters.get(name)) parameters.skip(name, `it is not supported; ${advice}`);
  }
  parameters.forbid("passfile", "remove it and set PGPASSWORD");
  parameters.oneOf("replication", ["false", "off", "no", "0"]);
  const servers = serversOf(parameters);
  const security = securityOf(parameters, servers.host);
  const kind = parameters.oneOf("target_session_attrs", SESSION_KINDS);
  const idle = seconds(parameters, "keepalives_idle") || undefined;
  const keepAlive = parameters.get("keepalives") === "0" ? 0 : idle;
  const poolMode = parameters.get("pool_mode");
  const isPooled = parameters.oneOf("pgbouncer", ["true", "false"]) === "true" || poolMode === "transaction";
  const options: ConnectionConfig["options"] = {
    ...servers,
    ...security,
    // libpq's default. Heroku requires TLS without saying so in its URLs.
    ssl: security.ssl ?? (isLoopback(servers.host) ? false : "prefer"),
    user: parameters.get("user"),
    pass: parameters.get("password"),
    database: parameters.get("dbname"),
    connect_timeout: seconds(parameters, "connect_timeout") ?? 10,
    ...keepAlive !== undefined && { keep_alive: keepAlive },
    ...kind && kind !== "any" && { target_session_attrs: kind },
    ...isPooled && { prepare: false },
  };
  return { options, extra: extraOf(parameters), warnings: parameters.warnings };
}

/** The parameters that nothing has read so far. Call it last. */
function extraOf(parameters: ConnectionParameters): Record<string, string> {
  // Prisma's schema holds the application's tables, which receivers query. It does not move the outbox.
  const schema = parameters.get("schema") ?? "public";
  const extra = parameters.unread().filter(([name]) => !IGNORED.has(name));
  // The server would reject a misspelt TLS parameter only after an unprotected login.
  const [misspelt] = extra.find(([name]) => /^[^.]*(ssl|tls|channel.?binding|require.?auth)/i.test(name)) ?? [];
  if (misspelt) throw parameters.error(misspelt, "unknown parameter; use libpq's name, such as sslmode or sslrootcert");
  return {
    ...schema !== "public" && { search_path: `"${schema.replaceAll('"', '""')}"` },
    ...Object.fromEntries(extra),
  };
}

function serversOf(parameters: ConnectionParameters): { host: string[]; port: number[]; path?: string } {
  const servers = (parameters.get("host") ?? "").split(",").map(splitHost);
  const ports = (parameters.get("port") ?? "").split(",");
  if (ports.length > 1 && ports.length !== servers.length) {
    throw parameters.error("port", "give one port, or one per host");
  }
  const host = servers.map(([name]) => name || "localhost");
  const port = servers.map(([, own], index) => Number(own || (ports[index] ?? ports[0]) || 5432));
  if (!port.every((each) => Number.isInteger(each) && each > 0 && each < 65_536)) {
    throw parameters.error("port", "expected a number from 1 to 65535");
  }
  if (!host.some((name) => name.startsWith("/"))) return { host, port };
  if (host.length > 1) throw parameters.error("host", "a socket directory must be the only host");
  return { host, port, path: `${host[0]}/.s.PGSQL.${port[0]}` };
}

/** Socket directories and IPv6 addresses without brackets keep their colons. */
function splitHost(text: string): [host: string, port: string] {
  const [, host = text, port = ""] = /^\[(.*)\](?::(.*))?$/.exec(text) ?? /^([^:/]*):([^:]*)$/.exec(text) ?? [];
  return [host, port];
}

function seconds(parameters: ConnectionParameters, name: string): number | undefined {
  const value = parameters.get(name);
  if (value === undefined) return undefined;
  if (!/^-?\d{1,9}(\.\d+)?s?$/.test(value.trim())) return parameters.skip(name, "expected a number of seconds");
  // Zero or less means no limit. Timers overflow after 24 days.
  return Math.min(Math.max(0, parseFloat(value)), 1_000_000);
}

/** `URL` cannot do this: it rejects several hosts with ports, and a user without a host. */
function parseUrl(text: string, source: string): Map<string, string> {
  const invalid = new ConnectionSettingError(
    `Cannot use ${source}: it is no valid URL; write special characters of its password in percent encoding`,
  );
  const [match, user, password = "", hosts = "", dbname = "", query = "", fragment = ""] = URL_PARTS.exec(text) ?? [];
  const search = new URLSearchParams(query);
  // An unencoded "/", "?" or "#" ends the password early, and its remainder would appear in messages.
  const isCut = user === undefined && [dbname, ...search.keys(), fragment].some((part) => part.includes("@")) ||
    dbname === "" && fragment.includes("@");
  const isHostList = hosts.split(",").every((host) => /^(\[[^\]]+\]|[^:\s]*)(:\d*)?$/.test(host));
  if (match === undefined || isCut || !isHostList) throw invalid;
  const servers = hosts.split(",").map(splitHost);
  const host = servers.map(([host]) => host).join();
  const port = servers.some(([, port]) => port) ? servers.map(([, port]) => port).join() : "";
  try {
    const parts = Object.entries({ user: user ?? "", password, host, port, dbname });
    return new Map([...parts.map(([name, value]) => [name, decodeURIComponent(value)] as const), ...search]);
  } catch {
    throw invalid;
  }
}

function parseKeywords(text: string, source: string): Map<string, string> {
  const pairs = [...text.matchAll(/([a-z_]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|(?!')((?:[^\s\\]|\\.)*))(?:\s+|$)/gy)];
  if (pairs.map(([pair]) => pair).join("") !== text || pairs.some(([pair]) => /^(host|server)=\S*;/.test(pair))) {
    throw new ConnectionSettingError(
      `Cannot use ${source}: expected a URL, or pairs such as host=db dbname=shop password='two words'`,
    );
  }
  return new Map(pairs.map(([, name, quoted, bare]) => [name!, (quoted ?? bare!).replace(/\\(.)/g, "$1")]));
}
