import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { describe } from "node:test";
import {
  createOutbox,
  deliverPending,
  event,
  fireAll,
  type Receiver,
  receiver,
  RetryAfter,
  runRelay,
  type RunRelayOptions,
  type Settings,
} from "../../../mod.ts";
import { sqliteStorage } from "../../../src/storage/sqlite/builtin.ts";
import { takeTime, turn, waitFor } from "../../support/wait_for.ts";
import { followVirtualTime, itInVirtualTime } from "../../support/virtual_time.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

const Placed = event<string>("orders.placed");
const Shipped = event<string>("orders.shipped");
/** The target of "a1" is "a". */
const targets = (name: string): string[] => [name[0]!];

/** An outbox that never polls during a test. Its database claims to allow concurrent deliveries. */
async function given(receivers: Receiver[], settings: Settings = {}) {
  const stack = new AsyncDisposableStack();
  const storage = backendOf(sqliteStorage(() => followVirtualTime(new DatabaseSync(":memory:"))));
  await storage.migrate();
  Object.defineProperty(storage, "capabilities", { value: { ...storage.capabilities, maxConcurrency: 10 } });
  const outbox = stack.use(createOutbox({ storage, receivers, settings: { poll: { minutes: 10 }, ...settings } }));
  const counts = { releases: 0 };
  const settle = storage.settle.bind(storage);
  storage.settle = (group, ...rest) => {
    counts.releases += group.filter(({ settlement }) => settlement.kind === "released").length;
    return settle(group, ...rest);
  };
  return {
    storage,
    outbox,
    counts,
    fire: (...events: Parameters<typeof fireAll>[1][number][]) => outbox.transaction((tx) => fireAll(tx, events)),
    startRelay(options: RunRelayOptions = {}): void {
      const stop = new AbortController();
      stack.adopt(runRelay(outbox, { ...options, signal: stop.signal }), async (relay) => {
        stop.abort();
        await relay;
      });
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

/** A handler that waits until it is disposed of. */
function blocking() {
  const started: string[] = [];
  const { promise, resolve } = Promise.withResolvers<void>();
  return { started, handle: (name: string) => (started.push(name), promise), [Symbol.dispose]: resolve };
}

describe("a relay with one slot", () => {
  itInVirtualTime("keeps due order across targets although slots are reserved", async () => {
    const seen: string[] = [];
    const book = receiver(Placed, "book", (name) => void seen.push(name), { targets, concurrency: 10 });
    await using app = await given([book], { reservedSlots: 2 });
    const names = [...Array.from({ length: 9 }, (_, n) => `a${n}`), "b1"];
    await app.fire(...names.map((name) => Placed(name)));
    app.startRelay({ concurrency: 1 });
    await waitFor(() => seen.length === names.length, { what: "all deliveries" });
    assert.deepEqual(seen, names);
  });

  itInVirtualTime("does not spend one of its passes on a claim that it sent ahead and released", async () => {
    const seen: string[] = [];
    const book = receiver(Placed, "book", async (name) => {
      if (seen.push(name) === 1) await waitFor(() => app.counts.releases > 0, { what: "a release" });
    });
    await using app = await given([book]);
    await app.fire(...["a1", "a2", "a3", "a4"].map((name) => Placed(name)));
    await runRelay(app.outbox, { concurrency: 1, batchSize: 2, passes: 2 });
    assert.deepEqual(seen.slice(0, 2), ["a1", "a2"]);
  });
});

describe("a target that has all but the reserve of its receiver's concurrency", () => {
  itInVirtualTime("is claimed when its eager delivery ends", async () => {
    const handler = blocking();
    const book = receiver(Placed, "book", handler.handle, { targets, concurrency: 2, eager: true });
    await using app = await given([book]);
    // Eager delivery keeps the reserve only while a relay runs.
    await backendOf(app.storage).queries(heartbeatQueries).write(
      "other",
      JSON.stringify({ kind: "relay", receivers: ["book"] }),
      60_000,
    );
    let firing: Promise<unknown>;
    {
      using _ = handler;
      firing = app.fire(Placed("a1"), Placed("a2"));
      await waitFor(() => app.counts.releases > 0, { what: "the surplus" });
      app.startRelay();
      await takeTime(200);
    }
    await firing;
    await waitFor(() => handler.started.length === 2, { what: "the second delivery" });
    assert.deepEqual(handler.started, ["a1", "a2"]);
  });
});

describe("deliverPending with a limit", () => {
  itInVirtualTime("gives a receiver with limits for its targets the share that others leave", async () => {
    const seen: string[] = [];
    const book = receiver(Placed, "book", (name) => void seen.push(name), { targets, perTarget: { concurrency: 1 } });
    await using app = await given([book, receiver(Shipped, "track", () => {})]);
    await app.fire(...["a1", "a2", "b1", "b2", "c1", "c2", "d1", "d2"].map((name) => Placed(name)));
    assert.deepEqual(await deliverPending(app.outbox, { limit: 4 }), { succeeded: 4 });
    assert.deepEqual(seen, ["a1", "b1", "c1", "d1"]);
  });
});

describe("a claim of several queries", () => {
  itInVirtualTime("releases the rows of the earlier ones if one fails", async () => {
    const receivers = [receiver(Placed, "book", () => {}), receiver(Shipped, "track", () => {}, { concurrency: 1 })];
    await using app = await given(receivers);
    await app.fire(Placed("a1"), Shipped("b1"));
    const claim = backendOf(app.storage).claim.bind(app.storage);
    let claims = 0;
    backendOf(app.storage).claim = (...args) =>
      ++claims === 2 ? Promise.reject(new Error("timed out")) : claim(...args);
    await assert.rejects(deliverPending(app.outbox), /timed out/);
    assert.deepEqual(await deliverPending(app.outbox), { succeeded: 2 });
  });
});

describe("a delivery that has a slot, but waits until outcomes can be recorded again", () => {
  itInVirtualTime("does not start if its lane was suspended meanwhile", async () => {
    const started: string[] = [];
    const [failed, throttled] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const book = receiver(Placed, "book", async (name) => {
      started.push(name);
      if (name === "succeeds") await waitFor(() => started.includes("defers"), { what: "the second delivery" });
      if (name === "holds the slot") await failed.promise.then(turn);
      if (name !== "defers") return;
      await throttled.promise;
      throw new RetryAfter({ hours: 1 }, { counts: false, pauses: true });
    }, { giveUpAfter: { days: 1 } });
    await using app = await given([book]);
    const { settle } = backendOf(app.storage);
    using repair = new DisposableStack();
    repair.defer(() => (backendOf(app.storage).settle = settle, failed.resolve(), throttled.resolve()));
    backendOf(app.storage).settle = (group, ...rest) => {
      if (group.every(({ settlement }) => settlement.kind === "released")) return settle(group, ...rest);
      failed.resolve();
      return Promise.reject(new Error("full"));
    };
    await app.fire(...["succeeds", "defers", "holds the slot", "waits"].map((name) => Placed(name)));
    app.startRelay({ concurrency: 2 });
    await failed.promise;
    await takeTime(100);
    throttled.resolve();
    await turn();
    repair.dispose();
    await waitFor(async () => (await backendOf(app.storage).queries(monitorQueries).health()).claimed === 0, {
      what: "the claims to end",
    });
    assert.equal(started.includes("waits"), false);
  });
});
