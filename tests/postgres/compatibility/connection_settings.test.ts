import assert from "node:assert/strict";
import process from "node:process";
import { after, before, describe, it } from "node:test";
import postgres, { type Sql } from "postgres3";
import { createOutbox } from "../../../mod.ts";
import { type PostgresClientOptions, postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { relay } from "../../support/cli/command.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { postgresUrls } from "../../support/databases.ts";
import { freePort } from "../../support/free_port.ts";
import { type PostgresServer, startPostgres } from "../../support/postgres_server.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { startTlsPostgres, type TlsPostgres } from "../../support/tls_postgres.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

// `$` stands for the folder of the certificates.
const MISSING = "PGSSLROOTCERT=$/missing&PGSSLCERT=$/missing&PGSSLKEY=$/missing";
const STRAY = "PGSERVICE=other&PGHOSTADDR=127.0.0.1&PGSSLCRL=$/ca.crt&PGREQUIREPEER=other&PGSSLCERTMODE=disable";
const OTHER_SERVER = "PGSSLMODE=verify-full&PGSSLROOTCERT=$/other.crt";
const CERTIFICATES = "PGSSLROOTCERT=$/ca.crt&PGSSLCERT=$/client.crt&PGSSLKEY=$/client.key";
const NEON = "sslmode=require&channel_binding=require";

describe("connection settings of a factory", () => {
  let server: TlsPostgres, plain: PostgresServer;
  const servers = new AsyncDisposableStack();
  before(async () => {
    const { version } = postgresUrls().at(-1)!;
    server = servers.use(await startTlsPostgres(version));
    plain = servers.use(await startPostgres(version));
  });
  after(() => servers.disposeAsync());

  const urlOf = (query: string, host = "localhost") =>
    `postgres://scram:secret@${host}:${server.port}/postgres?${query}`;
  const envOf = (variables: string) =>
    Object.fromEntries(new URLSearchParams(variables.replaceAll("$", server.folder)));

  function setVariables(variables: string): Disposable {
    const restore = new DisposableStack();
    for (const [name, value] of Object.entries(envOf(variables))) {
      const old = process.env[name];
      restore.defer(() => void (old === undefined ? delete process.env[name] : process.env[name] = old));
      process.env[name] = value;
    }
    return restore;
  }

  /** Connects the work pool and a relay pool, and returns whether the former is encrypted. */
  async function usesTls(variables: string, factory: (options: PostgresClientOptions) => Sql): Promise<boolean> {
    using _variables = setVariables(variables);
    await using outbox = createOutbox({ storage: postgresStorage(factory), receivers: [] });
    const [row] = await outbox.transaction(async (tx) =>
      await tx.client`select ssl from pg_stat_ssl where pid = pg_backend_pid()`
    );
    await backendOf(outbox.storage).wake();
    return row!.ssl;
  }

  for (const [name, driver] of Object.entries(postgresJsVersions)) {
    const cases: [query: string, variables: string, isEncrypted: boolean][] = [
      ["sslmode=require#main", STRAY, true],
      ["sslmode=require", MISSING, true],
      ["sslmode=require", "PGSSLCERT=$/missing", true],
      ["sslmode=require", "PGSSLKEY=$/client.key", true],
      ["sslmode=require", "PGSSLCERT=$/client.crt&PGSSLKEY=$/encrypted.key", true],
      ["sslmode=require", "PGREQUIREAUTH=scram-sha-256", true],
      ["", MISSING, false],
    ];
    for (const [query, variables, isEncrypted] of cases) {
      it(`a ${name} factory connects to ?${query} with ${variables}, also if it ignores its options`, async () => {
        assert.equal(await usesTls(variables, (options) => driver(urlOf(query), options)), isEncrypted);
        assert.equal(await usesTls(variables, () => driver(urlOf(query))), isEncrypted);
      });
    }

    it(`a ${name} factory gets the TLS that the environment asks for`, async () => {
      for (const variables of ["PGSSLMODE=require", "PGREQUIRESSL=1", "PGSSLROOTCERT=$/other.crt"]) {
        assert.equal(await usesTls(variables, (options) => driver(urlOf(""), options)), true, variables);
      }
    });

    it(`a ${name} factory that drops its options is refused if TLS is required`, async () => {
      const cases: [query: string, variable: string, value: string][] = [
        ["", "PGREQUIRESSL", "1"],
        ["", "PGSSLMINPROTOCOLVERSION", "TLSv1.2"],
        ["sslmode=prefer", "PGSSLMINPROTOCOLVERSION", "TLSv1.2"],
      ];
      for (const [query, variable, value] of cases) {
        await assert.rejects(
          usesTls(`${variable}=${value}`, ({ max }) => driver(urlOf(query), { max })),
          new RegExp(`Cannot use ${variable}: this postgres.js client ignores it`),
        );
      }
    });

    it(`a ${name} factory that drops its options is refused if a CA must verify the server`, async () => {
      await assert.rejects(
        usesTls("PGSSLROOTCERT=$/other.crt", ({ max }) => driver(urlOf("sslmode=require"), { max })),
        /Cannot use PGSSLROOTCERT: this postgres.js client ignores it/,
      );
    });

    it(`a shared ${name} client connects if it is encrypted, or if TLS is optional`, async () => {
      const cases: [query: string, variables: string, isEncrypted: boolean][] = [
        ["sslmode=require", "PGSSLMODE=require", true],
        ["sslmode=require", OTHER_SERVER, true],
        ["", CERTIFICATES, false],
        ["", MISSING, false],
        ["", "PGSSLROOTCERT=$/PG_VERSION", false],
        ["sslmode=disable", "PGSSLROOTCERT=system", false],
      ];
      for (const [query, variables, isEncrypted] of cases) {
        using _variables = setVariables(variables);
        await using clients = new AsyncDisposableStack();
        const client = clients.adopt(driver(urlOf(query)), (client) => client.end());
        await using outbox = createOutbox({ storage: postgresStorage(client), receivers: [] });
        const [row] = await outbox.transaction(async (tx) =>
          await tx.client`select ssl from pg_stat_ssl where pid = pg_backend_pid()`
        );
        assert.equal(row!.ssl, isEncrypted, variables);
      }
    });

    it(`a ${name} factory that drops its options connects, with a warning, if TLS is optional`, async () => {
      const logs = await recordLogs();
      assert.equal(await usesTls(CERTIFICATES, () => driver(urlOf(""))), false);
      assert.match(logs.lines("warning").join(), /Ignoring PGSSLCERT/);
    });

    it(`a ${name} factory uses certificate variables on loopback only if the server has TLS`, async () => {
      const connect = (url: string, more = "") => usesTls(`${CERTIFICATES}&${more}`, (options) => driver(url, options));
      assert.equal(await connect(plain.url), false);
      assert.equal(await connect(`${plain.url}?sslmode=prefer`), false);
      const byCertificate = urlOf("").replace("scram", "client");
      assert.equal(await connect(byCertificate), true);
      await assert.rejects(connect(urlOf(""), "PGSSLROOTCERT=$/other.crt"), /certificate/i);
      // Version 3 starts the handshake although the server declined it, and so reports a lost connection.
      await assert.rejects(connect(plain.url, "PGSSLMODE=require"), /does not support SSL|DatabaseUnreachable/);
      await assert.rejects(connect(`postgres://127.0.0.1:${await freePort()}/postgres`), /DatabaseUnreachable/);
    });

    it(`an undefined ssl in a ${name} factory does not switch off PGSSLMODE`, async () => {
      const defaults: object = { ssl: undefined };
      assert.equal(
        await usesTls("PGSSLMODE=require", (options) => driver(urlOf(""), { ...defaults, ...options })),
        true,
      );
    });

    it(`ssl in the code of a ${name} factory wins over the environment`, async () => {
      for (const variables of [MISSING, OTHER_SERVER, "PGSSLMODE=disable", "PGSSLROOTCERT=$/PG_VERSION"]) {
        for (const ssl of [false, "require", "prefer", { rejectUnauthorized: false }] as const) {
          assert.equal(await usesTls(variables, (options) => driver(urlOf(""), { ...options, ssl })), ssl !== false);
        }
      }
    });
  }

  it("postgres.js 3 refuses PGSSLMODE for a factory that drops its options or leaves ssl undefined", async () => {
    const unset: object = { ssl: undefined };
    const url = urlOf("");
    for (const factory of [() => postgres(url), (options: object) => postgres(url, { ...options, ...unset })]) {
      await assert.rejects(usesTls("PGSSLMODE=require", factory), /Cannot use PGSSLMODE: .* ignores it/);
    }
  });

  it("postgres.js 3 refuses PGSSLMODE for a shared client without TLS", () => {
    for (const mode of ["require", "verify-ca", "verify-full"]) {
      using _variables = setVariables(`PGSSLMODE=${mode}&${MISSING}`);
      assert.throws(() => postgresStorage(postgres(urlOf(""))), /Cannot use PGSSLMODE: .* or unset the variable/);
    }
  });

  it("sslmode=disable in a factory's URL wins over PGSSLMODE only on postgres.js 4", async () => {
    const connect = (driver: typeof postgres) =>
      usesTls("PGSSLMODE=require", (options) => driver(urlOf("sslmode=disable"), options));
    assert.equal(await connect(postgresJsVersions["postgres.js 4"]), false);
    // The options of version 3 look the same as if the URL had no mode.
    assert.equal(await connect(postgresJsVersions["postgres.js 3"]), true);
  });

  for (const [query, variables] of [[NEON, ""], ["", "PGSSLMODE=require&PGCHANNELBINDING=require"]] as const) {
    it(`postgres.js 3 verifies the certificate and warns once for ${query || variables}`, async () => {
      const connect = (more: string, host?: string) =>
        usesTls(`${variables}&${more}`, (options) => postgres(urlOf(query, host), options));
      const logs = await recordLogs();
      assert.equal(await connect("PGSSLROOTCERT=$/ca.crt"), true);
      assert.deepEqual(logs.lines("warning").map((line) => line.includes("verified instead")), [true]);
      await assert.rejects(connect(""), /certificate/i);
      await assert.rejects(connect("PGSSLROOTCERT=$/ca.crt", "127.0.0.1"), /certificate/i);
    });
  }

  it("warns once if a factory's own ssl rules out verification in place of channel binding", async () => {
    const logs = await recordLogs();
    assert.equal(await usesTls("", (options) => postgres(urlOf(NEON), { ...options, ssl: "require" })), true);
    assert.deepEqual(logs.lines("warning").map((line) => line.includes("less protection")), [true]);
  });

  it("warns if a CA in the environment is not used", async () => {
    const logs = await recordLogs();
    await usesTls("PGSSLROOTCERT=$/other.crt", (options) => postgres(urlOf(""), options));
    assert.match(logs.lines("warning").join(), /Ignoring PGSSLROOTCERT/);
  });

  it("the command falls back to plain text only if TLS is optional", async () => {
    const cases: [url: string, variables: string, connects: boolean][] = [
      [plain.url, CERTIFICATES, true],
      [urlOf("").replace("scram", "plain"), "PGSSLMODE=prefer", true],
      [urlOf("").replace("scram", "plain"), "PGSSLMODE=require", false],
    ];
    for (const [DATABASE_URL, variables, connects] of cases) {
      const { code, stderr } = await relay(["migrate"], { env: { DATABASE_URL, ...envOf(variables) } });
      assert.equal(code === 0, connects, stderr);
    }
  });

  it("the command ignores a fragment, harmless parameters and stray variables", async () => {
    const DATABASE_URL = urlOf("sslmode=require&replication=false&ssl_renegotiation_limit=0#main");
    const env = { DATABASE_URL, ...envOf(`${MISSING}&${STRAY}&PGCONNECT_TIMEOUT=-1`) };
    const { code, stderr } = await relay(["migrate"], { env });
    assert.equal(code, 0, stderr);
    assert.match(stderr, /Ignoring PGSERVICE/);
  });
});
