import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Consumer, consumer, type ConsumerOptions, handle, receiveMessage, retryParked } from "../../../mod.ts";
import { LockConflict } from "../../../src/storage/contract/inbox.ts";
import { message, OrderPlaced, raw } from "../../suite/consuming/samples.ts";
import { parkDue } from "../../suite/consuming/park_due.ts";
import { Checkpoint } from "../../suite/outbox/operations/erase_given.ts";
import { type Locks, openLocks, type Say } from "./locks.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { summaryQueries } from "../../../src/operations/summaries/queries.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

const LATER = { backoff: { base: { days: 24 }, cap: { days: 24 } } };

function billing(given: Locks, work: (say: Say) => unknown, options: Partial<ConsumerOptions> = {}): Consumer {
  const handler = handle(OrderPlaced, (_, ctx) => work((sql) => (ctx.client as { query: Say }).query(sql)));
  return consumer("billing", {
    storage: given.storage,
    handlers: { "order.placed": handler },
    retry: LATER,
    ...options,
  });
}

async function states(given: Locks): Promise<string[]> {
  const rows = await given.query("select status, attempts, lapses from owed_inbox order by message_id");
  return rows.map(({ status, attempts, lapses }) => `${status} ${attempts}${lapses === 0 ? "" : " lapsed"}`);
}

/** Returns the call that runs the handler, either on arrival or in a retry. */
async function attemptOf(one: Consumer, isRetry: boolean): Promise<() => Promise<string | undefined>> {
  if (!isRetry) return () => receiveMessage(one, message({ id: "m" }));
  await parkDue(backendOf(one.storage), message({ id: "m" }));
  return async () => (await retryParked(one, { limit: 1 }))[0];
}

describe("copies of a message on MySQL", () => {
  it("commits the work of three copies once if the first rolls back", async () => {
    await using given = await openLocks();
    for (const id of ["1", "2", "3", "4", "5"]) {
      const checkpoint = new Checkpoint();
      const failing = billing(given, async (say) => {
        await say("insert into notes values ('undone')");
        await checkpoint.wait();
        throw new Error("no luck");
      });
      // Each copy has a consumer of its own, because one would run them in turn.
      const working = () => billing(given, (say) => say(`insert into notes values ('${id}')`));
      const first = receiveMessage(failing, message({ id }));
      const copies = await checkpoint.during(first, async () => {
        const copies = [1, 2].map(() => receiveMessage(working(), message({ id })));
        await given.lockWaiters(2);
        return copies;
      });
      // A failure or a lost deadlock may park the message, and a later call then runs it as a resend.
      // Whatever the order, at most one call succeeds.
      const outcomes = await Promise.all([first, ...copies]);
      assert.match(outcomes.sort().join(), /^((duplicate|parked),){2}(parked|processed)$/);
      await given.query("update owed_inbox set available_at = 0 where status = 'parked'");
      await retryParked(working());
    }
    assert.deepEqual(await given.notes(), ["1", "2", "3", "4", "5"]);
  });

  it("blocks no other message while a copy waits, or runs after the first rolled back", async () => {
    await using given = await openLocks();
    const [waited, running, stop] = [new Checkpoint(), new Checkpoint(), new AbortController()];
    const other = (id: string) => receiveMessage(billing(given, () => {}), message({ id }));
    const first = receiveMessage(billing(given, () => waited.wait()), message({ id: "5" }), { signal: stop.signal });
    const { copy } = await waited.during(first.catch(() => {}), async () => {
      const copy = receiveMessage(billing(given, () => running.wait()), message({ id: "5" }));
      await given.lockWaiters(1);
      assert.equal(await other("1"), "processed");
      stop.abort();
      await assert.rejects(first, /interrupted/);
      return { copy };
    });
    await running.during(copy, async () => {
      assert.deepEqual([await other("4"), await other("6")], ["processed", "processed"]);
    });
    assert.equal(await copy, "processed");
  });

  for (const site of ["transaction", "outside"] as const) {
    it(`parks a message whose insert lost a deadlock without using an attempt, site ${site}`, async () => {
      await using given = await openLocks();
      let runs = 0;
      const one = billing(given, () => void runs++, { site });
      const { outcome } = await given.rival(async (say) => {
        // Locks the gap, as a copy does that waited in its insert.
        await say("select 1 from owed_inbox force index (message) where message_id = 'm' for share");
        const outcome = receiveMessage(one, message({ id: "m" }));
        await given.lockWaiters(1);
        await say("select 1 from owed_inbox where id = 1 for update");
        return { outcome };
      });
      assert.deepEqual([await outcome, await states(given), runs], ["parked", ["parked 0"], 0]);
      assert.deepEqual([await retryParked(one), await states(given), runs], [["processed"], ["processed 1"], 1]);
    });
  }
});

