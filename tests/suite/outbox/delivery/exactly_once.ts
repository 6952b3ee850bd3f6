/** What a faster way to open or commit `ctx.transaction()` could break, on every backend. */
import assert from "node:assert/strict";
import { fire, joinTransaction, LeaseLost } from "../../../../mod.ts";
import { ManualTimeout } from "../../../support/manual_time.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { type Case, type Cases, type Given, rejection, upTo } from "../given.ts";
import { StockReserved } from "../samples.ts";
import { assertFailsOnce, deliverWarm, succeededOnce, WarmRelay } from "../warm_relay.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";

/** Keeps `count` transactions open, and so their connections. Disposal commits them in order. */
export async function holdTransactions(given: Given, count: number): Promise<AsyncDisposable & { clients: unknown[] }> {
  const stack = new AsyncDisposableStack();
  const clients = [];
  for (const _ of upTo(count)) {
    const [opened, released] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()];
    const ended = given.storage.transaction(({ client }) => (opened.resolve(client), released.promise));
    clients.unshift(await Promise.race([opened.promise, ended]));
    stack.defer(() => (released.resolve(), ended));
  }
  return Object.assign(stack, { clients });
}

/**
 * Calls `ctx.transaction()` while other transactions are open, of which one applies `change` to the delivery's row.
 * `calls` counts the times that the handler went on, as it would to call another service.
 */
async function changeWhileOpening(given: Given, transactions: number, change: string) {
  const [started, blocked] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const seen = { calls: 0, error: undefined as unknown };
  let mayClaim = true;
  // The relay must not take over the row itself.
  const claim: Backend["claim"] = (...args) => mayClaim ? given.storage.claim(...args) : Promise.resolve([]);
  const warm = new WarmRelay(given, async (ctx) => {
    const { client } = await ctx.transaction().catch((error) => Promise.reject(seen.error = error));
    seen.calls++;
    await given.note(client, "written");
    mayClaim = true;
  }, {
    storage: given.changed({ claim }),
    lease: { hours: 1 },
    beforeOpening: () => (started.resolve(), blocked.promise),
  });
  await started.promise;
  mayClaim = false;
  await warm.idle();
  const { id } = (await given.rows()).at(-1)!;
  await using held = await holdTransactions(given, transactions);
  const update = `update ${given.database.table("deliveries")} set ${change} where id = ${id}`;
  await given.database.execute(held.clients[0], update);
  blocked.resolve();
  // The opening starts to wait during this round trip.
  await given.database.execute(held.clients[0], "select 1");
  return { warm, seen };
}

/** Cases in which the transaction waits to open behind this many others: for a lock, or for a connection. */
export function waitingCases(behind: string, transactions: number): Cases {
  return {
    [`a takeover during the wait for ${behind} makes ctx.transaction() throw LeaseLost`]: async (given) => {
      const opening = await changeWhileOpening(given, transactions, "claimed_by = 'thief'");
      await using warm = opening.warm;
      const { seen } = opening;
      await waitFor(() => seen.error ?? seen.calls, { what: "ctx.transaction() to settle" });
      assert.equal(seen.calls, 0);
      assert.ok(seen.error instanceof LeaseLost);
      assert.deepEqual(await warm.stop(), { runs: 1, notes: [], outcomes: ["claimed 0"] });
    },

    [`a lease that expires during the wait for ${behind} still commits, if nobody took it`]: async (given) => {
      const past = given.hasIntegerTimes ? "1" : "'2000-01-01'";
      const opening = await changeWhileOpening(given, transactions, `leased_until = ${past}`);
      await using warm = opening.warm;
      await waitFor(() => opening.seen.error ?? opening.seen.calls, { what: "ctx.transaction() to settle" });
      assert.ifError(opening.seen.error);
      assert.deepEqual(await warm.result(), succeededOnce("written"));
    },
  };
}

