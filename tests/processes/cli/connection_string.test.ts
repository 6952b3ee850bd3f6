import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { it } from "node:test";
import { parseConnectionString } from "../../../src/storage/postgres/connection/connection_string.ts";
import { relay } from "../../support/cli/command.ts";

const parse = (text: string, env: Record<string, string> = {}) =>
  parseConnectionString(text, (name) => env[name], "DATABASE_URL");

const accepted: Record<string, [text: string, options: object, extra?: object]> = {
  Prisma: ["postgresql://u:p@localhost/d?schema=shop&connection_limit=5&pool_timeout=2&connect_timeout=3", {
    connect_timeout: 3,
    ssl: false,
  }, { search_path: '"shop"' }],
  Supabase: ["postgres://postgres.ref:p@pooler.example:6543/postgres?pgbouncer=true&supa=base-pooler.x", {
    user: "postgres.ref",
    port: [6543],
    prepare: false,
  }],
  Neon: ["postgresql://u:p@ep.example/d?sslmode=require&channel_binding=require&options=endpoint%3Dep", {
    channel_binding: "require",
  }, { options: "endpoint=ep" }],
  Heroku: ["postgres://u:p@ec2.example:5432/d", { ssl: "prefer" }],
  "special characters": ["postgres://u%40x:a@b:%2F+@h/my%20db", { user: "u@x", pass: "a@b:/+", database: "my db" }],
  "several hosts": ["postgres://a:1,[::1]:2,c/d?target_session_attrs=any", {
    host: ["a", "::1", "c"],
    port: [1, 2, 5432],
    target_session_attrs: undefined,
  }],
  "an encoded socket": ["postgres://%2Frun%2Fpg:7/d", { path: "/run/pg/.s.PGSQL.7" }],
  "a Cloud SQL socket": ["postgres://u:p@/d?host=/cloudsql/a:b:c", { path: "/cloudsql/a:b:c/.s.PGSQL.5432" }],
  keywords: ["host=a,b port = 7 password='it\\'s so' keepalives_idle=9", {
    port: [7, 7],
    pass: "it's so",
    keep_alive: 9,
  }],
};
for (const [name, [text, expected, extra = {}]] of Object.entries(accepted)) {
  it(`parses a connection string: ${name}`, () => {
    const config = parse(text);
    for (const [key, value] of Object.entries(expected)) assert.deepEqual(Reflect.get(config.options, key), value, key);
    assert.deepEqual(config.extra, extra);
  });
}

it("names the parameter or variable that cannot be honoured, without its value", () => {
  const names =
    "sslmode sslMode ssl-mode tls sslrootcert sslkey sslcrl sslidentity requirepeer service port require_auth connect_timeout";
  const queries = [
    ...names.split(" ").map((name) => `${name}=secret`),
    "gssencmode=require",
    "sslcertmode=require",
    "channel_binding=require&sslmode=disable",
  ];
  for (const query of queries) {
    assert.throws(
      () => parse(`postgres://h/d?${query}`),
      new RegExp(`Cannot use ${query.split("=")[0]} in DATABASE_URL: (?!.*secret)`),
    );
  }
  for (const name of ["PGSSLMODE", "PGGSSENCMODE", "PGSERVICE", "PGHOSTADDR"]) {
    assert.throws(() => parse("postgres://", { [name]: "wrong" }), new RegExp(`Cannot use ${name}:`));
  }
});

it("rejects a malformed string without showing its password", () => {
  const urls = ["12/secret", "12?secret", "secret#x", "12#secret", "a@secret#x", "secret%x"].map((password) =>
    `postgres://u:${password}@h/d`
  );
  for (const text of [...urls, "password='secret", "password=a secret", "host=h;password=secret"]) {
    assert.throws(() => parse(text), /Cannot use DATABASE_URL: (?!.*secret)/, text);
  }
});

it("sends TURSO_AUTH_TOKEN, and says where the token goes when the server rejects it", async () => {
  const tokens = new Set<string | undefined>();
  const server = createServer((request, response) => {
    tokens.add(request.headers.authorization);
    response.writeHead(401).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    const DATABASE_URL = `libsql://127.0.0.1:${(server.address() as AddressInfo).port}?tls=0`;
    const { code, stderr } = await relay(["status"], { env: { DATABASE_URL, TURSO_AUTH_TOKEN: "expired" } });
    assert.match(stderr, /set TURSO_AUTH_TOKEN/);
    assert.deepEqual([code, [...tokens]], [2, ["Bearer expired"]]);
  } finally {
    server.close();
  }
});
