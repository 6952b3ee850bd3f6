import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient, type Transaction } from "@libsql/client";
import { consumer, type ConsumerContext, handle, receiveMessage } from "../../../../mod.ts";
import { MigrationsMissing } from "../../../../src/errors.ts";
import { libsqlStorage } from "../../../../src/storage/sqlite/mod.ts";
import { message, OrderPlaced } from "../../../suite/consuming/samples.ts";
import { aDelivery, anEvent, succeeded } from "../../../suite/storage/samples.ts";
import { temporaryFile } from "../../../support/databases.ts";
import { startHrana } from "../../../support/hrana_server.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { claim, count, fire } from "./given.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

const INSERT = "insert into orders values (1)";
const LIMITS = { timeoutMs: 600_000, success: succeeded };

async function givenServer(url: "url" | "webSocketUrl", deliveries = 0) {
  const stack = new AsyncDisposableStack();
  const server = stack.use(await startHrana(stack.use(temporaryFile()).path));
  const client = stack.adopt(createClient({ url: server[url] }), (client) => client.close());
  const storage = backendOf(stack.adopt(libsqlStorage(client), (storage) => storage.close()));
  await storage.migrate();
  await client.execute("create table orders (id)");
  if (deliveries > 0) await fire(storage, deliveries);
  const fences = (await claim(storage)).map(({ fence }) => fence);
  return { server, client, storage, fences, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

for (const [protocol, url] of [["HTTP", "url"], ["WebSocket", "webSocketUrl"]] as const) {
  describe(`libSQL server over ${protocol}: beginning a transaction`, () => {
    it("takes one request before the application's work", async () => {
      await using given = await givenServer(url);
      const before = given.server.requests;
      const event = anEvent();
      await backendOf(given.storage).transaction(async (tx) => {
        assert.equal(given.server.requests - before, 1);
        await tx.client.execute(INSERT);
        await backendOf(given.storage).append(tx, [event], [aDelivery(event)]);
        assert.equal(given.server.requests - before, 3);
      });
      assert.equal(await count(given.client, "owed_deliveries"), 1);
    });

    for (const size of [1, 3]) {
      it(`checks a batch of ${size} in the same request`, async () => {
        await using given = await givenServer(url, size);
        const before = given.server.requests;
        const opened = await backendOf(given.storage).acknowledgeAll(given.fences, LIMITS);
        assert.equal(given.server.requests - before, 1);
        await opened!.tx.client.execute(INSERT);
        assert.deepEqual(await opened!.finishAll(Array(size).fill(succeeded)), Array(size).fill("applied"));
        assert.equal(await count(given.client, "orders"), 1);
      });

      it(`refuses a batch of ${size} that lost a claim while it waited for the lock`, async () => {
        await using given = await givenServer(url, size);
        const holder = await given.client.transaction("write");
        await holder.execute(`update owed_deliveries set claimed_by = 'other' where id = ${given.fences[0]!.id}`);
        const before = given.server.requests;
        const opening = backendOf(given.storage).acknowledgeAll(given.fences, LIMITS);
        await waitFor(() => given.server.requests > before, { what: "a BEGIN" });
        await holder.commit();
        const opened = await opening;
        await opened?.abandon();
        assert.ok(opened === null);
        await given.client.execute(INSERT); // The lock is free again.
      });
    }

    it("takes two requests, with the inbox row, before a consumer's handler", async () => {
      await using given = await givenServer(url);
      let requestsAtHandler = 0;
      const handler = handle(OrderPlaced, async (_, ctx: ConsumerContext<Transaction>) => {
        requestsAtHandler = given.server.requests;
        await ctx.client.execute(INSERT);
      });
      const billing = consumer("billing", { storage: given.storage, handlers: { "order.placed": handler } });
      const before = given.server.requests;
      assert.equal(await receiveMessage(billing, message()), "processed");
      assert.equal(requestsAtHandler - before, 2);
    });

    it("waits for a busy lock before the work starts", async () => {
      await using given = await givenServer(url);
      const holder = await given.client.transaction("write");
      await holder.execute(INSERT);
      const before = given.server.requests;
      let starts = 0;
      const working = backendOf(given.storage).transaction(() => Promise.resolve(starts += 1));
      await waitFor(() => given.server.requests > before + 2, { what: "a repeated BEGIN" });
      assert.equal(starts, 0);
      await holder.commit();
      assert.equal(await working, 1);
    });

    it("frees the lock if the check of the claims fails", async () => {
      await using given = await givenServer(url, 1);
      await given.client.execute("drop table owed_deliveries");
      await assert.rejects(backendOf(given.storage).acknowledgeAll(given.fences, LIMITS), MigrationsMissing);
      await backendOf(given.storage).transaction((tx) => tx.client.execute(INSERT));
      assert.equal(await count(given.client, "orders"), 1);
    });
  });
}
