import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { after, before, describe, it } from "node:test";
import type { Connection } from "mysql2/promise";
import { createOutbox } from "../../../mod.ts";
import { withConnectionAdvice } from "../../../src/cli/connection_advice.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { queryOnce, rowsOf } from "../../support/mysql.ts";
import { type MysqlServer, startMysql } from "../../support/mysql_server.ts";
import { relay } from "../../support/cli/command.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** `$` stands for the folder of the certificates and the socket. */
type Case = [query: string, expected: RegExp, authority?: string];
const [TLS, PLAIN, WRONG_CA, WRONG_NAME] = [/^tls$/, /^plain$/, /set ssl-ca/, /certificate names/];
const [BY_IP, CLIENT] = ["root@127.0.0.1", "client@localhost"];

const cases: Case[] = [
  ["", TLS],
  ["ssl-mode=DISABLED", PLAIN],
  ["ssl-mode=REQUIRED", TLS],
  ["ssl-mode=REQUIRED&ssl-ca=$/other.crt", WRONG_CA],
  ["ssl-ca=$/other.crt", WRONG_CA],
  ["ssl-mode=VERIFY_CA", WRONG_CA],
  ["ssl-mode=VERIFY_CA&ssl-ca=$/ca.crt", TLS, BY_IP],
  ["ssl-mode=VERIFY_CA&ssl-ca=$/other.crt", WRONG_CA, BY_IP],
  ["ssl-mode=VERIFY_IDENTITY&ssl-ca=$/ca.crt", TLS],
  ["ssl-mode=VERIFY_IDENTITY&ssl-ca=$/ca.crt", /against an IP address/, BY_IP],
  ["sslaccept=strict&sslcert=$/ca.crt", TLS],
  ["sslaccept=strict&sslcert=$/other.crt", WRONG_CA],
  ["sslaccept=accept_invalid_certs&sslcert=$/other.crt", TLS],
  ['ssl={"rejectUnauthorized":true}', WRONG_CA],
  ['ssl={"rejectUnauthorized":false}', TLS],
  ["ssl-mode=REQUIRED", /client certificate/, CLIENT],
  ["ssl-cert=$/client.crt&ssl-key=$/client.key", TLS, CLIENT],
  ["ssl-cert=$/client.crt&ssl-key=$/encrypted.key&sslpassword=secret", TLS, CLIENT],
  ["socket=$/socket", PLAIN, "socket:secret@localhost"],
  // Each user logs in once: the server would then accept the password from its cache.
  ["", TLS, "preferred:secret@localhost"],
  ["ssl-mode=DISABLED", /allowPublicKeyRetrieval=true/, "refused:secret@localhost"],
  ["ssl-mode=DISABLED&allowPublicKeyRetrieval=true", PLAIN, "retrieving:secret@localhost"],
];

