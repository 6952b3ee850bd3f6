/** Compares database URLs and storages' addresses, which spell the same database in different ways. */
import { existsSync, realpathSync } from "node:fs";
import { isAbsolute, resolve } from "node:path";

/** Where a database is. A part is undefined if the text leaves it to a default, or to a variable such as PGPORT. */
export interface Place {
  readonly kind: "postgres" | "mysql" | "libsql" | "file" | "memory";
  readonly host?: string | undefined;
  readonly port?: string | undefined;
  /** The database's name, or the file's full path. */
  readonly name?: string | undefined;
}

const SERVER_URL =
  /^(?:(postgres)(?:ql)?|(mysql)2?|libsql|https?|wss?):\/\/(?:[^/?#]*@)?([^/?#]*)([^?#]*)(?:\?([^#]*))?/i;

/** Undefined if the text does not say, as with a storage's `address` option, which may be any label. */
export function placeOf(address: string): Place | undefined {
  if (/^(file:)?:memory:/i.test(address)) return { kind: "memory" };
  const path = isAbsolute(address) ? address : pathOf(address);
  if (path !== undefined) return { kind: "file", name: existsSync(path) ? realpathSync(path) : path };

  const [isUrl, postgres, mysql, server, pathname, query] = SERVER_URL.exec(address) ?? [];
  if (isUrl === undefined) return undefined;
  const kind = postgres ? "postgres" : mysql ? "mysql" : "libsql";
  if (/(^|&)(host|hostaddr|port|dbname|database|socket\w*)=/i.test(query ?? "")) return { kind };
  // Matches neither a socket nor a list of hosts.
  const [, host, port] = /^([\w.-]+|\[[\da-f:]+\])(?::(\d+))?$/.exec(server!.toLowerCase()) ?? [];
  const isLoopback = host === "127.0.0.1" || host === "[::1]";
  return {
    kind,
    host: isLoopback ? "localhost" : host,
    port,
    name: decoded(pathname!.split("/").at(-1)!) || undefined,
  };
}

/** Whether two places are certainly not the same. */
export function differ(one: Place, other: Place): boolean {
  return (["kind", "host", "port", "name"] as const)
    .some((part) => one[part] !== undefined && other[part] !== undefined && one[part] !== other[part]);
}

/** The path of a `file:` URL; undefined for any other database. */
export function pathOf(url: string): string | undefined {
  const [, encoded] = /^file:(?:\/\/(?:localhost)?(?=\/))?([^?#]*)/i.exec(url) ?? [];
  const path = encoded === undefined || encoded.startsWith(":memory:") ? undefined : decoded(encoded);
  return path === undefined ? undefined : resolve(path);
}

function decoded(text: string): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined; // the driver reports the invalid URL
  }
}
