import assert from "node:assert/strict";
import { describe, it } from "node:test";
import postgres from "postgres3";
import { adaptPostgresJs } from "../../../src/storage/postgres/drivers/postgresjs/adapter.ts";
import { postgresUrls } from "../../support/databases.ts";
import { tcpProxy } from "../../support/tcp_proxy.ts";
import { HANG_LIMIT_MS, waitFor } from "../../support/wait_for.ts";

const { url } = postgresUrls()[0]!;
const SELECT = { name: "select", text: "select 1" };

describe("an ended postgres.js 3 pool", () => {
  it("finishes its queued transactions, and closes the connections that it opens for them", async () => {
    await using proxy = await tcpProxy(url);
    const client = adaptPostgresJs(postgres(proxy.url, { max: 1 }));
    const [begun, mayCommit] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const first = client.transaction(() => (begun.resolve(), mayCommit.promise));
    await begun.promise;
    const queued = [1, 2, 3].map((n) => client.transaction(() => Promise.resolve(n)));
    await new Promise(setImmediate);
    const ended = client.end(60);
    await new Promise(setImmediate);
    mayCommit.resolve();
    await Promise.all([first, ended]);
    assert.deepEqual(await Promise.all(queued), [1, 2, 3]);
    await waitFor(() => proxy.open === 0, { what: "every connection to close" });
  });

  for (const user of ["statement", "listener"]) {
    it(`closes a connection that a ${user} was waiting to reopen`, async () => {
      await using proxy = await tcpProxy(url);
      const lost = Promise.withResolvers<void>();
      let closes = 0;
      // The driver asks for its delay whenever a connection has closed.
      const backoff = () => (closes++, lost.resolve(), 0.5);
      const sql = postgres(proxy.url, { max: 1, backoff, connect_timeout: HANG_LIMIT_MS / 1000 });
      const client = adaptPostgresJs(sql);
      await (user === "listener" ? sql.listen("orders", () => {}) : client.run(SELECT, [], false));
      proxy.cut("end");
      await lost.promise;

      // The listener subscribes again by itself.
      const rejected = user === "statement" &&
        assert.rejects(client.run(SELECT, [], false), { code: "CONNECTION_DESTROYED" });
      await client.end(0);
      await rejected;
      await waitFor(() => closes === 2 && proxy.open === 0, { what: "the reopened connection to close" });
    });
  }
});
