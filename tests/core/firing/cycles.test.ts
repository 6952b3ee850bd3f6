import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { consumer, fire, fireAll, handle, receiveMessage, receiver } from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { assertRollsBack, CYCLE, open, Ping, ping, recordLogsOf } from "./cycles.ts";

describe("a receiver that pages through work runs to its end", () => {
  for (const mode of ["inline", "on-commit", "durable"] as const) {
    it(`if it is ${mode}`, async () => {
      let reached = 0;
      await using outbox = open([receiver(Ping, "echo", async ({ depth }, ctx) => {
        if ((reached = depth) < 990) await fire(ctx, Ping({ depth: depth + 1 }));
      }, { mode })]);
      const logs = await recordLogsOf(outbox);
      await fire(outbox, ping);
      await drainOutbox(outbox);
      assert.deepEqual([reached, logs.problems()], [990, []]);
    });
  }
});

describe("a cycle rolls back if an inline receiver", () => {
  it("fires into its context", () => assertRollsBack((ctx) => fire(ctx, ping)));
  it("fires two events", () => assertRollsBack((ctx) => fireAll(ctx, [ping, ping])));
});

describe("the log", () => {
  it("names an inline cycle that fails a consumer's handler, once", async () => {
    await using outbox = open([receiver(Ping, "echo", (_, ctx) => fire(ctx, ping), { mode: "inline" })]);
    const logs = await recordLogsOf(outbox);
    const handlers = { ping: handle(Ping, (_, ctx) => fire(ctx, ping)) };
    // The second call would retry the first message if that were due.
    const pings = consumer("pings", {
      outbox,
      handlers,
      retry: { backoff: { base: { days: 24 }, cap: { days: 24 } } },
    });
    for (const id of [crypto.randomUUID(), crypto.randomUUID()]) {
      const body = new TextEncoder().encode(JSON.stringify({ event_id: id, version: 1, payload: { depth: 1 } }));
      assert.equal(await receiveMessage(pings, { topic: "ping", id, key: null, headers: {}, body }), "parked");
    }
    assert.deepEqual(logs.problems().map((line) => CYCLE.test(line)), [true, false, false]);
  });
});
