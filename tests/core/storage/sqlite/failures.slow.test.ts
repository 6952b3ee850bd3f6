import { DatabaseSync } from "node:sqlite";
import { describe } from "node:test";
import { createClient } from "@libsql/client";
import { sqliteStorage } from "../../../../src/storage/sqlite/builtin.ts";
import { Database } from "../../../../src/storage/sqlite/connection/database.ts";
import { RemoteLibsql } from "../../../../src/storage/sqlite/drivers/libsql_remote.ts";
import { SqliteStorage } from "../../../../src/storage/sqlite/storage.ts";
import { failureSuite, networkOutages, type Outage, type Site } from "../../../suite/failures/suite.ts";
import { temporaryFile } from "../../../support/databases.ts";
import { type HranaServer, startHrana } from "../../../support/hrana_server.ts";
import { tcpProxy } from "../../../support/tcp_proxy.ts";
import { waitFor } from "../../../support/wait_for.ts";

interface FileSite extends Site {
  readonly path: string;
  /** The connections of the storages from `open`. */
  readonly connections: DatabaseSync[];
}

interface ServerSite extends Site {
  readonly server: HranaServer;
}

/** While `disk` has a row, recording an outcome needs more pages than `max_page_count` allows. */
const FILL = "when exists (select 1 from disk) begin insert into disk values (zeroblob(5000000)); end;";
const TABLES = `
  create table effects (name text);
  create table disk (data);
  create trigger settled after update of completed_at on owed_deliveries ${FILL}
  create trigger processed after update of completed_at on owed_inbox ${FILL}
  create trigger received after insert on owed_inbox ${FILL}`;

async function startFile(): Promise<FileSite> {
  const file = temporaryFile();
  const direct = sqliteStorage(() => new DatabaseSync(file.path));
  await direct.migrate();
  const admin = new DatabaseSync(file.path);
  admin.exec(TABLES);
  const connections: DatabaseSync[] = [];
  return {
    path: file.path,
    connections,
    direct,
    open: () =>
      sqliteStorage(() => {
        const connection = new DatabaseSync(file.path);
        connection.exec("pragma max_page_count = 1000");
        connections.push(connection);
        return connection;
      }),
    table: (name) => `owed_${name}`,
    query: (text) =>
      waitFor(() => {
        try {
          return admin.prepare(text).all();
        } catch (error) {
          if (!/locked/.test(String(error))) throw error;
        }
      }, { what: "the write lock" }),
    execute: (client, text) => Promise.resolve((client as DatabaseSync).exec(text)),
    async [Symbol.asyncDispose]() {
      admin.close();
      await direct.close();
      await file[Symbol.asyncDispose]();
    },
  };
}

async function startServer(deadlineMs: number | undefined): Promise<ServerSite> {
  const stack = new AsyncDisposableStack();
  const site = stack.use(await startFile());
  const server = stack.use(await startHrana(site.path, 0, 2 * (deadlineMs ?? 30_000)));
  const proxy = stack.use(await tcpProxy(server.url));
  const make = () => createClient({ url: proxy.url });
  const driver = () => new RemoteLibsql(make(), { recreate: make, ...deadlineMs && { deadlineMs } });
  return {
    ...site,
    server,
    // The runtime keeps HTTP connections in a pool of its own.
    proxy: Object.create(proxy, { open: { value: 0 } }),
    open: () =>
      new SqliteStorage(
        "libSQL",
        new Database(driver, { prefix: "owed_", storage: "libSQL", address: "the server" }),
        true,
      ),
    execute: (client, text) => (client as ReturnType<typeof make>).execute(text),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

function answering(status: number, cause: RegExp): Outage<ServerSite> {
  return {
    cause,
    begin: ({ server }) => server.limits.status = status,
    end: ({ server }) => server.limits.status = 200,
  };
}

function setQueryOnly({ connections }: FileSite, value: number): void {
  for (const connection of connections) if (connection.isOpen) connection.exec(`pragma query_only = ${value}`);
}

describe("failure policy, SQLite file", () => {
  failureSuite<FileSite>({
    setups: { "node:sqlite": startFile },
    outages: {
      "a read-only file": {
        cause: /read-only/,
        begin: (site) => setQueryOnly(site, 1),
        end: (site) => setQueryOnly(site, 0),
      },
      "a full disk": {
        cause: /out of disk/,
        begin: ({ query }) => query("insert into disk values (1)"),
        end: ({ query }) => query("delete from disk"),
      },
    },
  });
});

describe("failure policy, libSQL server", () => {
  const { "a cut during the TLS handshake": _, ...withoutTls } = networkOutages;
  failureSuite<ServerSite>({
    setups: { "libSQL": startServer },
    outages: {
      ...withoutTls,
      "a gateway without a backend": answering(503, /gateway error|connection lost/),
      "a rate limit": answering(429, /no connection/),
      "rejected credentials": answering(401, /credentials rejected/),
    },
  });
});
