import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import type { PoolConnection } from "mysql2/promise";
import type { ClaimedDelivery } from "../../../src/storage/contract/records.ts";
import type { Settlement } from "../../../src/storage/contract/settlement.ts";
import type { StorageTransaction } from "../../../src/storage/contract/transaction.ts";
import { Given } from "../../suite/storage/given.ts";
import type { OpenDatabase } from "../../suite/storage/harness.ts";
import { heads } from "../../suite/storage/ordered_given.ts";
import { anEvent, dead, forgotten, succeeded } from "../../suite/storage/samples.ts";
import { mysqlBackend } from "../../proof/backends.ts";
import { cancellationQueries } from "../../../src/storage/sql/queries/cancellation.ts";

/** Rolls back unseen by the outbox, which is also how a deadlock looks until its error arrives. */
function rollBackUnseen(client: unknown): Promise<unknown> {
  const { connection } = client as PoolConnection;
  return new Promise((resolve) => Object.getPrototypeOf(connection).query.call(connection, "rollback", resolve));
}

describe("fences on MySQL", () => {
  let opening: Promise<OpenDatabase> | undefined;
  after(async () => await (await opening)?.[Symbol.asyncDispose]());

  async function emptyDatabase(): Promise<Given> {
    const database = await (opening ??= mysqlBackend.open());
    await database.clear();
    return new Given(database, mysqlBackend.open);
  }

  async function assertWritesNothing(given: Given, write: (tx: StorageTransaction) => Promise<unknown>): Promise<void> {
    const stored = () => Promise.all([given.rows(), given.count("events"), given.count("dedupe_keys")]);
    const before = await stored();
    const work = given.database.begin(async (client) => {
      const tx = given.storage.join(client);
      await given.storage.findEvents({}, tx);
      await rollBackUnseen(client);
      await assert.rejects(write(tx), /the joined transaction is not open/);
    });
    await assert.rejects(work, /Cannot commit: the transaction was refused or ended early/);
    assert.deepEqual(await stored(), before);
  }

  const settlements: Record<string, Settlement> = {
    "a kept success": succeeded,
    "a deleted success": forgotten,
    "a failure": dead(),
  };
  for (const [name, settlement] of Object.entries(settlements)) {
    it(`a lost transaction settles nothing: ${name}`, async () => {
      const given = await emptyDatabase();
      const { fence } = await given.held();
      await assertWritesNothing(given, (tx) => given.storage.settleWithin(tx, { fence, settlement }));
    });
  }

  it("a lost transaction cancels nothing", async () => {
    const given = await emptyDatabase();
    await given.fire();
    const { id } = await given.row();
    await assertWritesNothing(
      given,
      (tx) => given.storage.queries(cancellationQueries).cancel([id], "no", given.now, tx),
    );
  });

  it("a lost transaction fires nothing", async () => {
    const given = await emptyDatabase();
    for (const dedupeKey of [null, "a"]) {
      await assertWritesNothing(given, (tx) => given.storage.append(tx, [anEvent({ dedupeKey })], [], given.now));
    }
  });

  it("a fire behind a queued COMMIT is refused", async () => {
    const given = await emptyDatabase();
    await given.database.begin(async (client) => {
      const tx = given.storage.join(client);
      await given.storage.findEvents({}, tx);
      const committed = (client as PoolConnection).commit();
      await assert.rejects(given.storage.append(tx, [anEvent()], []), /the joined transaction is not open/);
      await committed;
    });
    assert.equal(await given.count("events"), 0);
  });

  it("a joined transaction finds a duplicate that is newer than its snapshot", async () => {
    const given = await emptyDatabase();
    await given.database.begin(async (client) => {
      const tx = given.storage.join(client);
      assert.deepEqual(await given.storage.findEvents({}, tx), []);
      const [first, second] = [await given.fire({ dedupeKey: "a" }), anEvent({ dedupeKey: "a" })];
      assert.deepEqual([...(await given.storage.append(tx, [second], [])).duplicates], [[second.id, first.id]]);
    });
  });

  it("concurrent fires of a transaction share a dedupe key, even if the first is slower", async () => {
    const given = await emptyDatabase();
    await given.fire({ dedupeKey: "old" });
    const [old, first, second] = ["old", "new", "new"].map((dedupeKey) => anEvent({ dedupeKey }));
    // Looking up its duplicate delays the first call's insert.
    const [, { duplicates }] = await given.storage.transaction((tx) =>
      Promise.all([given.storage.append(tx, [old!, first!], []), given.storage.append(tx, [second!], [])])
    );
    assert.deepEqual([...duplicates], [[second!.id, first!.id]]);
  });

  it("a joined transaction cannot claim", async () => {
    const given = await emptyDatabase();
    await given.fire();
    await given.database.begin((client) =>
      assert.rejects(given.claim({ within: given.storage.join(client) }), /in a joined MySQL transaction/)
    );
  });

  it("a claim is settled once in a batch that lists it twice", async () => {
    const given = await emptyDatabase();
    const { fence } = await given.held();
    const answers = await given.storage.settle([{ fence, settlement: succeeded }, { fence, settlement: dead() }]);
    assert.deepEqual([answers, (await given.row()).status], [["applied", "already"], "succeeded"]);
  });

  it("a transaction cannot claim the lapsed row that it acknowledges", async () => {
    const given = await emptyDatabase();
    const opened = await given.acknowledge(await given.held({ leaseMs: 1 }));
    const claimed = given.claim({ now: given.later(60_000), within: opened.tx });
    assert.deepEqual(await claimed.finally(() => opened.abandon()), []);
  });

  it("a success is written before the work only under a lease that never lapsed", async () => {
    const given = await emptyDatabase();
    given.limits = { ...given.limits, success: succeeded };
    const isWrittenAhead = async (held: ClaimedDelivery): Promise<boolean> => {
      const opened = await given.acknowledge(held);
      const rows = given.storage.findDeliveries({ deliveryId: held.fence.id }, given.now, opened.tx);
      return (await rows.finally(() => opened.abandon()))[0]!.status === "succeeded";
    };
    assert.equal(await isWrittenAhead(await given.held({ leaseMs: 600_000 })), true);
    assert.equal(await isWrittenAhead(await given.held({ leaseMs: 1 })), false, "lapsed");
    const again = await given.claimOne({ now: given.later(1_000), leaseMs: 600_000 });
    assert.equal(await isWrittenAhead(again), false, "lapsed before");
  });

  it("a lapsed row is not due while its receiver's transaction is open", async () => {
    const given = await emptyDatabase();
    const opened = await given.acknowledge(await given.held({ leaseMs: 1 }));
    const nextDue = () => given.storage.nextDue(["stock.reserve"], given.later(60_000));
    assert.equal(await nextDue().finally(() => opened.abandon()), null);
    assert.equal(await nextDue(), 0);
  });

  it("a lapsed row waits for a row of its key that was claimed before the receiver became ordered", async () => {
    const given = await emptyDatabase();
    for (const leaseMs of [1, 60_000]) {
      await given.fire({ key: "a", orderKey: "a" });
      await given.claimOne({ leaseMs });
    }
    assert.deepEqual(await heads(given, { now: given.later(1_000) }), []);
    assert.equal((await heads(given, { now: given.later(60_000) })).length, 1);
  });
});
