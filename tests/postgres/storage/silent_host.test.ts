import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { it } from "node:test";
import postgres3 from "postgres3";
import { DatabaseUnreachable } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";
import { freshDatabase } from "../../support/databases.ts";
import { postgresJsVersions } from "../../support/postgresjs.ts";
import { postgresError, refusingProxy } from "../../support/refusing_proxy.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** A URL whose first host accepts connections and never answers, and whose second host works. */
async function silentFirstHost(stack: AsyncDisposableStack): Promise<{ url: string; ports: number[] }> {
  const working = new URL(stack.use(await freshDatabase()).url);
  const proxy = stack.use(await tcpProxy(working.href));
  proxy.stall();
  const silent = new URL(proxy.url);
  return {
    url: `${working.href.replace(working.host, `${silent.host},${working.host}`)}?connect_timeout=1`,
    ports: [Number(silent.port), Number(working.port || 5432)],
  };
}

for (const [version, driver] of Object.entries(postgresJsVersions)) {
  it(`${version} gets past a first host that does not answer`, async () => {
    await using stack = new AsyncDisposableStack();
    const { url } = await silentFirstHost(stack);
    const storage = backendOf(postgresStorage(`${url}&target_session_attrs=primary`, { driver }));
    stack.defer(() => storage.close());
    const select = () =>
      storage.transaction(({ client }) => client`select 1 as one`).catch((error) => {
        assert.ok(error instanceof DatabaseUnreachable, error);
      });
    const rows = await waitFor(select, { what: "a transaction on the second host" });
    assert.deepEqual([...rows!], [{ one: 1 }]);
  });

  it(`${version} gets past hosts that are shutting down`, async () => {
    await using database = await freshDatabase();
    const refusal = postgresError("57P03", "the database system is shutting down");
    const refuse = (client: Socket): void => void client.once("data", () => client.end(refusal));
    await using first = await refusingProxy(database.url, refuse);
    await using second = await refusingProxy(database.url, refuse);
    const hosts = [first, second, database].map(({ url }) => new URL(url).host);
    const url = `${database.url.replace(hosts.at(-1)!, hosts.join())}?sslmode=disable&target_session_attrs=primary`;
    // Each try has a new pool, as a relay's does.
    const select = () => {
      const storage = backendOf(postgresStorage(url, { driver }));
      return storage.transaction(({ client }) => client`select 1 as one`).catch((error) => {
        assert.ok(error instanceof DatabaseUnreachable, error);
      }).finally(() => storage.close());
    };
    const rows = await waitFor(select, { what: "a transaction on the last host" });
    assert.deepEqual([...rows!], [{ one: 1 }]);
    assert.ok(first.refused > 0 && second.refused > 0);
  });
}

it("keeps the order of the hosts if the URL requires no role", async () => {
  await using stack = new AsyncDisposableStack();
  const { url, ports } = await silentFirstHost(stack);
  const orders: unknown[] = [];
  const driver = (url: string, options: { port: number[] }) => {
    orders.push(options.port);
    return postgres3(url, options as object);
  };
  const open = () => stack.adopt(postgresStorage(url, { driver: driver as never }), (storage) => storage.close());
  await assert.rejects(backendOf(open()).transaction(() => Promise.resolve()), DatabaseUnreachable);
  open();
  assert.deepEqual(orders.at(-1), ports);
});