describe("a rank that stays locked on MySQL", () => {
  it("leaves a gap if it cannot be stored after work outside the database, which a resend does not repeat", async () => {
    await using given = await openLocks();
    let runs = 0;
    const one = billing(given, () => void runs++, { rank: () => 2, site: "outside" });
    backendOf(given.storage).inbox.rank = () =>
      Promise.reject(new LockConflict(new Error("Lock wait timeout exceeded")));
    await assert.rejects(receiveMessage(one, message({ id: "m" })), LockConflict);
    assert.equal(await receiveMessage(one, message({ id: "m" })), "duplicate");
    assert.deepEqual([await states(given), runs], [["claimed 0"], 1]);
  });

  it("uses an attempt and records the error once the message is ten minutes old", async () => {
    await using given = await openLocks();
    const one = billing(given, () => {}, { rank: () => 2 });
    backendOf(given.storage).inbox.rank = () =>
      Promise.reject(new LockConflict(new Error("Lock wait timeout exceeded")));
    assert.equal(await receiveMessage(one, message({ id: "m" })), "parked");
    assert.deepEqual([await retryParked(one, { limit: 1 }), await states(given)], [["parked"], ["parked 0"]]);

    await given.query("update owed_inbox set received_at = received_at - 600000000");
    assert.deepEqual([await retryParked(one, { limit: 5 }), await states(given)], [["parked"], ["parked 1"]]);
    const [row] = await given.query("select last_error from owed_inbox");
    assert.match(String(row!.last_error), /LockConflict/);
  });
});

for (const isRetry of [false, true]) {
  describe(`a message's transaction on MySQL, ${isRetry ? "in a retry" : "on arrival"}`, () => {
    it("uses no attempt for a deadlock on the rank", async () => {
      await using given = await openLocks();
      const one = billing(given, (say) => say("insert into notes values ('done')"), { rank: () => 2 });
      await given.query("insert into owed_ranks values ('billing', 'order-88', 1, 'earlier', 0)");
      const attempt = await attemptOf(one, isRetry);
      const { outcome } = await given.rival(async (say) => {
        await say("select 1 from owed_ranks for update");
        const outcome = attempt();
        await given.lockWaiters(1);
        await say("select 1 from owed_inbox where id = 1 for update");
        return { outcome };
      });
      assert.deepEqual([await outcome, await states(given)], ["parked", ["parked 0"]]);
      assert.deepEqual([await retryParked(one), await given.notes()], [["processed"], ["done"]]);
    });

    const ignored = {
      "a failed statement": "insert into notes values ('before')",
      "DDL, which would commit": "create table more_notes (n int)",
    };
    for (const [what, statement] of Object.entries(ignored)) {
      it(`commits nothing if the handler ignores ${what}`, async () => {
        await using given = await openLocks();
        const one = billing(given, async (say) => {
          await say("insert into notes values ('before')");
          await say(statement).catch(() => {});
          await say("insert into notes values ('after')").catch(() => {});
        });
        const outcome = await (await attemptOf(one, isRetry))();
        assert.deepEqual([outcome, await states(given), await given.notes()], ["parked", ["parked 1"], []]);
        assert.deepEqual(await given.query("show tables like 'more_notes'"), []);
      });
    }

    it("commits nothing if the handler ignores a deadlock", async () => {
      await using given = await openLocks();
      let errno: unknown;
      const one = billing(given, async (say) => {
        await say("insert into notes values ('before')");
        await say("insert into notes values ('contended')").catch((error) => errno = error.errno);
        await say("insert into notes values ('after')").catch(() => {});
      });
      const attempt = await attemptOf(one, isRetry);
      const { outcome } = await given.rival(async (say) => {
        await say("insert into notes values ('contended')");
        const outcome = attempt();
        await given.lockWaiters(1);
        await say("insert into notes values ('before')");
        return { outcome };
      });
      assert.deepEqual([await outcome, await states(given), await given.notes()], ["parked", ["parked 1"], []]);
      assert.equal(errno, 1213);
    });
  });
}

