import { ConnectionSettingError } from "../storage/postgres/connection/parameters.ts";
import { MysqlParameters } from "./mysql_parameters.ts";
import { mysqlSecurity } from "./mysql_security.ts";

/** Options of mysql2 that are passed on, so that receivers get the values that the application's own pool returns. */
const DRIVER_OPTIONS: ReadonlySet<string> = new Set([
  ...["charset", "timezone", "dateStrings", "supportBigNumbers", "bigNumberStrings", "decimalNumbers", "jsonStrings"],
  ...["namedPlaceholders", "multipleStatements", "compress", "connectTimeout", "enableKeepAlive", "disableEval"],
  ...["keepAliveInitialDelay", "maxAllowedPacket", "maxPreparedStatements", "enableCleartextPlugin"],
  "allowPublicKeyRetrieval",
]);
/** Parameters that tune another client or its pool. None of them affects protection. */
const IGNORED: ReadonlySet<string> = new Set([
  ...["connection_limit", "pool_timeout", "socket_timeout", "statement_cache_size", "schema"],
  ...["max_connection_lifetime", "max_idle_connection_lifetime", "reconnect", "parseTime"],
  ...["connectionLimit", "maxIdle", "idleTimeout", "queueLimit", "waitForConnections"],
]);

/** A parsed `mysql://` URL. */
export interface MysqlUrl {
  /** Options for mysql2. */
  readonly options: Readonly<Record<string, unknown>>;
  /** Whether a server without TLS may be used without it. mysql2 has no such mode. */
  readonly isTlsOptional: boolean;
  /** The server and the database, without secrets. */
  readonly address: string;
}

/**
 * Parses `DATABASE_URL` as MySQL's clients, mysql2, Prisma and hosting providers write it, and reads the certificates
 * it names. mysql2's own parser ignores `ssl-mode` and would connect without TLS.
 *
 * @throws {ConnectionSettingError} naming the parameter to change
 */
export function parseMysqlUrl(text: string): MysqlUrl {
  const { query, ...parts } = partsOf(text);
  const parameters = new MysqlParameters(query.filter(([name]) => !DRIVER_OPTIONS.has(name) && !IGNORED.has(name)));
  const user = parameters.get("user") ?? parts.user;
  const password = parameters.get("password") ?? parts.password;
  const socketPath = parameters.get("socket")?.replace(/^\((.*)\)$/, "$1") ??
    (parts.host.startsWith("/") ? parts.host : undefined);
  const host = parts.host.startsWith("/") ? "localhost" : parts.host;
  const { ssl, isOptional } = mysqlSecurity(parameters, host, socketPath !== undefined);
  const options = {
    ...connectTimeout(parameters),
    ...Object.fromEntries(query.filter(([name]) => DRIVER_OPTIONS.has(name)).map(driverOption)),
    ...{ host, port: parts.port, user, password, database: parts.database },
    ...socketPath && { socketPath },
    ...ssl && { ssl },
  };
  const [unknown] = parameters.unread()[0] ?? [];
  if (unknown !== undefined) {
    // The name may be the part of a password that follows an unencoded "&".
    if (parameters.isGiven("password") || parameters.isGiven("sslpassword")) {
      throw new ConnectionSettingError(
        'Cannot use DATABASE_URL: it has an unknown parameter; correct or remove it, or write the password\'s "&" as %26',
      );
    }
    const advice = /ssl|tls|cert/.test(unknown) ? "use ssl-mode, ssl-ca, ssl-cert or ssl-key" : "correct or remove it";
    throw parameters.error(unknown, `unknown parameter; ${advice}`);
  }
  const server = socketPath
    ? encodeURIComponent(socketPath)
    : `${host.includes(":") ? `[${host}]` : host}:${parts.port}`;
  const address = `mysql://${user && `${encodeURIComponent(user)}@`}${server}/${parts.database}`;
  return { options, isTlsOptional: isOptional, address };
}

interface UrlParts {
  readonly user: string;
  readonly password: string;
  readonly host: string;
  readonly port: number;
  readonly database: string;
  readonly query: [name: string, value: string][];
}

function partsOf(text: string): UrlParts {
  let parts: UrlParts | undefined;
  try {
    // URL rejects a user without a host, which is how sockets are often written.
    const url = new URL(text.replace(/^([^/]*\/\/[^/?#]*@)\//, "$1localhost/"));
    // An unencoded "/", "?" or "#" ends the password early, and its remainder would appear in messages.
    if (/^\w+:\/\//.test(text) && !`${url.pathname}${url.search}${url.hash}`.includes("@")) {
      parts = {
        user: decodeURIComponent(url.username),
        password: decodeURIComponent(url.password),
        host: decodeURIComponent(url.hostname.replace(/^\[(.*)\]$/, "$1")) || "localhost",
        port: Number(url.port) || 3306,
        database: decodeURIComponent(url.pathname.slice(1)),
        query: [...url.searchParams].filter(([, value]) => value !== ""),
      };
    }
  } catch { /* reported below: the error may quote the password */ }
  if (parts && hasMisplacedParameter(text)) {
    throw new ConnectionSettingError(
      'Cannot use DATABASE_URL: write its parameters as "?name=value&name=value", and special characters of their ' +
        "values in percent encoding",
    );
  }
  if (parts?.database) return parts;
  throw new ConnectionSettingError(
    "Cannot use DATABASE_URL: expected mysql://user:password@host:3306/database; " +
      (parts ? "add the database's name" : "write special characters of its password in percent encoding"),
  );
}

/** A wrong separator would drop a request for TLS, or make a password part of the database's name. */
function hasMisplacedParameter(text: string): boolean {
  const [path = "", ...query] = text.slice(text.lastIndexOf("@") + 1).split("?");
  return text.includes("#") || path.includes("=") || query.length > 1 ||
    query.join().split("&").some((pair) => /^[^=]+$|;[\w-]+=/.test(pair));
}

/** Values are JSON where possible, as in mysql2. */
function driverOption([name, value]: [string, string]): [string, unknown] {
  try {
    return [name, JSON.parse(value)];
  } catch {
    return [name, value];
  }
}

function connectTimeout(parameters: MysqlParameters): { connectTimeout?: number } {
  const seconds = parameters.get("connecttimeout");
  if (seconds === undefined) return {};
  if (!/^\d{1,6}$/.test(seconds)) throw parameters.error("connecttimeout", "expected a number of seconds");
  return { connectTimeout: Number(seconds) * 1000 };
}
