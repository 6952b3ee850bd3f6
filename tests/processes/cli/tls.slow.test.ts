import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import process from "node:process";
import { after, before, describe, it } from "node:test";
import { Pool } from "pg";
import postgres, { type Sql } from "postgres3";
import { withConnectionAdvice } from "../../../src/cli/connection_advice.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { createOutbox } from "../../../mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { postgresUrls } from "../../support/databases.ts";
import { freePort } from "../../support/free_port.ts";
import { startPostgres } from "../../support/postgres_server.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { startTlsPostgres, type TlsPostgres } from "../../support/tls_postgres.ts";
import { app, relay } from "../../support/cli/command.ts";

/** `$` stands for the folder of the certificates. */
type Case = [query: string, variables: string, expected: RegExp, authority?: string];
const [TLS, PLAIN, WRONG_CA, WRONG_NAME] = [/^tls$/, /^plain$/, /set sslrootcert/, /certificate names/];
const [BY_IP, CLIENT, SCRAM] = ["postgres@127.0.0.1", "client@localhost", "scram:secret@localhost"];

const shared: Case[] = [
  ["", "", PLAIN],
  ["sslmode=require", "", TLS],
  ["", "PGSSLMODE=require", TLS],
  ["", "PGREQUIRESSL=1", TLS],
  ["", "PGSSLMODE=verify-full", WRONG_CA],
  ["sslmode=verify-full", "PGSSLMODE=require", WRONG_CA],
  ["", "PGSSLMODE=verify-full&PGSSLROOTCERT=$/ca.crt", TLS],
  ["sslmode=verify-full&sslrootcert=$/ca.crt", "", TLS],
  ["sslmode=verify-full&sslrootcert=$/ca.crt", "", WRONG_NAME, BY_IP],
  ["sslmode=verify-ca&sslrootcert=$/ca.crt", "", TLS, BY_IP],
  ["sslmode=verify-ca&sslrootcert=$/other.crt", "", WRONG_CA],
  ["sslmode=require", "PGSSLROOTCERT=$/other.crt", WRONG_CA],
  ["sslmode=verify-full", "PGSSLROOTCERT=$/missing.crt", WRONG_CA],
  ["sslmode=require", "PGSSLROOTCERT=$/ca.crt&PGSSLCRL=$/ca.crt", /Cannot use PGSSLCRL/],
  ["sslrootcert=system", "", WRONG_CA],
  ["sslmode=require", "", /set sslcert and sslkey/, CLIENT],
  ["sslmode=require&sslcert=$/client.crt&sslkey=$/client.key", "", TLS, CLIENT],
  ["", "PGSSLCERT=$/client.crt&PGSSLKEY=$/client.key", TLS, CLIENT],
  ["", "PGSSLMINPROTOCOLVERSION=TLSv1.3", /protocol.?version/i],
];
const commandOnly: Case[] = [
  ["sslmode=disable", "PGSSLMODE=require", PLAIN],
  ["sslmode=prefer", "", TLS],
  ["", "PGSSLMODE=verify-full&PGSSLROOTCERT=$/missing.crt", /Cannot use PGSSLROOTCERT/],
  ["sslmode=no-verify", "", TLS],
  ["ssl=true", "", WRONG_CA],
  ["sslmode=verify-ca", "", WRONG_CA],
  ["sslaccept=strict&sslcert=$/ca.crt", "", TLS],
  ["sslaccept=strict&sslcert=$/other.crt", "", WRONG_CA],
  ["sslcert=$/client.crt&sslkey=$/encrypted.key&sslpassword=secret", "", TLS, CLIENT],
  ["sslcert=$/client.crt&sslkey=$/encrypted.key", "", /check sslpassword/, CLIENT],
  ["schema=public&pgbouncer=true&connection_limit=1&keepalives=1&idle_timeout=5&statement_timeout=60000", "", PLAIN],
  ["colour=red", "", /rejects the parameter colour/],
];
const version4Only: Case[] = [
  ["sslmode=require&channel_binding=require", "", TLS, SCRAM],
  ["", "PGCHANNELBINDING=require", /change channel_binding/],
  ["require_auth=scram-sha-256", "", PLAIN, SCRAM],
  ["require_auth=scram-sha-256", "", /change require_auth/],
];

