import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { event, fireAll, receiver, runRelay, type RunRelayOptions, type Settings } from "../../../mod.ts";
import { buildOutbox } from "../../../src/outbox.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { ManualClock } from "../../../src/testing/manual_clock.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const Placed = event<number>("orders.placed");

/** A relay whose clock stands still, so that its handlers count as fast on any machine. */
async function givenRelay(settings: Settings = {}, options: RunRelayOptions = {}) {
  const stack = new AsyncDisposableStack();
  const storage = backendOf(libsqlStorage(stack.adopt(createClient({ url: ":memory:" }), (client) => client.close())));
  await storage.migrate();
  const claims = { limits: [] as number[], failsAbove: Infinity };
  const claim = storage.claim.bind(storage);
  storage.claim = (request, within) => {
    claims.limits.push(request.limit);
    return request.limit > claims.failsAbove ? Promise.reject(new Error("too large")) : claim(request, within);
  };
  const delivered: number[] = [];
  const clock = new ManualClock();
  const receivers = [receiver(Placed, "book", (n) => void delivered.push(n))];
  const outbox = stack.use(buildOutbox({ storage, receivers, settings }, clock));
  const stop = new AbortController();
  stack.adopt(runRelay(outbox, { ...options, signal: stop.signal }), async (relay) => {
    stop.abort();
    await relay;
  });
  let fired = 0;
  return {
    claims,
    /** Delivers a backlog, and checks that every event has arrived once and in order. */
    async drain(count: number, whileWaiting: () => void = () => {}): Promise<void> {
      const events = Array.from({ length: count }, () => Placed(fired++));
      await outbox.transaction((tx) => fireAll(tx, events));
      await waitFor(() => (whileWaiting(), delivered.length >= fired), { what: "the backlog" });
      assert.deepEqual(delivered, Array.from({ length: fired }, (_, n) => n));
    },
    clock,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

describe("a relay with a backlog", () => {
  it("claims more than 100 rows at a time by default, and keeps the order", async () => {
    await using relay = await givenRelay();
    // A machine that stalls makes the relay release rows and claim fewer for a while.
    for (let i = 0; i < 20 && Math.max(...relay.claims.limits) <= 100; i++) await relay.drain(500);
    assert.equal(relay.claims.limits[0], 100);
    const largest = Math.max(...relay.claims.limits);
    assert.ok(largest > 100 && largest <= 1000, `the largest claim asked for ${largest} rows`);
  });

  for (
    const [where, settings, options] of [["setting", { batchSize: 100 }, {}], ["option", {}, {
      batchSize: 100,
    }]] as const
  ) {
    it(`never claims more than the ${where} batchSize`, async () => {
      await using relay = await givenRelay(settings, options);
      await relay.drain(500);
      assert.equal(Math.max(...relay.claims.limits), 100);
    });
  }

  it("goes on with small claims if the database rejects large ones", async () => {
    await using relay = await givenRelay();
    relay.claims.failsAbove = 100;
    // Ends the backoff after a rejected claim.
    await relay.drain(500, () => {
      if (relay.claims.limits.at(-1)! > 100) relay.clock.advance({ milliseconds: 200 });
    });
  });
});
