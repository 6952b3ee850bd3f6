import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  createOutbox,
  deliverPending,
  type DeliveryContext,
  fire,
  fireAll,
  type Outbox,
  receiver,
} from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { fireSync, sqliteStorage } from "../../../src/sqlite.ts";
import { upTo } from "../../suite/outbox/given.ts";
import { builtinDrivers } from "../../suite/storage/open_builtin_sqlite.ts";
import { temporaryFile } from "../../support/databases.ts";
import { turn, waitFor } from "../../support/wait_for.ts";
import { assertRollsBack, CYCLE, onCommit, open, Ping, ping, Pong, recordLogsOf } from "./cycles.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

async function owed({ storage }: Outbox): Promise<number> {
  return (await backendOf(storage).findDeliveries({})).filter(({ status }) => status === "pending").length;
}

describe("a cycle of receivers", () => {
  const ways: Record<string, (ctx: DeliveryContext) => unknown> = {
    "does not await its fire": (ctx) => void fire(ctx, ping),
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
    ]);
    const logs = await recordLogsOf(outbox);
    await fire(outbox, ping);
    assert.deepEqual([seen, await owed(outbox)], [2001, 2001]);
    assert.deepEqual(logs.lines("error", "firing").map((line) => CYCLE.test(line)), [true]);
  });

  it("finishes a deep tree of concurrent inline calls with stopCycles: false", async () => {
    let leaves = 0;
    await using outbox = open([receiver(Ping, "echo", async ({ depth }, ctx) => {
      if (depth === 14) return void leaves++;
      await Promise.all(upTo(2).map(() => fire(ctx, Ping({ depth: depth + 1 }))));
    }, { mode: "inline" })], { stopCycles: false });
    const logs = await recordLogsOf(outbox);
    await fire(outbox, Ping({ depth: 0 }));
    assert.deepEqual([leaves, logs.problems()], [2 ** 14, []]);
  });

  it("logs each skipped receiver once, whichever path leads to it", async () => {
    let next = Ping;
    await using outbox = open([
      receiver(Ping, "echo", (payload, ctx) => fire(ctx, next(payload)), onCommit),
      receiver(Pong, "answer", (_, ctx) => fire(ctx, ping), onCommit),
    ]);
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
    }, { eager: true })]);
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
    ]);
    await fire(outbox, ping);
    assert.deepEqual([reached, await owed(outbox)], [500, 1]);
    await deliverPending(outbox);
    assert.equal(reached, 510);
  });

  it("returns if an eager receiver fires two events", async () => {
    await using outbox = open(
      [receiver(Ping, "echo", (_, ctx) => fireAll(ctx, [ping, ping]), { eager: true })],
    );
    await fire(outbox, ping);
    assert.ok(await owed(outbox) > 0);
  });

  for (const eager of [false, true]) {
    for (const mode of ["inline", "on-commit", "durable"] as const) {
      it(`is drained to its end if it has one, with modes ${eager ? "eager" : "durable"} and ${mode}`, async () => {
        let reached = 0;
        await using outbox = open([
          receiver(Ping, "echo", (payload, ctx) => fire(ctx, Pong(payload)), { eager }),
          receiver(Pong, "answer", async ({ depth }, ctx) => {
            if ((reached = depth) < 510) await fire(ctx, Ping({ depth: depth + 1 }));
          }, { mode }),
        ]);
        await fire(outbox, ping);
        await drainOutbox(outbox);
        assert.equal(reached, 510);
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
      }, { mode })], { batchSize: 1 });
      await fire(outbox, ping);
      await drainOutbox(outbox);
      assert.equal(calls, width + 1);
    });
  }

  for (const width of [1, 2, 20]) {
    it(`fails drainOutbox, if a durable receiver fires ${width} of its events`, async () => {
      await using outbox = open([receiver(Ping, "echo", (_, ctx) => fireAll(ctx, upTo(width).map(() => ping)))]);
      await fire(outbox, ping);
      await assert.rejects(drainOutbox(outbox), { name: "RangeError", message: CYCLE });
      assert.ok(await owed(outbox) > 0);
    });
  }

  for (const width of [1, 2]) {
    const echo = (_: unknown, ctx: DeliveryContext) => fireAll(ctx, upTo(width).map(() => ping));
    const unawaited: Record<string, () => Outbox> = {
      "runs in the background": () => open([receiver(Ping, "echo", echo, onCommit)], { afterCommit: "background" }),
      "does not await its fire": () =>
        open([receiver(Ping, "echo", (_, ctx) => upTo(width).forEach(() => fire(ctx, ping)), onCommit)]),
    };
    for (const [way, openOutbox] of Object.entries(unawaited)) {
      it(`stops an on-commit receiver that fires ${width} of its events and ${way}`, async () => {
        await using outbox = openOutbox();
        const logs = await recordLogsOf(outbox);
        await fire(outbox, ping);
        await waitFor(() => CYCLE.test(logs.lines("error", "firing").join()), { what: "the end of the cycle" });
        // Waits behind the fires that were already queued.
        await outbox.transaction(() => {});
      });
    }
  }

  it("stops an on-commit receiver that fires two events with fireSync", async () => {
    await using file = temporaryFile();
    const connect = () => {
      const db = builtinDrivers[0].connect(file.path);
      db.exec("pragma synchronous = off");
      return db;
    };
    using db = connect();
    const echo = (): void => {
      db.exec("begin");
      for (const _ of upTo(2)) fireSync(outbox, db, ping);
      db.exec("commit");
    };
    const receivers = [receiver(Ping, "echo", echo, onCommit)];
    await using outbox: Outbox = createOutbox({ storage: sqliteStorage(connect), receivers });
    await outbox.storage.migrate();
    const logs = await recordLogsOf(outbox);
    echo();
    await waitFor(() => CYCLE.test(logs.lines("error", "firing").join()), { what: "the end of the cycle" });
  });

  it("ends deliverPending, and leaves the next step owed", async () => {
    await using outbox = open([receiver(Ping, "echo", (_, ctx) => fire(ctx, ping))]);
    const logs = await recordLogsOf(outbox);
    await fire(outbox, ping);
    assert.deepEqual([await deliverPending(outbox), await owed(outbox)], [{ succeeded: 1001 }, 1]);
    assert.match(logs.lines("warning", "delivery").join(), CYCLE);
  });

  it("goes on if a receiver schedules its next run with a timer", async () => {
    const done = Promise.withResolvers<void>();
    await using outbox: Outbox = open([receiver(Ping, "echo", ({ depth }) => {
      if (depth === 1010) done.resolve();
      else void turn().then(() => fire(outbox, Ping({ depth: depth + 1 })));
    }, onCommit)]);
    await fire(outbox, ping);
    await done.promise;
  });
});
