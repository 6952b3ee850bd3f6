import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createOutbox, erase, fire, type Outbox, receiver } from "../../../mod.ts";
import { targetDigest } from "../../../src/storage/contract/keys.ts";
import { change, Changed } from "../../suite/outbox/operations/erase_given.ts";
import { type Locks, openLocks } from "./locks.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { deliveryQueries } from "../../../src/operations/inspect/delivery_queries.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

const ZOE = { key: "key-zoe" };

function outboxOf({ storage }: Locks, targets: string[] = ["zoe-1", "zoe-2"]): Outbox {
  const hooks = receiver(Changed, "hooks", () => {}, { ordered: true, targets: () => targets });
  return createOutbox({ storage, receivers: [hooks] });
}

describe("an erasure beside locks on MySQL", () => {
  it("frees the dedupe key, and leaves no digest of a target", async () => {
    await using given = await openLocks();
    const outbox = outboxOf(given);
    const id = await change(outbox, "zoe");
    await erase(outbox, ZOE);
    assert.deepEqual(await given.query("select payload from owed_events"), [{ payload: "null " }]);
    assert.deepEqual(await given.query("select 1 from owed_dedupe_keys"), []);
    const rows = JSON.stringify(await given.query("select * from owed_deliveries"));
    assert.doesNotMatch(rows, new RegExp(`zoe|${targetDigest("zoe-1")}|${targetDigest("zoe-2")}`));
    const counts = await backendOf(given.storage).queries(deliveryQueries).targets({});
    assert.deepEqual(counts.map(({ target, cancelled }) => [target, cancelled]), [["[erased]", 2]]);
    assert.notEqual(await change(outbox, "zoe"), id);
  });

  it("waits for an event that is locked, as by a replay", async () => {
    await using given = await openLocks();
    const outbox = outboxOf(given);
    await change(outbox, "zoe");
    const { erasing } = await given.rival(async (say) => {
      await say("select 1 from owed_events for update");
      const erasing = erase(outbox, ZOE);
      await given.lockWaiters(1);
      return { erasing };
    });
    const { cancelled, running } = await erasing;
    assert.deepEqual([cancelled, running], [2, 0]);
  });

  for (const targets of [["zoe-1"], []]) {
    it(`reports an event with ${targets.length} deliveries whose dedupe key a transaction holds`, async () => {
      await using given = await openLocks();
      const outbox = outboxOf(given, targets);
      await change(outbox, "zoe");
      await outbox.transaction(async (tx) => {
        await fire(tx, Changed({ user: "zoe", step: 1 }), { dedupeKey: "zoe-1", onDuplicate: "ignore" });
        const { cancelled, running } = await erase(outbox, ZOE);
        assert.deepEqual([cancelled, running], [0, 1]);
      });
      const { events, cancelled, running } = await erase(outbox, ZOE);
      assert.deepEqual([events, cancelled, running], [1, targets.length, 0]);
    });
  }

  it("skips a locked delivery, and erases it on the next run", async () => {
    await using given = await openLocks();
    const outbox = outboxOf(given);
    await change(outbox, "zoe");
    await given.rival(async (say) => {
      await say("select 1 from owed_deliveries where id = 1 for update");
      const { cancelled, running } = await erase(outbox, ZOE);
      assert.deepEqual([cancelled, running], [1, 1]);
    });
    const { cancelled, running } = await erase(outbox, ZOE);
    assert.deepEqual([cancelled, running], [1, 0]);
  });

  it("reports a locked dead message or rank, and erases it on the next run", async () => {
    await using given = await openLocks();
    const { storage } = given;
    const message = { consumer: "billing", messageId: "1", topic: "users", version: 1, key: "key-zoe" };
    const asDead = { attempts: 1, maxAttempts: 1, reason: "permanent", error: "no" } as const;
    await backendOf(storage).inbox.deadLetter({ ...message, body: new Uint8Array(1), headers: {} }, asDead);
    await backendOf(storage).transaction((tx) => backendOf(storage).inbox.rank(tx, message, 1n));
    const outbox = outboxOf(given);
    await given.rival(async (say) => {
      await say("select * from owed_dead_messages, owed_ranks for update");
      assert.equal((await erase(outbox, ZOE)).running, 2);
    });
    const { messages, running } = await erase(outbox, ZOE);
    assert.deepEqual([messages, running, await backendOf(storage).queries(messageQueries).dead({ limit: 1 })], [
      2,
      0,
      [],
    ]);
  });
});
