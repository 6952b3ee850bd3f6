import assert from "node:assert/strict";
import { WorkFailed } from "../../../src/errors.ts";
import type { ClaimedDelivery } from "../../../src/storage/contract/records.ts";
import type { StorageTransaction } from "../../../src/storage/contract/transaction.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import type { Cases, Given } from "./given.ts";
import {
  aDelivery,
  anEvent,
  dead,
  deferredFor,
  orphaned,
  postponed,
  range,
  released,
  retryIn,
  succeeded,
} from "./samples.ts";
import { missingTable, SESSION_ENDED } from "../../support/database_errors.ts";
import { cancelQueries } from "../../../src/operations/cancel/queries.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";

/** A statement that fails, in whatever SQL; the receiver swallows the error. */
async function fail(given: Given, client: unknown): Promise<void> {
  await assert.rejects(given.database.execute(client, "select 1 from no_such_table"), missingTable("no_such_table"));
}

/**
 * A lease that has expired for a rival a minute later, but is live by the database clock when success is written ahead.
 */
function short({ limits }: Given): { leaseMs: number } {
  return { leaseMs: limits.success ? 30_000 : 1 };
}

export const acknowledgeCases: Cases = {
  "a success commits the work and its acknowledgement together": async (given) => {
    const opened = await given.acknowledge(await given.held());
    await given.note(opened.tx.client, "work");
    assert.equal(await opened.finish(succeeded), "applied");
    const { status, attempts } = await given.row();
    assert.deepEqual([status, attempts], ["succeeded", 1]);
    assert.deepEqual(await given.notes(), ["work"]);
  },

  "neither the work nor the success is visible before the commit": async (given) => {
    const held = await given.held();
    const opened = await given.acknowledge(held);
    await given.note(opened.tx.client, "work");
    const [row] = await given.second.findDeliveries({}, given.now);
    assert.equal(row?.status, "claimed");
    assert.deepEqual(await given.notes(), []);
    await opened.finish(succeeded);
  },

  "a failure undoes the work and is recorded": async (given) => {
    const opened = await given.acknowledge(await given.held());
    await given.note(opened.tx.client, "work");
    assert.equal(await opened.finish(retryIn(3_600_000, "Error: no luck")), "applied");
    const { status, attempts, lastError, availableAt } = await given.row();
    assert.deepEqual([status, attempts, lastError], ["failed", 1, "Error: no luck"]);
    given.assertNow(availableAt, 3_600_000);
    assert.deepEqual(await given.notes(), []);
  },

  "every other outcome undoes the work and is recorded": async (given) => {
    const statuses: string[] = [];
    for (const settlement of [dead(), orphaned, postponed(1_000), deferredFor(0)]) {
      const held = await given.held();
      const opened = await given.acknowledge(held);
      await given.note(opened.tx.client, settlement.kind);
      assert.equal(await opened.finish(settlement), "applied");
      statuses.push((await given.row(held.fence.id)).status);
      await given.database.query(`delete from ${given.database.table("deliveries")}`);
    }
    assert.deepEqual(statuses, ["dead", "orphaned", "pending", "failed"]);
    assert.deepEqual(await given.notes(), []);
  },

  "releasing rolls back the work and uses no attempt": async (given) => {
    const held = await given.held();
    const before = await given.row();
    const opened = await given.acknowledge(held);
    await given.note(opened.tx.client, "work");
    await opened.finish(released);
    assert.deepEqual(await given.notes(), []);
    const { attempts, completedAt, lastError, availableAt } = await given.row();
    assert.deepEqual([attempts, completedAt, lastError, availableAt], [0, null, null, before.availableAt]);
  },

  "a lost claim opens nothing": async (given) => {
    const { fence } = await given.held({ leaseMs: 1_000 });
    await given.claimOne({ worker: "worker-b", now: given.later(1_000) });
    const before = await given.row();
    for (const _ of range(20)) { // more than there are connections: none may stay behind
      assert.equal(await given.storage.acknowledge(fence, given.limits), null);
    }
    assert.deepEqual(await given.row(), before);
    await given.fire();
  },

  "a settled claim opens nothing": async (given) => {
    for (const settlement of [succeeded, dead(), released, retryIn(0)]) {
      const held = await given.held();
      await given.settled(held, settlement);
      assert.equal(await given.storage.acknowledge(held.fence, given.limits), null, settlement.kind);
      await given.database.clear();
    }
  },

  "a fence that is off by a microsecond opens nothing": async (given) => {
    const { fence } = await given.held();
    const off = { ...fence, claimedAt: fence.claimedAt + 1n };
    assert.equal(await given.storage.acknowledge(off, given.limits), null);
  },

  "a row that is gone opens nothing": async (given) => {
    const { fence } = await given.held();
    await given.database.query(`delete from ${given.database.table("deliveries")}`);
    assert.equal(await given.storage.acknowledge(fence, given.limits), null);
  },

  "a claim that lapsed and was not taken can be opened": async (given) => {
    await given.fire({ at: given.later(-60_000) });
    const opened = await given.acknowledge(await given.claimOne({ leaseMs: 1, now: given.later(-60_000) }));
    assert.equal(await opened.finish(succeeded), "applied");
  },

  "the row stays locked while open, even after its lease lapses": async (given) => {
    const held = await given.held(short(given));
    const opened = await given.acknowledge(held);
    const rival = given.claim({ by: given.second, worker: "worker-b", now: given.later(60_000) });
    // With a single writer the claim waits for the transaction; otherwise it skips the row.
    if (!given.storage.capabilities.singleWriter) assert.deepEqual(await rival, []);
    assert.equal(await opened.finish(succeeded), "applied");
    assert.deepEqual(await rival, []);
  },

  "a failure is recorded under the same lock": async (given) => {
    const opened = await given.acknowledge(await given.held({ leaseMs: 1 }));
    const thieves = range(4).map(() => given.claim({ by: given.second, worker: "worker-b", now: given.later(60_000) }));
    assert.equal(await opened.finish(retryIn(3_600_000)), "applied");
    assert.deepEqual((await Promise.all(thieves)).flat(), []);
    assert.equal((await given.row()).attempts, 1);
  },

  "abandon undoes the work, records nothing and frees the row": async (given) => {
    const held = await given.held();
    const before = await given.row();
    const opened = await given.acknowledge(held);
    await given.note(opened.tx.client, "work");
    await opened.abandon();
    assert.deepEqual(await given.row(), before);
    assert.deepEqual(await given.notes(), []);
    await given.settled(held, succeeded);
  },

  "abandon frees the row for another worker": async (given) => {
    const opened = await given.acknowledge(await given.held(short(given)));
    await opened.abandon();
    await given.claimOne({ by: given.second, worker: "worker-b", now: given.later(60_000) });
  },

  "the client is unusable after the transaction ends": async (given) => {
    for (const end of ["finish", "fail", "abandon"]) {
      const opened = await given.acknowledge(await given.held());
      const { client } = opened.tx;
      await given.note(client, "before");
      if (end === "abandon") await opened.abandon();
      else await opened.finish(end === "fail" ? dead() : succeeded);
      await assert.rejects(async () => await given.note(client, "after"), end);
      await given.database.query(`delete from ${given.database.table("deliveries")}`);
    }
    assert.deepEqual(await given.notes(), ["before"]);
  },

  "a caught statement error fails the work": async (given) => {
    const held = await given.held();
    const opened = await given.acknowledge(held);
    await given.note(opened.tx.client, "work");
    await fail(given, opened.tx.client);
    await assert.rejects(opened.finish(succeeded), WorkFailed);
    assert.equal(await opened.finish(retryIn(1_000, "WorkFailed")), "applied");
    const { status, attempts, lastError } = await given.row();
    assert.deepEqual([status, attempts, lastError], ["failed", 1, "WorkFailed"]);
    assert.deepEqual(await given.notes(), []);
  },

  "WorkFailed names the statement's error": async (given) => {
    const opened = await given.acknowledge(await given.held());
    await fail(given, opened.tx.client);
    const error = await opened.finish(succeeded).catch((error) => error);
    assert.match(String(error.cause), /no_such_table/);
    await opened.abandon();
  },

  "until the failure is recorded the row stays locked": async (given) => {
    const opened = await given.acknowledge(await given.held({ leaseMs: 1 }));
    await fail(given, opened.tx.client);
    await assert.rejects(opened.finish(succeeded), WorkFailed);
    const rival = given.claim({ by: given.second, worker: "worker-b", now: given.later(60_000) });
    assert.equal(await opened.finish(dead()), "applied");
    assert.deepEqual(await rival, []);
  },

  "a statement error in a rolled-back savepoint is harmless": async (given) => {
    const opened = await given.acknowledge(await given.held());
    await given.note(opened.tx.client, "kept");
    await assert.rejects(
      opened.tx.savepoint(async (inner) => {
        await given.note(inner.client, "undone");
        await given.database.execute(inner.client, "select 1 from no_such_table");
      }),
      missingTable("no_such_table"),
    );
    assert.equal(await opened.finish(succeeded), "applied");
    assert.deepEqual(await given.notes(), ["kept"]);
  },

  "a constraint violation fails the work": async (given) => {
    const event = await given.fire({ dedupeKey: "once" });
    const opened = await given.acknowledge(await given.claimOne());
    const table = given.database.table("events");
    const columns = "id, name, version, payload, occurred_at, recorded_at";
    const copy = `insert into ${table} (${columns}) select ${columns} from ${table} where id = '${event.id}'`;
    await assert.rejects(given.database.execute(opened.tx.client, copy), /duplicate|unique/i);
    await assert.rejects(opened.finish(succeeded), WorkFailed);
    assert.equal(await opened.finish(dead()), "applied");
  },

  "child events commit or roll back with the work": async (given) => {
    for (const settlement of [succeeded, retryIn(0)]) {
      const opened = await given.acknowledge(await given.held());
      const child = anEvent({ name: "stock.reserved" });
      await given.storage.append(opened.tx, [child], [aDelivery(child)], given.now);
      await opened.finish(settlement);
      const children = await given.storage.findEvents({ name: "stock.reserved" });
      assert.equal(children.length, settlement === succeeded ? 1 : 0);
      await given.database.clear();
    }
  },

  "an aborted transaction keeps no work": async (given) => {
    const opened = await given.acknowledge(await given.held());
    await given.note(opened.tx.client, "work");
    await opened.tx.markRollbackOnly();
    await assert.rejects(opened.finish(succeeded), WorkFailed);
    await opened.abandon();
    assert.deepEqual(await given.notes(), []);
    assert.equal((await given.row()).status, "claimed");
  },

  "rows can be acknowledged concurrently": async (given) => {
    await given.fireMany(20);
    const claimed = await given.claim();
    await Promise.all(claimed.map(async (each, i) => {
      const opened = await given.acknowledge(each);
      await given.note(opened.tx.client, "work");
      assert.equal(await opened.finish(i % 2 ? succeeded : retryIn(1_000)), "applied");
    }));
    assert.equal((await given.notes()).length, 10);
  },

  "either the holder or a competing claim wins": async (given) => {
    const take = () => given.claim({ by: given.second, worker: "worker-b", now: given.later(60_000) });
    for (const round of range(10)) {
      const { fence } = await given.held(short(given));
      const early = round % 2 ? take() : undefined;
      const opening = given.storage.acknowledge(fence, given.limits);
      const stealing = early ?? take();
      const opened = await opening;
      if (opened) assert.equal(await opened.finish(succeeded), "applied");
      assert.equal((await stealing).length, opened ? 0 : 1);
    }
  },

  "a hung transaction is terminated, freeing its row": async (given) => {
    const { fence } = await given.held(short(given));
    // The timeout already runs between the statements that open the transaction, so it must outlast a busy machine.
    const opened = await given.storage.acknowledge(fence, { ...given.limits, timeoutMs: 1_000 });
    // The timeout may also end the transaction before or during this write.
    await Promise.allSettled([(async () => await given.note(opened!.tx.client, "work"))()]);
    const take = () => given.claim({ by: given.second, worker: "worker-b", now: given.later(60_000) });
    await waitFor(async () => (await take()).length === 1, { what: "the row to be free" });
    assert.notEqual(await opened!.finish(succeeded).catch(() => "lost"), "applied");
    await opened!.abandon();
    assert.deepEqual(await given.notes(), []);
    assert.equal((await given.row(fence.id, given.later(60_000))).claimedBy, "worker-b");
  },

  "a statement in flight at the end is rolled back or rejected": async (given) => {
    for (const end of ["abandon", "fail"]) {
      const opened = await given.acknowledge(await given.held());
      const late = given.note(opened.tx.client, "late").catch(() => {});
      await (end === "abandon" ? opened.abandon() : opened.finish(dead()));
      await late;
      await given.database.query(`delete from ${given.database.table("deliveries")}`);
    }
    assert.deepEqual(await given.notes(), []);
  },

  "abandon does not wait for a running statement": async (given) => {
    const held = await given.held(short(given));
    const opened = await given.acknowledge(held);
    await given.note(opened.tx.client, "work");
    const cutOff = new RegExp(`canceling statement|outbox closed this connection|${SESSION_ENDED.source}`, "i");
    const sleeping = assert.rejects(given.database.execute(opened.tx.client, given.database.sleep!), cutOff);
    await takeTime(20); // so that it is on the server; it must be cut off either way
    await opened.abandon();
    await given.claimOne({ by: given.second, worker: "worker-b", now: given.later(60_000) });
    await sleeping;
    assert.deepEqual(await given.notes(), []);
  },

  "commits with a caller's transaction": async (given) => {
    const held = await given.held();
    await given.storage.transaction(async (tx) => {
      await given.note(tx.client, "caller");
      const opened = await given.acknowledge(held, tx);
      await given.note(opened.tx.client, "work");
      assert.equal(await opened.finish(succeeded), "applied");
    });
    assert.equal((await given.row()).status, "succeeded");
    assert.deepEqual(await given.notes(), ["caller", "work"]);
  },

  "in a caller's transaction, the row stays locked after its lease lapses": async (given) => {
    const held = await given.held({ leaseMs: 1 });
    await given.storage.transaction(async (tx) => {
      const opened = await given.acknowledge(held, tx);
      const rival = given.claim({ by: given.second, worker: "worker-b", now: given.later(60_000) });
      assert.deepEqual(await rival, []);
      assert.equal(await opened.finish(succeeded), "applied");
    });
  },

  "work that removes its own row commits with its acknowledgement or not at all": async (given) => {
    const held = await given.held();
    const opened = await given.acknowledge(held);
    await given.note(opened.tx.client, "work");
    await given.database.execute(opened.tx.client, `delete from ${given.database.table("deliveries")}`);
    // A success written ahead is either unaffected or deleted with the row.
    const isKept = await opened.finish(succeeded) === "applied";
    if (!given.limits.success) assert.equal(isKept, false, "there was nothing left to acknowledge");
    assert.deepEqual(await given.notes(), isKept ? ["work"] : []);
    const [row] = await given.rows();
    assert.equal(row === undefined || row.attempts === 1, isKept);
  },

  "rolls back with a caller's transaction": async (given) => {
    const held = await given.held();
    const before = await given.row();
    for (const settlement of [succeeded, retryIn(0), dead()]) {
      await assert.rejects(
        given.storage.transaction(async (tx) => {
          const opened = await given.acknowledge(held, tx);
          await given.note(opened.tx.client, "work");
          assert.equal(await opened.finish(settlement), "applied");
          throw new Error("undo");
        }),
        /undo/,
      );
    }
    assert.deepEqual(await given.row(), before);
    assert.deepEqual(await given.notes(), []);
  },

  "a failure rolls back the work but not the caller's transaction": async (given) => {
    const held = await given.held();
    await given.storage.transaction(async (tx) => {
      await given.note(tx.client, "caller");
      const opened = await given.acknowledge(held, tx);
      await given.note(opened.tx.client, "work");
      assert.equal(await opened.finish(dead()), "applied");
      await given.note(tx.client, "caller again");
    });
    assert.equal((await given.row()).status, "dead");
    assert.deepEqual(await given.notes(), ["caller", "caller again"]);
  },

  "a statement error fails the work but not the caller's transaction": async (given) => {
    const held = await given.held();
    await given.storage.transaction(async (tx) => {
      const opened = await given.acknowledge(held, tx);
      await fail(given, opened.tx.client);
      await assert.rejects(opened.finish(succeeded), WorkFailed);
      assert.equal(await opened.finish(dead()), "applied");
      await given.note(tx.client, "caller");
    });
    assert.equal((await given.row()).status, "dead");
    assert.deepEqual(await given.notes(), ["caller"]);
  },

  "within a transaction it can be abandoned": async (given) => {
    const held = await given.held();
    await given.storage.transaction(async (tx) => {
      const opened = await given.acknowledge(held, tx);
      await given.note(opened.tx.client, "work");
      await opened.abandon();
      await given.note(tx.client, "caller");
    });
    assert.equal((await given.row()).status, "claimed");
    assert.deepEqual(await given.notes(), ["caller"]);
  },

  "can run repeatedly in a caller's transaction": async (given) => {
    await given.fireMany(3);
    await given.storage.transaction(async (tx) => {
      for (const each of await given.claim({ within: tx })) {
        const opened = await given.acknowledge(each, tx);
        assert.equal(await opened.finish(succeeded), "applied");
      }
    });
    assert.deepEqual((await given.rows()).map((row) => row.status), ["succeeded", "succeeded", "succeeded"]);
  },

  "within a transaction a lost claim opens nothing": async (given) => {
    const { fence } = await given.held({ leaseMs: 1 });
    await given.claimOne({ worker: "worker-b", now: given.later(60_000) });
    await given.storage.transaction(async (tx) => {
      assert.equal(await given.storage.acknowledge(fence, given.limits, tx), null);
      await given.note(tx.client, "caller");
    });
    assert.deepEqual(await given.notes(), ["caller"]);
  },

  "a transaction cannot cancel or claim the lapsed row it acknowledges": async (
    given,
  ) => {
    const held = await given.held(short(given));
    const others = await given.fire({ receivers: ["other"] });
    const [other] = await given.storage.findDeliveries({ eventId: others.id });
    const now = given.later(3_600_000);
    const deliveryIds = [held.fence.id, other!.id];
    const opened = await given.acknowledge(held);
    const isPassedBy = async (tx: StorageTransaction): Promise<void> => {
      assert.deepEqual(await given.storage.queries(cancelQueries).cancellable({ deliveryIds, limit: 10 }, now, tx), [
        other!.id,
      ]);
      assert.deepEqual(await given.claim({ now, within: tx }), []);
      const only = { deliveryIds: [held.fence.id] };
      const receivers = [{ key: "stock.reserve", leaseMs: 1_000 }];
      assert.deepEqual(await given.storage.claimOnly({ worker: "b", receivers, only, now }, tx), []);
    };
    await isPassedBy(opened.tx);
    await opened.tx.savepoint(isPassedBy);
    assert.deepEqual(await given.storage.queries(cancellationQueries).cancel(deliveryIds, "mine", now, opened.tx), [
      other!.id,
    ]);
    assert.equal(await opened.finish(succeeded), "applied");
    assert.deepEqual((await given.rows(now)).map((row) => row.status), ["succeeded", "cancelled"]);
  },

  "a nested acknowledgement cannot take the outer row": async (given) => {
    const outer = await given.held({ leaseMs: 1 });
    await given.fire({ receivers: ["inner"] });
    const inner = await given.claimOne({ receivers: ["inner"], leaseMs: 1 });
    const now = given.later(3_600_000);
    const outside = await given.acknowledge(outer);
    const inside = await given.acknowledge(inner, outside.tx);
    assert.deepEqual(
      await given.storage.queries(cancellationQueries).cancel([outer.fence.id, inner.fence.id], "both", now, inside.tx),
      [],
    );
    assert.equal(await inside.finish(succeeded), "applied");
    assert.equal(await outside.finish(succeeded), "applied");
    assert.deepEqual((await given.rows(now)).map((row) => row.status), ["succeeded", "succeeded"]);
  },

  "a protected row lapses normally once abandoned": async (given) => {
    const held = await given.held(short(given));
    const now = given.later(3_600_000);
    const opened = await given.acknowledge(held);
    assert.deepEqual(await given.claim({ now, within: opened.tx }), []);
    await opened.abandon();
    assert.equal((await given.claim({ now, worker: "b" })).length, 1);
  },
};

