import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { event, fireAll, receiver, runRelay } from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import { buildOutbox } from "../../../src/outbox.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { ManualClock } from "../../../src/testing/manual_clock.ts";
import { temporaryFile } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { announceForRelay } from "../../../src/maintenance/maintenance_loop.ts";

const Placed = event<number>("orders.placed");
const BACKLOG = 5000;
/** One write in progress, one write's worth waiting, and two claims. */
const MAX_UNRECORDED = 4000;
const everyEvent = Array.from({ length: BACKLOG }, (_, n) => n);

/** A relay that has claimed what it will of a backlog, while its first write of outcomes hangs. */
async function givenHungWrite({ isOrphaned = false } = {}) {
  await using stack = new AsyncDisposableStack();
  const storage = backendOf(libsqlStorage(stack.adopt(createClient({ url: ":memory:" }), (client) => client.close())));
  await storage.migrate();
  const clock = new ManualClock();
  const delivered: number[] = [];
  const receivers = [receiver(Placed, "book", (n) => void delivered.push(n))];
  const firing = stack.use(buildOutbox({ storage, receivers }, clock));
  await firing.transaction((tx) => fireAll(tx, everyEvent.map((n) => Placed(n))));

  const write = Promise.withResolvers<void>();
  const counts = { claimed: 0, recorded: 0, writes: 0, announcements: 0, pollsSinceClaim: 0 };
  const [claim, settle] = [storage.claim.bind(storage), storage.settle.bind(storage)];
  storage.claim = async (...args) => {
    const rows = await claim(...args);
    counts.claimed += rows.length;
    counts.pollsSinceClaim = 0;
    return rows;
  };
  storage.settle = async (...args) => {
    if (++counts.writes === 1) await write.promise;
    const answers = await settle(...args);
    counts.recorded += args[0].filter(({ settlement }) => settlement.kind !== "released").length;
    return answers;
  };
  const announce = storage.announce.bind(storage);
  storage.announce = (...args) => {
    counts.announcements++;
    return announce(...args);
  };

  const withoutReceiver = { storage, receivers: [receiver(Placed, "other", () => {})] };
  const outbox = isOrphaned ? stack.use(buildOutbox(withoutReceiver, clock)) : firing;
  const core = coreOf(outbox, "the test");
  // A process may orphan rows only after it has announced its own receivers for 15 minutes.
  for (let minute = 0; isOrphaned && minute < 20; minute++) {
    await announceForRelay(core);
    clock.advance({ minutes: 1 });
  }
  const stop = new AbortController();
  const running = runRelay(outbox, { signal: stop.signal });
  stack.defer(async () => {
    write.resolve();
    stop.abort();
    await running;
  });

  // The claim loop extends its watchdog at each poll, which shows that it waits and is not merely slow.
  await waitFor(() => counts.claimed > 0, { what: "the first claim" });
  const watchdog = core.liveness.relays[0]!.loops.find(({ name }) => name === (isOrphaned ? "upkeep" : "deliver"))!;
  const extend = watchdog.extend.bind(watchdog);
  watchdog.extend = () => {
    counts.pollsSinceClaim++;
    extend();
  };
  const isWaiting = () => isOrphaned ? watchdog.isWaiting : counts.pollsSinceClaim > 3;
  await waitFor(() => isWaiting() || counts.claimed >= BACKLOG, { what: "the last claim" });
  assert.ok(counts.claimed <= MAX_UNRECORDED, `${counts.claimed} rows were claimed`);
  return Object.assign(stack.move(), { counts, delivered, write, clock, core, watchdog, stop, running });
}

describe("a relay whose write of outcomes hangs", () => {
  it("stops claiming, and delivers the rest once the write ends", async () => {
    await using relay = await givenHungWrite();
    relay.write.resolve();
    await waitFor(() => relay.counts.recorded === BACKLOG, { what: "all outcomes" });
    assert.deepEqual(relay.delivered.sort((a, b) => a - b), everyEvent);
  });

  it("stops claiming orphans, and marks the rest once the write ends", async () => {
    await using relay = await givenHungWrite({ isOrphaned: true });
    relay.write.resolve();
    await waitFor(() => relay.counts.recorded === BACKLOG, { what: "all outcomes" });
    assert.deepEqual(relay.delivered, []);
  });

  it("still announces its receivers, so that other relays do not orphan their rows", async () => {
    await using relay = await givenHungWrite({ isOrphaned: true });
    const { claimed, announcements } = relay.counts;
    relay.clock.advance({ minutes: 1 });
    await waitFor(() => relay.counts.announcements > announcements && relay.watchdog.isWaiting, { what: "a round" });
    assert.equal(relay.counts.announcements, announcements + 1);
    assert.equal(relay.counts.claimed, claimed);
  });

  it("backs off if the write fails, and then recovers", async () => {
    await using relay = await givenHungWrite();
    relay.write.reject(new Error("connection lost"));
    await waitFor(() => relay.core.liveness.databaseError && relay.watchdog.isWaiting, { what: "the backoff" });
    relay.clock.advance({ seconds: 1 });
    await waitFor(() => relay.counts.recorded === BACKLOG, { what: "all outcomes" });
    assert.deepEqual(relay.delivered.sort((a, b) => a - b), everyEvent);
  });

  it("claims nothing more when it is stopped, and records what it delivered", async () => {
    await using relay = await givenHungWrite();
    const { claimed } = relay.counts;
    relay.stop.abort();
    await waitFor(() => relay.watchdog.isWaiting, { what: "the end of the claim loop" });
    relay.write.resolve();
    await relay.running;
    assert.equal(relay.counts.claimed, claimed);
    assert.equal(relay.counts.recorded, relay.delivered.length);
  });
});

describe("a relay whose hand-over of an ordering key hangs", () => {
  it("records the successes that follow the first 1,000", async () => {
    await using stack = new AsyncDisposableStack();
    // An in-memory database has one slot, and so no hand-overs.
    const { url } = stack.use(temporaryFile());
    const storage = backendOf(libsqlStorage(stack.adopt(createClient({ url }), (client) => client.close())));
    await storage.migrate();
    const Changed = event<number>("orders.changed", { key: (n) => String(n) });
    const receivers = [receiver(Changed, "book", () => {}, { ordered: true })];
    const outbox = stack.use(buildOutbox({ storage, receivers }, new ManualClock()));
    const fireKeys = (keys: number[]) => outbox.transaction((tx) => fireAll(tx, keys.map((n) => Changed(n))));
    const firstWrite = Promise.withResolvers<void>();
    const counts = { writes: 0, recorded: 0 };
    const settle = storage.settle.bind(storage);
    storage.settle = async (...args) => {
      if (++counts.writes === 1) await firstWrite.promise;
      const answers = await settle(...args);
      counts.recorded += args[0].filter(({ settlement }) => settlement.kind === "succeeded").length;
      return answers;
    };
    const stop = new AbortController();
    stack.adopt(runRelay(outbox, { signal: stop.signal }), async (relay) => {
      firstWrite.resolve();
      stop.abort();
      await relay;
    });

    await fireKeys([0]);
    await waitFor(() => counts.writes === 1, { what: "the hand-over" });
    await fireKeys(everyEvent.slice(1, 1101));
    // After a claim that finds only busy keys, the relay sleeps until its next poll, which this clock never brings.
    await waitFor(() => storage.wake().then(() => counts.recorded >= 100), { what: "the successes that bypass it" });
    assert.equal(counts.recorded, 100);
    firstWrite.resolve();
    await waitFor(() => counts.recorded === 1101, { what: "all outcomes" });
  });
});
