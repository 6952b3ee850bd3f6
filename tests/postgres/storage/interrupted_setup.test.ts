import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { describe, it } from "node:test";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshSchema, postgresUrls } from "../../support/databases.ts";
import { postgresSetups, runOn } from "../../support/postgres_setups.ts";

const { version, url } = postgresUrls().at(-1)!;

const READY_FOR_QUERY = "Z\0\0\0\x05I";
const SHUTDOWN_FIELDS = Buffer.from("SFATAL\0VFATAL\0C57P01\0Mterminating connection\0\0");
const SHUTDOWN = Buffer.concat([Buffer.from("E\0\0\0"), Buffer.from([SHUTDOWN_FIELDS.length + 4]), SHUTDOWN_FIELDS]);

/** A proxy that answers the first statement of the first session as a server that is shutting down does. */
async function interruptingProxy() {
  const target = new URL(url);
  let hasInterrupted = false;
  const proxy = createServer((client) => {
    const server = connect(Number(target.port), target.hostname);
    let isLoggedIn = false;
    server.on("data", (bytes) => {
      isLoggedIn ||= bytes.includes(READY_FOR_QUERY);
      client.write(bytes);
    });
    client.on("data", (bytes) => {
      if (!isLoggedIn || hasInterrupted) return void server.write(bytes);
      hasInterrupted = true;
      client.end(SHUTDOWN);
    });
    for (const socket of [client, server]) socket.on("error", () => {}).on("close", () => (client.end(), server.end()));
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const proxied = new URL(url);
  proxied.port = `${(proxy.address() as AddressInfo).port}`;
  return { url: proxied.href, hasInterrupted: () => hasInterrupted, [Symbol.dispose]: () => void proxy.close() };
}

// Both test runners fail a test that causes an unhandled rejection.
describe(`a connection that ends while it is set up, Postgres ${version}`, () => {
  for (const [name, setup] of Object.entries(postgresSetups)) {
    it(`fails at most the waiting transaction, on ${name}`, async () => {
      await using place = await freshSchema(url);
      const { schema, sql } = place;
      await postgresStorage(sql, { schema }).migrate();
      await sql`create table ${sql(schema)}.written (id integer)`;
      using proxy = await interruptingProxy();
      await using storage = setup(proxy.url, schema);
      const write = (id: number) =>
        storage.transaction(({ client }) => runOn(client, `insert into ${schema}.written values ($1)`, [id]));

      const first = await write(1).then(() => [1], () => []);
      await write(2);

      assert.ok(proxy.hasInterrupted());
      const rows = await sql`select id from ${sql(schema)}.written order by id`;
      assert.deepEqual(rows.map(({ id }) => id), [...first, 2]);
    });
  }
});
