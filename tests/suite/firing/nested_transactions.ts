import assert from "node:assert/strict";
import { it } from "node:test";
import {
  consumer,
  createOutbox,
  deliverPending,
  event,
  fire,
  handle,
  type Outbox,
  receiveMessage,
  receiver,
  type Tx,
} from "../../../mod.ts";
import { LOCK_CHECK_MS } from "../../../src/firing/lock_deadlock.ts";
import { STANDSTILL_MS } from "../../../src/firing/pool_deadlock.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { passDeadlines } from "../../support/manual_time.ts";
import { runOn } from "../../support/postgres_setups.ts";
import { takeTime, turn, waitFor, withinHangLimit } from "../../support/wait_for.ts";
import { recordLogs } from "../outbox/logs.ts";
import { range } from "../storage/samples.ts";

const Placed = event<{ id: number }>("orders.placed");

/** Lets callers pass once `count` have arrived. */
class Barrier {
  readonly #open = Promise.withResolvers<void>();
  readonly opened: Promise<void> = this.#open.promise;
  #missing: number;

  constructor(count: number) {
    this.#missing = count;
  }

  arrive(): Promise<void> {
    if (--this.#missing === 0) this.#open.resolve();
    return this.opened;
  }
}

export function poolSizeOf(storage: Backend): number {
  return storage.capabilities.maxTransactions! + 1;
}

export async function passStandstill(): Promise<void> {
  await turn();
  await passDeadlines(STANDSTILL_MS);
}

/** Asserts that some requests were rejected with the remedy, and that the others resolved. Returns how many did. */
export async function assertSomeRejected(requests: Promise<PromiseSettledResult<unknown>[]>): Promise<number> {
  const results = await withinHangLimit(requests);
  const rejected = results.filter((result) => result.status === "rejected");
  for (const { reason } of rejected) assert.match(String(reason), /inside another: every connection.*Pass the open/);
  assert.ok(rejected.length > 0 && rejected.length < results.length);
  return results.length - rejected.length;
}

/** Fills the pool with transactions of `outer` that each call `nest`, and queues three more. */
export async function assertBreaksDeadlock(outer: Outbox, nest: (tx: Tx) => Promise<unknown>): Promise<number> {
  const size = poolSizeOf(backendOf(outer.storage));
  const full = new Barrier(size);
  const request = () => outer.transaction((tx) => full.arrive().then(() => nest(tx)));
  const requests = Promise.allSettled(range(size + 3).map(request));
  await full.opened;
  await passStandstill();
  return await assertSomeRejected(requests);
}

export const LOCK_DEADLOCK = /inside another: it waits for a lock of the outer one.*Pass the open transaction on/;

/** Lets the time between checks for a blocked transaction pass, until `work` ends or `limit` checks were due. */
export async function passingLockChecks<R>(work: Promise<R>, limit = Infinity): Promise<void> {
  const ended = work.then(() => true, () => true);
  // A check's own statements time out after eight such steps, so each step leaves them more time than the last.
  for (let step = 1; step <= limit && !await Promise.race([ended, takeTime(50 * step)]); step++) {
    await passDeadlines(LOCK_CHECK_MS);
  }
}

/** A migrated database. */
export interface NestingSetup {
  readonly storage: Backend;
  /** A table with one row, whose integer `sold` is 0. */
  readonly stock: string;
  sold(): Promise<unknown>;
  /** Takes a lock outside the pool. Gives a statement that waits for it. */
  lock(): Promise<{ readonly statement: string; release(): Promise<unknown> }>;
}

/** What every pool must do about a transaction inside another. */
export function nestedTransactionCases(open: (cleanup: AsyncDisposableStack) => Promise<NestingSetup>): void {
  function test(title: string, run: (outbox: Outbox, size: number, setup: NestingSetup) => Promise<void>): void {
    it(title, async () => {
      await using cleanup = new AsyncDisposableStack();
      const setup = await open(cleanup);
      const outbox = cleanup.use(createOutbox({ storage: setup.storage, receivers: [], events: [Placed] }));
      await run(outbox, poolSizeOf(setup.storage), setup);
    });
  }

  test("commits separately, and warns once if it is awaited", async (outbox) => {
    const logs = await recordLogs();
    const place = () => outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
    const { later } = await outbox.transaction(() => ({ later: place() }));
    await later;
    assert.deepEqual(logs.problems("firing"), []);
    await assert.rejects(outbox.transaction(() => place().then(place).then(() => assert.fail("undone"))), /undone/);
    assert.equal((await backendOf(outbox.storage).findEvents({})).length, 3);
    assert.equal(logs.problems("firing").length, 1);
    assert.match(logs.problems("firing")[0]!, /inside another.*Pass the open transaction on/);
  });

  test("rejects when it waits for the outer one's lock, and never commits", async (outbox, _size, { stock, sold }) => {
    const sell = (tx: Tx, count: number) => runOn(tx.client, `update ${stock} set sold = sold + ${count}`);
    const nestedEnded = Promise.withResolvers<void>();
    const request = outbox.transaction(async (tx) => {
      await sell(tx, 1);
      const nested = outbox.transaction((inner) => sell(inner, 10).finally(nestedEnded.resolve));
      await assert.rejects(nested, LOCK_DEADLOCK);
      await sell(tx, 1);
    });
    await passingLockChecks(request);
    await Promise.all([request, nestedEnded.promise]);
    await outbox.transaction((tx) => sell(tx, 100));
    assert.equal(await sold(), 102);
  });

  test("rejects in a handler that holds the lock", async (_outbox, _size, { storage, stock, sold }) => {
    const sell = (tx: Tx) => runOn(tx.client, `update ${stock} set sold = sold + 1`);
    const book = receiver(Placed, "book", async (_, ctx) => {
      await sell(await ctx.transaction());
      await receiving.transaction(sell);
    });
    await using receiving: Outbox = createOutbox({ storage, receivers: [book] });
    await receiving.transaction((tx) => fire(tx, Placed({ id: 1 })));
    const delivering = deliverPending(receiving, { limit: 1 });
    await passingLockChecks(delivering);
    assert.deepEqual(await delivering, { failed: 1 });
    assert.match((await storage.findDeliveries({}))[0]!.lastError!, LOCK_DEADLOCK);
    assert.equal(await sold(), 0);
  });

  test("rejects when its fire waits for the outer one's dedupe key", async (outbox) => {
    const place = (tx: Tx) => fire(tx, Placed({ id: 1 }), { dedupeKey: "once" });
    const request = outbox.transaction((tx) => place(tx).then(() => outbox.transaction(place)));
    await passingLockChecks(request);
    await assert.rejects(request, LOCK_DEADLOCK);
    assert.deepEqual(await backendOf(outbox.storage).findEvents({}), []);
  });

  test("waits for another's lock, although the outer one blocks a stranger", async (outbox, _size, setup) => {
    const sell = (tx: Tx) => runOn(tx.client, `update ${setup.stock} set sold = sold + 1`);
    const lock = await setup.lock();
    const hasSold = Promise.withResolvers<void>();
    const request = outbox.transaction(async (tx) => {
      await sell(tx).finally(hasSold.resolve);
      await outbox.transaction((inner) => runOn(inner.client, lock.statement));
    });
    const stranger = hasSold.promise.then(() => outbox.transaction(sell));
    await hasSold.promise;
    await passingLockChecks(request, 4);
    await Promise.all([lock.release(), request, stranger]);
    assert.equal(await setup.sold(), 2);
  });

  test("rejects when the pool deadlocks, and never runs the rejected work", async (outbox, size) => {
    let runs = 0;
    const resolved = await assertBreaksDeadlock(outbox, () => outbox.transaction(() => runs++));
    const whole = new Barrier(size);
    await withinHangLimit(Promise.all(range(size).map(() => outbox.transaction(() => whole.arrive()))));
    assert.equal(runs, resolved);
  });

  test("counts the connections of receivers, consumers and savepoints", async (outbox, size, { storage }) => {
    const full = new Barrier(size);
    const nested: Promise<unknown>[] = [];
    const nest = async (): Promise<void> => {
      await full.arrive();
      nested.push(outbox.transaction(() => {}));
      await nested.at(-1)!.catch(() => {});
    };
    const book = receiver(Placed, "book", (_, ctx) => ctx.transaction().then(nest));
    await using receiving = createOutbox({ storage, receivers: [book] });
    await receiving.transaction((tx) => fire(tx, Placed({ id: 1 })));
    const billing = consumer("billing", { storage, handlers: { orders: handle(Placed, nest) } });
    const body = new TextEncoder().encode('{"event_id":"1","version":1,"payload":{"id":1}}');
    const running = Promise.all([
      deliverPending(receiving),
      receiveMessage(billing, { topic: "orders", id: null, key: null, headers: {}, body }),
      ...range(size - 2).map(() => outbox.transaction((tx) => tx.savepoint(nest))),
    ]);
    await full.opened;
    await passStandstill();
    assert.deepEqual((await withinHangLimit(running)).slice(0, 2), [{ succeeded: 1 }, "processed"]);
    await assertSomeRejected(Promise.allSettled(nested));
  });

  test("waits while one transaction of a full pool is merely slow", async (outbox, size) => {
    const full = new Barrier(size);
    const results = await Promise.all(
      range(size).map((id) =>
        outbox.transaction(async () => {
          await full.arrive();
          return await (id === 0 ? passStandstill().then(() => id) : outbox.transaction(() => id));
        })
      ),
    );
    assert.deepEqual(results, range(size));
  });

  test("waits if nothing awaits it", async (outbox, size) => {
    const full = new Barrier(size);
    const slow = full.opened.then(passStandstill);
    const nested: Promise<unknown>[] = [];
    await Promise.all(
      range(size).map((id) =>
        outbox.transaction(async () => {
          await full.arrive();
          nested[id] = outbox.transaction(() => id).catch(String);
          await slow;
        })
      ),
    );
    assert.deepEqual(await Promise.all(nested), range(size));
  });

  test("rejects in a background task, with the remedy, if the full pool stands still", async (outbox, size) => {
    const full = new Barrier(size);
    const audits: Promise<string>[] = [];
    const audit = async () => await outbox.transaction(() => "ran");
    const firstAudit = Promise.withResolvers<string>();
    const request = () =>
      outbox.transaction(async () => {
        await full.arrive();
        audits.push(audit().catch(String));
        void audits.at(-1)!.then(firstAudit.resolve);
        await firstAudit.promise;
      });
    await withinHangLimit(Promise.all([...range(size).map(request), full.opened.then(passStandstill)]));
    assert.match(await firstAudit.promise, /inside another.*open the second one after the first has ended/);
    assert.equal((await Promise.all(audits)).filter((result) => result === "ran").length, size - 1);
  });

  test("waits in a background task while the outer one runs a statement", async (outbox, size, setup) => {
    const lock = await setup.lock();
    const full = new Barrier(size);
    const results: unknown[] = [];
    const audit = async () => results.push(await outbox.transaction(() => "ran").catch(String));
    const request = () =>
      outbox.transaction(async (tx) => {
        await full.arrive();
        void audit();
        await runOn(tx.client, lock.statement);
      });
    await Promise.all([...range(size).map(request), full.opened.then(passStandstill).then(lock.release)]);
    await waitFor(() => results.length === size, { what: "the nested transactions" });
    assert.deepEqual(results, Array(size).fill("ran"));
  });
}
