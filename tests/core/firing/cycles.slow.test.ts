import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  deliverPending,
  type DeliveryContext,
  drainOutbox,
  fire,
  fireAll,
  type Outbox,
  receiver,
} from "../../../mod.ts";
import { upTo } from "../../suite/outbox/given.ts";
import { assertRollsBack, CYCLE, onCommit, open, Ping, ping, Pong, recordLogsOf, stopCycles } from "./cycles.ts";

async function owed({ storage }: Outbox): Promise<number> {
  return (await storage.findDeliveries({})).filter(({ status }) => status === "pending").length;
}

describe("a cycle of receivers", () => {
  const ways: Record<string, (ctx: DeliveryContext) => unknown> = {
    "fires into its transaction": async (ctx) => fire(await ctx.transaction(), ping),
    "fires in a savepoint": async (ctx) => (await ctx.transaction()).savepoint((tx) => fire(tx, ping)),
    "fires again after the error": (ctx) => fire(ctx, ping).catch(() => fire(ctx, ping)),
    "fires twice at once": (ctx) => Promise.all([fire(ctx, ping), fire(ctx, ping)]),
    "fires twice and awaits neither": (ctx) => void [fire(ctx, ping), fire(ctx, ping)],
  };
  for (const [way, echo] of Object.entries(ways)) {
    it(`rolls back if an inline receiver ${way}`, () => assertRollsBack(echo));
  }

  it("skips only the on-commit receiver that repeats, and keeps durable work", async () => {
    let seen = 0;
    await using outbox: Outbox = open([
      receiver(Ping, "echo", () => outbox.transaction((tx) => fireAll(tx, [ping, ping])), onCommit),
      receiver(Ping, "watch", () => void seen++, onCommit),
      receiver(Ping, "durable", () => {}),
    ], stopCycles);
    const logs = await recordLogsOf(outbox);
    await fire(outbox, ping);
    assert.deepEqual([seen, await owed(outbox)], [2001, 2001]);
    assert.deepEqual(logs.lines("error", "firing").map((line) => CYCLE.test(line)), [true]);
  });

  it("finishes a deep tree of concurrent inline calls by default, with one warning", async () => {
    let leaves = 0;
    await using outbox = open([receiver(Ping, "echo", async ({ depth }, ctx) => {
      if (depth === 14) return void leaves++;
      await Promise.all(upTo(2).map(() => fire(ctx, Ping({ depth: depth + 1 }))));
    }, { mode: "inline" })]);
    const logs = await recordLogsOf(outbox);
    await fire(outbox, Ping({ depth: 0 }));
    assert.equal(leaves, 2 ** 14);
    assert.deepEqual(logs.problems().map((line) => CYCLE.test(line)), [true]);
  });

  it("warns once by default, wherever the cycle begins", async () => {
    await using outbox = open([
      receiver(Ping, "echo", (payload, ctx) => fire(ctx, Pong(payload)), onCommit),
      receiver(Pong, "answer", ({ depth }, ctx) => depth < 510 && fire(ctx, Ping({ depth: depth + 1 })), onCommit),
    ]);
    const logs = await recordLogsOf(outbox);
    await fire(outbox, ping);
    await fire(outbox, Pong({ depth: 1 }));
    assert.deepEqual(logs.problems().map((line) => line.includes("stopCycles")), [true]);
  });

  it("warns by default of a second cycle, even in a receiver that led to the first", async () => {
    await using outbox = open([
      receiver(Ping, "echo", ({ depth }, ctx) => depth < 1010 && fire(ctx, Ping({ depth: depth + 1 })), onCommit),
      receiver(Pong, "answer", ({ depth }, ctx) => {
        return depth < 1010 && fire(ctx, depth === 0 ? ping : Pong({ depth: depth + 1 }));
      }, onCommit),
    ]);
    const logs = await recordLogsOf(outbox);
    await fire(outbox, Pong({ depth: 0 }));
    await fire(outbox, Pong({ depth: 1 }));
    assert.deepEqual(logs.problems().map((line) => /receiver "(\w+)"/.exec(line)?.[1]), ["echo", "answer"]);
  });

  it("logs each skipped receiver once, whichever path leads to it", async () => {
    let next = Ping;
    await using outbox = open([
      receiver(Ping, "echo", (payload, ctx) => fire(ctx, next(payload)), onCommit),
      receiver(Pong, "answer", (_, ctx) => fire(ctx, ping), onCommit),
    ], stopCycles);
    const logs = await recordLogsOf(outbox);
    await fire(outbox, ping);
    next = Pong;
    await fire(outbox, ping);
    assert.equal(logs.problems().length, 1);
    await fire(outbox, Pong({ depth: 1 }));
    assert.deepEqual(logs.problems().map((line) => /skipped \(.*?"(\w+)"\)/.exec(line)?.[1]), ["echo", "answer"]);
  });

  it("leaves an eager delivery owed, from which the chain goes on", async () => {
    let reached = 0;
    await using outbox = open([receiver(Ping, "echo", async ({ depth }, ctx) => {
      if ((reached = depth) < 1100) await fire(ctx, Ping({ depth: depth + 1 }));
    }, { eager: true })], stopCycles);
    const logs = await recordLogsOf(outbox);
    await fire(outbox, ping);
    assert.deepEqual([reached, await owed(outbox)], [1000, 1]);
    assert.match(logs.lines("warning", "firing").join(), CYCLE);
    await deliverPending(outbox);
    assert.deepEqual([reached, await owed(outbox)], [1100, 0]);
  });

  it("ends at its eager receiver, even if an on-commit receiver reaches the limit first", async () => {
    let reached = 0;
    await using outbox = open([
      receiver(Ping, "echo", (payload, ctx) => fire(ctx, Pong(payload)), onCommit),
      receiver(Pong, "answer", async ({ depth }, ctx) => {
        if ((reached = depth) < 510) await fire(ctx, Ping({ depth: depth + 1 }));
      }, { eager: true }),
    ], stopCycles);
    await fire(outbox, ping);
    assert.deepEqual([reached, await owed(outbox)], [500, 1]);
    await deliverPending(outbox);
    assert.equal(reached, 510);
  });

  it("returns if an eager receiver fires two events", async () => {
    await using outbox = open(
      [receiver(Ping, "echo", (_, ctx) => fireAll(ctx, [ping, ping]), { eager: true })],
      stopCycles,
    );
    await fire(outbox, ping);
    assert.ok(await owed(outbox) > 0);
  });

  for (const eager of [false, true]) {
    for (const mode of ["inline", "on-commit", "durable"] as const) {
      it(`is named but drained to its end, with modes ${eager ? "eager" : "durable"} and ${mode}`, async () => {
        let reached = 0;
        await using outbox = open([
          receiver(Ping, "echo", (payload, ctx) => fire(ctx, Pong(payload)), { eager }),
          receiver(Pong, "answer", async ({ depth }, ctx) => {
            if ((reached = depth) < 1010) await fire(ctx, Ping({ depth: depth + 1 }));
          }, { mode }),
        ], stopCycles);
        const logs = await recordLogsOf(outbox);
        await fire(outbox, ping);
        await drainOutbox(outbox);
        assert.match(logs.problems().join(), /cycle of receivers .*receiver "(echo|answer)"/);
        assert.equal(reached, 1010);
      });
    }
  }

  for (const mode of ["inline", "on-commit", "durable"] as const) {
    it(`is not seen in a wide fan-out to ${mode} receivers`, async () => {
      const width = mode === "inline" ? 11_000 : 1_100;
      let calls = 0;
      await using outbox = open([receiver(Ping, "echo", async ({ depth }, ctx) => {
        calls++;
        if (depth === 1) await Promise.all(upTo(width).map(() => fire(ctx, Ping({ depth: 2 }))));
      }, { mode })], { ...stopCycles, batchSize: 1 });
      await fire(outbox, ping);
      await drainOutbox(outbox);
      assert.equal(calls, width + 1);
    });
  }

  for (const afterCommit of ["await", "background"] as const) {
    it(`goes on if no caller waits for it, with afterCommit "${afterCommit}"`, async () => {
      const done = Promise.withResolvers<void>();
      await using outbox: Outbox = open([receiver(Ping, "echo", ({ depth }): unknown => {
        const next = () => fire(outbox, Ping({ depth: depth + 1 }));
        if (depth === 1100) return done.resolve();
        return afterCommit === "await" ? void setTimeout(next) : next().then(() => done.promise);
      }, onCommit)], { ...stopCycles, afterCommit });
      await fire(outbox, ping);
      await done.promise;
    });
  }
});
