import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe } from "node:test";
import { Pool } from "pg";
import postgres, { type Sql } from "postgres3";
import { Connections } from "../../../src/storage/postgres/connection/connections.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { PostgresStorage } from "../../../src/storage/postgres/storage.ts";
import { endingWith, failureSuite, networkOutages, type Outage, type Site } from "../../suite/failures/suite.ts";
import { postgresUrls } from "../../support/databases.ts";
import { type TcpProxy, tcpProxy } from "../../support/tcp_proxy.ts";
import { startTlsPostgres, type TlsPostgres } from "../../support/tls_postgres.ts";
import { waitFor } from "../../support/wait_for.ts";

const { version } = postgresUrls().at(-1)!;

/** A database and a role of the same name. */
interface PostgresSite extends Site {
  readonly name: string;
  readonly proxy: TcpProxy;
}

type Connect = (url: string, options: object) => { end(): Promise<unknown> };

const ssl = { rejectUnauthorized: false };
// If postgres.js loses the connection during its type query, the rejection cannot be handled.
const postgresJs: Connect = (url, options) => postgres(url, { ...options, ssl, fetch_types: false });
const pg: Connect = (url, options) =>
  new Pool({ connectionString: url, ssl, connectionTimeoutMillis: 2000, ...options });

/** The trigger raises the error of a full disk wherever an outcome needs space. Claims reuse their page. */
const TEMPLATE = `
  create table effects (name text);
  create table disk (is_full bool);
  create function no_space() returns trigger language plpgsql as $$ begin
    if exists (select from disk) then raise 'No space left on device' using errcode = 'disk_full'; end if;
    return new;
  end $$;
  create trigger no_space before insert on owed.history for each row execute function no_space();
  create trigger no_space before insert or update of completed_at on owed.inbox for each row execute function no_space();
  grant usage on schema owed to public;
  grant all on all tables in schema owed, public to public;
  grant all on all sequences in schema owed to public`;

let server: TlsPostgres;
let admin: Sql;
let sites = 0;

async function startSite(connect: Connect, isShared: boolean, deadlineMs: number | undefined): Promise<PostgresSite> {
  const name = `site_${++sites}`;
  await admin.unsafe(`create database ${name} template migrated`);
  await admin.unsafe(`create role ${name} login password 'secret'`);
  const sql = postgres(server.url, { database: name, max: 1 });
  const proxy = await tcpProxy(`postgres://${name}:secret@127.0.0.1:${server.port}/${name}`);
  const storageOn = (source: unknown, max?: number) =>
    new PostgresStorage(new Connections(source as never, null, null, deadlineMs, max), "owed");
  return {
    name,
    proxy,
    direct: postgresStorage(sql),
    open() {
      if (!isShared) return storageOn((options: object) => connect(proxy.url, options), 6);
      const pool = connect(proxy.url, { max: 4 });
      return endingWith(storageOn(pool), () => pool.end());
    },
    table: (table) => `owed.${table}`,
    query: (text) => sql.unsafe(text),
    async execute(client, text) {
      const driver = client as { unsafe?(text: string): unknown; query?(text: string): unknown };
      await (driver.unsafe ? driver.unsafe(text) : driver.query!(text));
    },
    async [Symbol.asyncDispose]() {
      await proxy[Symbol.asyncDispose]();
      await sql.end();
      await admin.unsafe(`drop database ${name} with (force)`);
    },
  };
}

/** An outage that one statement begins for new connections, and another ends. `%` stands for the site's name. */
function onServer(cause: RegExp, begin: string, end: string): Outage<PostgresSite> {
  return {
    cause,
    async begin({ name, proxy }) {
      await admin.unsafe(begin.replace("%", name));
      proxy.cut("end");
    },
    end: ({ name }) => admin.unsafe(end.replace("%", name)),
  };
}

function sessionTimeout(setting: string, cause: RegExp) {
  return {
    cause,
    set: ({ name }: PostgresSite) => admin.unsafe(`alter role ${name} set ${setting} = '1500ms'`),
    async exceed(site: PostgresSite, client: unknown) {
      const lock = Math.floor(Math.random() * 2 ** 31);
      await site.execute(client, `select pg_advisory_xact_lock(${lock})`);
      const hasEnded = async () => (await site.query(`select pg_try_advisory_xact_lock(${lock}) as free`))[0]!.free;
      await waitFor(hasEnded, { what: "the session to end", everyMs: 200 });
    },
  };
}

describe(`failure policy, Postgres ${version}`, () => {
  before(async () => {
    server = await startTlsPostgres(version);
    admin = postgres(server.url, { max: 1 });
    appendFileSync(join(server.folder, "pg_hba.conf"), "host all all all password\n");
    await admin`select pg_reload_conf()`;
    await admin`create database migrated`;
    const sql = postgres(server.url, { database: "migrated", max: 1, onnotice() {} });
    await postgresStorage(sql).migrate();
    await sql.unsafe(TEMPLATE);
    await sql.end();
  });
  after(async () => {
    await admin.end();
    await server[Symbol.asyncDispose]();
  });

  failureSuite<PostgresSite>({
    setups: {
      // Version 4 hides the connection limit until its connect_timeout, so /readyz reports "no reply" there.
      "postgres.js 3": (deadlineMs) => startSite(postgresJs, false, deadlineMs),
      "shared pg": (deadlineMs) => startSite(pg, true, deadlineMs),
    },
    outages: {
      ...networkOutages,
      "rejected credentials": onServer(
        /credentials rejected/,
        "alter role % password 'new'",
        "alter role % password 'secret'",
      ),
      "the connection limit": {
        ...onServer(/connection limit/, "alter role % connection limit 0", "alter role % connection limit -1"),
        needsShortDeadline: true,
      },
      "a database that allows no connections": onServer(
        /no connection/,
        "alter database % allow_connections false",
        "alter database % allow_connections true",
      ),
      // Sessions that began meanwhile stay read-only, like those on a demoted server.
      "a read-only server": onServer(
        /read-only/,
        "alter role % set default_transaction_read_only = on",
        "alter role % reset default_transaction_read_only",
      ),
      "a full disk": {
        cause: /out of disk/,
        begin: ({ query }) => query("insert into disk values (true)"),
        end: ({ query }) => query("delete from disk"),
      },
    },
    timeouts: {
      idle_in_transaction_session_timeout: sessionTimeout("idle_in_transaction_session_timeout", /25P03/),
      ...version >= 17 && { transaction_timeout: sessionTimeout("transaction_timeout", /25P04/) },
      statement_timeout: {
        cause: /statement timeout/,
        set: ({ name }) => admin.unsafe(`alter role ${name} set statement_timeout = '1500ms'`),
        exceed: (site, client) => site.execute(client, "select pg_sleep(60)"),
      },
    },
  });
});