describe("stored messages on MySQL", () => {
  it("keeps long ids, keys and errors distinct", async () => {
    await using given = await openLocks();
    const errors = ["a", "A", "a "].map((end) => `${"x".repeat(1500)}${end}`);
    for (const [n, error] of errors.entries()) {
      const name = `${"\u4e2d".repeat(254)}${["a", "A", "\u00e1"][n]}`;
      const kept = { consumer: "billing", messageId: name, topic: name, version: 1, key: name, headers: {} };
      const asDead = { attempts: 1, maxAttempts: 1, reason: "permanent", error } as const;
      assert.equal(await backendOf(given.storage).inbox.deadLetter({ ...kept, body: new Uint8Array() }, asDead), true);
    }
    // Examples are split by id, which would keep the errors apart anyway.
    await given.query("update owed_dead_messages set id = id * 20 order by id desc");
    const [{ errors: counts } = { errors: [] }] = await backendOf(given.storage).queries(summaryQueries)
      .messageErrors();
    assert.deepEqual(counts.map(({ error }) => error).sort(), errors.toSorted());

    await given.query(`insert into owed_deliveries
        (event_id, receiver_key, target, target_digest, status, max_attempts, available_at, owed_since, last_error)
      select id, 'mail', '', '', 'failed', 5, 0, 0, error from owed_dead_messages`);
    const [ofDeliveries] = await backendOf(given.storage).queries(summaryQueries).deliveryErrors(null);
    assert.deepEqual(ofDeliveries!.errors.map(({ error }) => error).sort(), errors.toSorted());
  });

  it("rejects a body beyond max_allowed_packet with advice, and stores nothing", async () => {
    await using given = await openLocks();
    const [{ allowed } = {}] = await given.query("select @@max_allowed_packet as allowed");
    const one = billing(given, () => {}, { maxStoredBytes: 128 * 1024 * 1024 });
    await assert.rejects(
      receiveMessage(one, raw(new Uint8Array(Number(allowed) / 2))),
      /raise MySQL's max_allowed_packet/,
    );
    assert.deepEqual(await states(given), []);

    const body = new Uint8Array(1024 * 1024).fill(0xff);
    assert.equal(await receiveMessage(one, raw(body)), "dead");
    const [dead] = await backendOf(given.storage).queries(messageQueries).dead({ limit: 1 });
    assert.deepEqual(
      new Uint8Array((await backendOf(given.storage).queries(messageQueries).deadContent(dead!.id))!.body),
      body,
    );
  });

  it("replays a dead message whose inbox row was deleted by hand", async () => {
    await using given = await openLocks();
    const failing = billing(given, () => assert.fail("no luck"), { retry: { maxAttempts: 1 } });
    for (const _ of [1, 2]) {
      assert.equal(await receiveMessage(failing, message({ id: "m" })), "dead");
      await given.query("delete from owed_inbox");
    }
    assert.equal(await backendOf(given.storage).queries(messageQueries).replay(["1", "2"]), 2);
    assert.deepEqual(await retryParked(billing(given, () => {})), ["processed"]);
  });
});
