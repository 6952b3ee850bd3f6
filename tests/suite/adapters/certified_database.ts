import { readFileSync } from "node:fs";
import { join } from "node:path";
import postgres, { type Sql } from "postgres3";
import type { TlsPostgres } from "../../support/tls_postgres.ts";

/** A new database, with a login that the server refuses unless the client presents its certificate over TLS. */
export interface CertifiedDatabase extends AsyncDisposable {
  /** The login as options of `pg`. */
  readonly config: object;
  /** The login as a URL. */
  readonly url: string;
  /** The test's own connection, as another role. */
  readonly sql: Sql;
}

/** The database lasts as long as the server. */
export async function certifiedDatabase({ url, port, folder }: TlsPostgres): Promise<CertifiedDatabase> {
  const database = `shop_${crypto.randomUUID().slice(0, 8)}`;
  const admin = postgres(url, { max: 1 });
  await admin`create database ${admin(database)}`.finally(() => admin.end());
  const sql = postgres(url, { database, max: 2, onnotice: () => {} });
  const [ca, cert, key] = ["ca.crt", "client.crt", "client.key"].map((name) => join(folder, name));
  const read = (path: string) => readFileSync(path, "utf8");
  const ssl = { ca: read(ca!), cert: read(cert!), key: read(key!) };
  return {
    config: { host: "localhost", port, user: "client", database, ssl },
    url: `postgres://client@localhost:${port}/${database}?sslmode=verify-full` +
      `&sslrootcert=${ca}&sslcert=${cert}&sslkey=${key}`,
    sql,
    [Symbol.asyncDispose]: () => sql.end(),
  };
}
