import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { connect } from "@tursodatabase/serverless";
import { createClient as createCompatClient } from "@tursodatabase/serverless/compat";
import { deliverPending, fire, joinTransaction } from "../../../../mod.ts";
import { DatabaseUnreachable, OutcomeUnknown } from "../../../../src/errors.ts";
import { sqliteStorage } from "../../../../src/storage/sqlite/builtin.ts";
import { libsqlStorage } from "../../../../src/storage/sqlite/mod.ts";
import { LOST_STREAM_STATUSES } from "../../../support/hrana_server.ts";
import { timingOut } from "../../../support/manual_time.ts";
import { tcpProxy } from "../../../support/tcp_proxy.ts";
import { tursoClient } from "../../../support/turso_client.ts";
import { aMessage, count } from "./given.ts";
import { givenServer, INSERT, PLACED } from "./server_limits.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";

const PARKING = { attempts: 1, maxAttempts: 3, wait: { ms: 0 }, error: "failed" };

/** Shows `intercept` each request that writes to the inbox, and lets it answer. The client has no `fetch` option. */
function interceptBatch(intercept: (request: RequestInit) => Response | undefined): Disposable {
  const { fetch } = globalThis;
  globalThis.fetch = (async (url: string, request: RequestInit = {}) => {
    const reply = /insert into \W*owed_inbox/.test(String(request.body)) ? intercept(request) : undefined;
    return reply ?? await fetch(url, request);
  }) as typeof fetch;
  return { [Symbol.dispose]: () => void (globalThis.fetch = fetch) };
}

describe("Turso's serverless client", () => {
  it("commits and rolls back a joined fire with its transaction", async () => {
    await using given = await givenServer(tursoClient);
    for (const end of ["rollback", "commit"] as const) {
      const trx = await given.client.transaction("write");
      await trx.execute(INSERT);
      await fire(joinTransaction(given.outbox, trx), PLACED);
      await trx[end]();
    }
    assert.deepEqual(await given.stored(), { orders: 1, events: 1 });
    assert.deepEqual(await deliverPending(given.outbox), { succeeded: 1 });
  });

  for (const status of LOST_STREAM_STATUSES) {
    it(`reads and writes after the server has closed its idle stream (${status})`, async () => {
      await using given = await givenServer(tursoClient);
      given.server.expireStreams(status);
      assert.equal((await backendOf(given.storage).queries(monitorQueries).health()).owed, 0);
      given.server.expireStreams(status);
      await backendOf(given.storage).inbox.park(aMessage("1"), PARKING);
      assert.equal((await backendOf(given.storage).queries(monitorQueries).health()).owed, 0);
      assert.equal(await count(given.client, "owed_inbox"), 1);
    });
  }

  for (const [status, expected] of [[429, DatabaseUnreachable], [502, OutcomeUnknown]] as const) {
    it(`holds no lock after a gateway answers a batch with ${status}`, async () => {
      await using given = await givenServer(tursoClient);
      using _ = interceptBatch(() => new Response("{}", { status }));
      await assert.rejects(backendOf(given.storage).inbox.park(aMessage("1"), PARKING), expected);
      await given.client.execute(INSERT);
      assert.deepEqual(await given.stored(), { orders: 1, events: 0 });
    });
  }

  it("sends a batch in one request with the client's token, and none once the client is closed", async () => {
    await using given = await givenServer(tursoClient);
    const client = createCompatClient({ url: given.server.url, authToken: "token" });
    const { inbox } = backendOf(libsqlStorage(client));
    const sent: RequestInit[] = [];
    using _ = interceptBatch((request) => void sent.push(request));
    await inbox.park(aMessage("1"), PARKING);
    client.close();
    await assert.rejects(inbox.park(aMessage("2"), PARKING), { code: "CLIENT_CLOSED" });
    assert.deepEqual(sent.map(({ headers }) => new Headers(headers).get("authorization")), ["Bearer token"]);
    assert.match(String(sent[0]!.body), /BEGIN IMMEDIATE.*COMMIT/);
  });

  it("leaves the application's writes out of a batch that the server aborted", async () => {
    await using given = await givenServer(tursoClient);
    await backendOf(given.storage).inbox.park(aMessage("1", 4_000), PARKING);
    given.server.limits.replyBytes = 1_000;
    const claim = { consumer: "billing", worker: "a", limit: 1, leaseMs: 60_000, outside: false };
    await assert.rejects(backendOf(given.storage).inbox.claim(claim), { code: "RESPONSE_TOO_LARGE" });
    // The batch's stream closes in the background, and the stand-in does not make a writer wait for the lock.
    await backendOf(given.storage).transaction(() => Promise.resolve());
    await given.client.execute(INSERT);
    const other = createClient({ url: given.server.url });
    assert.equal(await count(other, "orders").finally(() => other.close()), 1);
  });

  it("frees the lock when work fails with a statement under way", async () => {
    await using given = await givenServer(tursoClient);
    const failing = backendOf(given.storage).transaction(({ client }) => {
      client.execute(INSERT).catch(() => {});
      return Promise.reject(new Error("timed out"));
    });
    await assert.rejects(failing, /timed out/);
    await given.client.execute(INSERT);
    assert.deepEqual(await given.stored(), { orders: 1, events: 0 });
  });

  it("names a rejected token, and a commit with an unknown outcome", async () => {
    await using given = await givenServer(tursoClient);
    given.server.limits.status = 401;
    await assert.rejects(backendOf(given.storage).queries(monitorQueries).health(), /rejects the login/);
    given.server.limits.status = 200;
    const committing = backendOf(given.storage).transaction(() => Promise.resolve(given.server.limits.status = 502));
    await assert.rejects(committing, OutcomeUnknown);
  });

  it("is replaced after a request goes unanswered", async () => {
    await using given = await givenServer(tursoClient);
    await using proxy = await tcpProxy(given.server.url);
    const urls = [proxy.url, given.server.url];
    const storage = backendOf(libsqlStorage(() => createCompatClient({ url: urls.shift()! })));
    proxy.stall();
    await assert.rejects(timingOut(storage.queries(monitorQueries).health()), DatabaseUnreachable);
    assert.equal((await storage.queries(monitorQueries).health()).owed, 0);
    await storage.close();
  });

  it("is refused, with the alternatives, if it comes from connect()", async () => {
    await using given = await givenServer(tursoClient);
    const connection = connect({ url: given.server.url }) as never;
    assert.throws(() => libsqlStorage(connection), /@libsql\/client or @tursodatabase\/serverless\/compat/);
    await assert.rejects(sqliteStorage(() => connection).migrate(), /is asynchronous; .* @libsql\/client/);
  });
});