describe("connecting to a MySQL server with TLS", () => {
  const folder = mkdtempSync(join(tmpdir(), "owed-tls-"));
  let server: MysqlServer;
  before(async () => {
    const openssl = (args: string) => execFileSync("openssl", args.split(" "), { cwd: folder, stdio: "pipe" });
    const signed = " -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:";
    const [local, foreign] = [`${signed}localhost`, `${signed}db.example`];
    for (const [name, more] of Object.entries({ ca: "", other: "", server: local, client: local, foreign })) {
      const key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
      openssl(`req -x509 ${key} -keyout ${name}.key -out ${name}.crt -subj /CN=${name}${more}`);
    }
    openssl("pkcs8 -topk8 -in client.key -out encrypted.key -passout pass:secret");
    const files = { "ssl-ca": "ca.crt", "ssl-cert": "server.crt", "ssl-key": "server.key", socket: "socket" };
    server = await startMysql({ options: Object.entries(files).map(([name, file]) => `--${name}=${folder}/${file}`) });
    const withPassword = ["socket", "preferred", "refused", "retrieving"];
    await execute(
      "create user client require x509",
      ...withPassword.map((user) => `create user \`${user}\` identified with caching_sha2_password by 'secret'`),
      ...["client", ...withPassword].map((user) => `grant all on test.* to \`${user}\``),
    );
  });
  after(async () => {
    await server[Symbol.asyncDispose]();
    rmSync(folder, { recursive: true });
  });

  async function execute(...statements: string[]): Promise<void> {
    for (const statement of statements) await queryOnce(server.url, statement);
  }

  const useCertificate = (name: string) =>
    execute(
      `set global ssl_cert = '${folder}/${name}.crt', global ssl_key = '${folder}/${name}.key'`,
      "alter instance reload tls",
    );

  const urlOf = (query: string, authority = "root@localhost") =>
    `mysql://${authority}:${server.port}/test?${query.replaceAll("$", folder)}`;

  /** How the server sees the session, or the error that the command would print. */
  async function outcome(url: string): Promise<string> {
    process.env.DATABASE_URL = url;
    try {
      await using outbox = createOutbox({ storage: (await openStorage(url, true)).storage, receivers: [] });
      await backendOf(outbox.storage).pendingMigrations();
      const [row] = await outbox.transaction(async (tx) =>
        rowsOf(await (tx.client as Connection).query("show session status like 'Ssl_cipher'"))
      );
      return row!.Value ? "tls" : "plain";
    } catch (thrown) {
      const error = withConnectionAdvice(thrown) as Error;
      return `${error} ${error.cause}`;
    } finally {
      delete process.env.DATABASE_URL;
    }
  }

  for (const [query, expected, authority] of cases) {
    it(`${authority ?? ""}?${query} gives ${expected}`, async () => {
      assert.match(await outcome(urlOf(query, authority)), expected);
    });
  }

  it("accepts certificates in mysql2's ssl parameter", async () => {
    const [ca, cert, key] = ["ca.crt", "client.crt", "client.key"].map((name) =>
      readFileSync(join(folder, name), "utf8")
    );
    const ssl = encodeURIComponent(JSON.stringify({ ca, cert, key }));
    assert.match(await outcome(urlOf(`ssl=${ssl}`, "client@127.0.0.1")), TLS);
  });

  it("checks the certificate's name only if asked to", async () => {
    await useCertificate("foreign");
    try {
      assert.match(await outcome(urlOf("ssl-mode=VERIFY_CA&ssl-ca=$/ca.crt")), TLS);
      assert.match(await outcome(urlOf("ssl-mode=VERIFY_IDENTITY&ssl-ca=$/ca.crt")), WRONG_NAME);
      assert.match(await outcome(urlOf("sslaccept=strict&sslcert=$/ca.crt")), WRONG_NAME);
    } finally {
      await useCertificate("server");
    }
  });

  it("exits with 2 for an untrusted server", async () => {
    const env = { DATABASE_URL: urlOf("ssl-mode=VERIFY_IDENTITY", "preferred:secret@localhost") };
    const { code, stderr } = await relay(["status"], { env });
    assert.match(stderr, WRONG_CA);
    assert.doesNotMatch(stderr, /secret/);
    assert.equal(code, 2);
  });

  it("falls back to plain text only when TLS is optional", async () => {
    await execute("set global ssl_cert = '', global ssl_key = ''", "alter instance reload tls no rollback on error");
    try {
      assert.match(await outcome(urlOf("")), PLAIN);
      assert.match(await outcome(urlOf("ssl-mode=REQUIRED")), /enable TLS on the server/);
      assert.match(await outcome(urlOf("ssl-mode=PREFERRED&ssl-ca=$/ca.crt")), /enable TLS on the server/);
    } finally {
      await useCertificate("server");
    }
  });

  it("says so if the server requires TLS", async () => {
    await execute("set global require_secure_transport = on");
    assert.match(await outcome(urlOf("ssl-mode=DISABLED")), /the server requires TLS/);
    assert.match(await outcome(urlOf("")), TLS);
  });
});