/** The same cases with success written ahead of the work, plus those specific to that mode. */
export const acknowledgeAheadCases: Cases = {
  ...Object.fromEntries(
    Object.entries(acknowledgeCases).map(([title, run]) => [title, (given: Given) => run(ahead(given))]),
  ),

  "a failure is recorded under the lease": async (given) => {
    const opened = await ahead(given).acknowledge(await given.held());
    await given.note(opened.tx.client, "work");
    const thieves = range(4).map(() => given.claim({ by: given.second, worker: "worker-b" }));
    assert.equal(await opened.finish(retryIn(3_600_000)), "applied");
    assert.deepEqual((await Promise.all(thieves)).flat(), []);
    assert.deepEqual([(await given.row()).attempts, await given.notes()], [1, []]);
  },

  "a success is timestamped when the work ends": async (given) => {
    const opened = await ahead(given).acknowledge(await given.held());
    await takeTime(150);
    const before = Date.now();
    assert.equal(await opened.finish(succeeded), "applied");
    assert.ok(Number((await given.row()).completedAt! / 1000n) >= before - 1);
  },
};

/** Cases where rolling back the work also undoes the write-ahead success and releases the row lock. */
export const acknowledgeLapsedCases: Cases = {
  "a lapsed row stays locked and is written only with its outcome": async (
    given,
  ) => {
    const isWrittenAhead = async (held: ClaimedDelivery): Promise<boolean> => {
      const opened = await ahead(given).acknowledge(held);
      const rows = await given.database.execute(
        opened.tx.client,
        `select id from ${given.database.table("deliveries")}`,
      );
      await opened.abandon();
      return rows.length === 0;
    };
    assert.equal(await isWrittenAhead(await given.held({ leaseMs: 30_000 })), true);
    await given.database.clear();
    assert.equal(await isWrittenAhead(await given.held({ leaseMs: 1 })), false, "over");
    const again = await given.claimOne({ worker: "worker-b", now: given.later(1_000), leaseMs: 30_000 });
    assert.equal(again.lapses, 1);
    assert.equal(await isWrittenAhead(again), false, "lapsed before");
  },
};

function ahead(given: Given): Given {
  given.limits = { ...given.limits, success: succeeded };
  return given;
}