describe("connecting to a Postgres server with TLS", () => {
  const { version } = postgresUrls().at(-1)!;
  let server: TlsPostgres;
  before(async () => void (server = await startTlsPostgres(version)));
  after(() => server[Symbol.asyncDispose]());

  const urlOf = (query: string, authority = "postgres@localhost") =>
    `postgres://${authority}:${server.port}/postgres?${query.replaceAll("$", server.folder)}`;
  const onVersion4 = (url: string) => backendOf(postgresStorage(url, { driver: postgresJsVersions["postgres.js 4"] }));
  const command = async (url: string) => backendOf((await openStorage(url)).storage);

  /** How the server sees the session, or the error that the command would print. */
  async function outcome(
    open: (url: string) => Backend | Promise<Backend>,
    url: string,
    variables = "",
  ): Promise<string> {
    using restore = new DisposableStack();
    for (const [name, value] of [["DATABASE_URL", url] as const, ...new URLSearchParams(variables)]) {
      restore.adopt(
        process.env[name],
        (old) => void (old === undefined ? delete process.env[name] : process.env[name] = old),
      );
      process.env[name] = value.replace("$", server.folder);
    }
    try {
      await using outbox = createOutbox({ storage: await open(url), receivers: [] });
      await backendOf(outbox.storage).pendingMigrations();
      const [row] = await outbox.transaction(async (tx) =>
        await (tx.client as Sql)`select ssl from pg_stat_ssl where pid = pg_backend_pid()`
      );
      return row!.ssl ? "tls" : "plain";
    } catch (thrown) {
      const error = withConnectionAdvice(thrown) as Error;
      return `${error} ${error.cause}`;
    }
  }

  function run(name: string, cases: Case[], open: Parameters<typeof outcome>[0]): void {
    for (const [query, variables, expected, authority] of cases) {
      it(`${name}: ${variables} ${authority ?? ""}?${query} gives ${expected}`, async () => {
        assert.match(await outcome(open, urlOf(query, authority), variables), expected);
      });
    }
  }

  run("the command", [...shared, ...commandOnly], command);
  run("a URL on postgres.js 4", version4Only, onVersion4);
  for (const [name, driver] of Object.entries(postgresJsVersions)) {
    const binding: Case = [
      "sslmode=require&channel_binding=require",
      "",
      driver === postgres ? WRONG_CA : TLS,
      SCRAM,
    ];
    run(
      `a ${name} factory`,
      [...shared, binding],
      (url) => backendOf(postgresStorage((options) => driver(url, options))),
    );
  }
  run(
    "a factory that drops options",
    [
      ["sslmode=require", "", TLS],
      ["", "PGSSLMODE=require", /Cannot use PGSSLMODE/],
      ["sslrootcert=$/ca.crt", "", /Cannot use sslrootcert/],
    ],
    (url) => backendOf(postgresStorage(({ max }) => postgres(url, { max }))),
  );

  it("warns about a client that ignores a setting and cannot be reconfigured", async () => {
    const logs = await recordLogs();
    postgresStorage(postgres(urlOf("sslmode=require")));
    postgresStorage(postgres(urlOf("sslrootcert=$/ca.crt")));
    postgresStorage(new Pool({ connectionString: urlOf("channel_binding=require") }));
    assert.deepEqual(logs.lines("warning").map((line) => /Cannot use (\w+)/.exec(line)?.[1]), [
      "sslrootcert",
      "channel_binding",
    ]);
  });

  it("falls back to plain text only when TLS is optional", async () => {
    await using plain = await startPostgres(version);
    assert.match(await outcome(command, plain.url, "PGSSLMODE=prefer"), PLAIN);
    assert.match(await outcome(command, plain.url, "PGSSLMODE=require"), /Error|Unreachable|UsageError/);
  });

  it("tries each host, and fails when all are down", async () => {
    const down = `127.0.0.1:${await freePort()}`;
    assert.match(
      await outcome(command, urlOf("sslmode=verify-full&sslrootcert=$/ca.crt", `postgres@${down},localhost`)),
      TLS,
    );
    assert.match(await outcome(onVersion4, `postgres://postgres@${down},${down}/postgres`), /DatabaseUnreachable/);
  });

  it("connects through a socket directory, where the TLS mode does not apply", async () => {
    const socket = createServer((from) =>
      from.on("error", () => {}).pipe(connect(server.port, "127.0.0.1").on("error", () => {})).pipe(from)
    );
    await once(socket.listen(`${server.folder}/.s.PGSQL.${server.port}`), "listening");
    try {
      for (
        const url of [
          urlOf("host=$", "postgres@"),
          `"host=${server.folder} port=${server.port} user=postgres dbname=postgres"\n`,
        ]
      ) {
        assert.match(await outcome(command, url, "PGSSLMODE=require"), PLAIN);
      }
    } finally {
      socket.close();
    }
  });

  it("migrates and runs with a password, and exits with 2 for an untrusted server", async () => {
    const env = { DATABASE_URL: urlOf("", SCRAM), PGSSLMODE: "require" };
    for (const args of [["migrate"], ["run", app("function"), "--once"]]) {
      const { code, stderr } = await relay(args, { env });
      assert.equal(code, 0, stderr);
    }
    const { code, stderr } = await relay(["status"], { env: { ...env, PGSSLMODE: "verify-full" } });
    assert.match(stderr, WRONG_CA);
    assert.doesNotMatch(stderr, /secret/);
    assert.equal(code, 2);
  });
});
