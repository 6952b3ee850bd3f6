import { execFileSync } from "node:child_process";
import { chownSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import postgres from "postgres3";
import { type PostgresServer, startPostgres } from "./postgres_server.ts";

/** A private server that accepts TLS 1.2 and plain TCP. Its certificate names only `localhost`. */
export interface TlsPostgres extends PostgresServer {
  /** Holds `{ca,other,client}.{crt,key}`, and `encrypted.key` with the passphrase `secret`. */
  readonly folder: string;
}

/** Its roles are `postgres` (trusted), `scram` (password `secret`), `client` (certificate) and `plain` (no TLS). */
export async function startTlsPostgres(version: number): Promise<TlsPostgres> {
  await using stack = new AsyncDisposableStack();
  const server = stack.use(await startPostgres(version));
  const sql = postgres(server.url, { max: 1 });
  const folder: string = (await sql`show data_directory`)[0]!.data_directory;
  await sql`create role scram login superuser password 'secret'`;
  await sql`create role client login superuser`;
  await sql`create role plain login superuser`;
  await sql`alter system set ssl = on`;
  await sql`alter system set ssl_ca_file = 'ca.crt'`;
  await sql`alter system set ssl_max_protocol_version = 'TLSv1.2'`;
  await sql.end();
  await server.stop();
  const openssl = (args: string) => execFileSync("openssl", args.split(" "), { cwd: folder, stdio: "pipe" });
  const signed = " -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost";
  for (const [name, more] of Object.entries({ ca: "", other: "", server: signed, client: signed })) {
    openssl(
      `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -out ${name}.crt -subj /CN=${name}${more}`,
    );
  }
  openssl("pkcs8 -topk8 -in client.key -out encrypted.key -passout pass:secret");
  const { uid, gid } = statSync(folder);
  for (const name of ["server.key", "server.crt", "ca.crt"]) chownSync(join(folder, name), uid, gid);
  writeFileSync(
    join(folder, "pg_hba.conf"),
    "hostssl all client all cert\nhost all scram all scram-sha-256\nhost all postgres all trust\n" +
      "hostnossl all plain all trust\n",
  );
  await server.start();
  stack.move();
  return { ...server, folder };
}