/** Sends a statement with a parameter that the driver cannot encode. */
async function sendUnencodable({ dialect }: Given, client: unknown): Promise<unknown> {
  if (typeof client === "function") return await client`select ${{ amount: 1n }}::jsonb`;
  const refuse = () => assert.fail("This value cannot be bound");
  const value = { toJSON: refuse, toString: refuse };
  const on = client as Record<"query" | "execute", (...args: unknown[]) => Promise<unknown>>;
  if (dialect === "postgres") return await on.query("select $1::jsonb", [value]);
  if (dialect === "mysql") return await on.execute("select ?", [value]);
  if (Reflect.has(on, "execute")) return await on.execute({ sql: "select ?, ?", args: [1, value] });
  return (client as { prepare(sql: string): { all(value: unknown): unknown } }).prepare("select ?").all(Symbol());
}

const swallowsFailure = (earlier: readonly string[]): Case => (given) =>
  assertFailsOnce(given, async (ctx) => {
    const { client } = await ctx.transaction();
    for (const note of earlier) await given.note(client, note);
    await Promise.allSettled([given.fail(client)]);
  }, /nothing|aborted|failed/);

export const exactlyOnceCases: Cases = {
  "with a concurrency of 1, a handler starts after the previous one has committed": async (given) => {
    const deliveries = 5;
    let open = 0;
    const acknowledge: Backend["acknowledge"] = async (...args) => {
      const held = await given.storage.acknowledge(...args);
      const finish = held!.finish.bind(held);
      open++;
      return Object.assign(held!, {
        finish: (...args: Parameters<typeof finish>) => finish(...args).finally(() => open--),
      });
    };
    const openAtStart: number[] = [];
    const result = await deliverWarm(given, async (ctx) => {
      openAtStart.push(open);
      const { client } = await ctx.transaction();
      const earlier = await given.database.execute(client, `select note from ${given.database.table("notes")}`);
      await given.note(client, `${earlier.length + 1}`);
    }, { deliveries, storage: given.changed({ acknowledge }) });
    assert.deepEqual(openAtStart, Array(deliveries).fill(0));
    assert.deepEqual(result.notes, upTo(deliveries).map(String));
  },

  "a failed first statement uses an attempt": (given) =>
    assertFailsOnce(given, async (ctx) => await given.fail((await ctx.transaction()).client), /nothing/),

  "a first statement that cannot be encoded uses an attempt": (given) =>
    assertFailsOnce(
      given,
      async (ctx) => await sendUnencodable(given, (await ctx.transaction()).client),
      /BigInt|bind|bound/i,
    ),

  "a failed first statement prevents the success, although it is caught": swallowsFailure([]),
  "a failed later statement prevents the success, although it is caught": swallowsFailure(["debit"]),

  "a write through a savepoint that was rolled back is refused": async (given) => {
    let late: unknown;
    const result = await deliverWarm(given, async (ctx) => {
      const tx = await ctx.transaction();
      let kept: unknown;
      await tx.savepoint(({ client }) => (kept = client, Promise.reject(new Error("undo")))).catch(() => {});
      late = await rejection(() => given.note(kept, "undone"));
      await given.note(tx.client, "kept");
    });
    assert.match(String(late), /savepoint has ended/);
    assert.deepEqual(result, succeededOnce("kept"));
  },

  "joinTransaction in a savepoint fires in the receiver's transaction": async (given) => {
    const result = await deliverWarm(given, async (ctx, { outbox }) => {
      const tx = await ctx.transaction();
      await given.note(tx.client, "written");
      await tx.savepoint(({ client }) => fire(joinTransaction(outbox, client), StockReserved({ orderId: 1 })));
    });
    assert.deepEqual(result, succeededOnce("written"));
    assert.equal((await given.storage.findEvents({ name: "stock.reserved" })).length, 1);
  },

  ...waitingCases("a lock", 1),

  "a first statement that outlasts the timeout uses an attempt": async (given) => {
    using timeout = new ManualTimeout();
    let ended: Promise<unknown> | undefined;
    await assertFailsOnce(
      given,
      async (ctx) => {
        const { client } = await ctx.transaction();
        // A database in this process cannot leave a statement running.
        ended = Promise.allSettled([given.database.execute(client, given.database.sleep ?? "select 1")]);
        await timeout.hang();
      },
      /^ReceiverTimeout/,
      { timeout: timeout.duration },
    );
    await ended;
  },
};
