import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { TransactionSql } from "postgres3";
import { z } from "zod";
import { type CreateOutboxOptions, deliverPending, event, fire, receiver } from "../../../../mod.ts";
import { sqlIntake } from "../../../../src/delivery/sql_intake.ts";
import { startRelay } from "../../../support/relay.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { openShop } from "./shop.ts";
import { backendOf } from "../../../../src/storage/contract/backend.ts";

const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, i) => from + i);

/** Steps in `refused` are invalid, and those in `failing` fail once. Accepted steps stay owed, so their order shows. */
async function openSteps(
  { refused = [], failing = [] }: { refused?: number[]; failing?: number[] } = {},
  options: Partial<CreateOutboxOptions> = {},
) {
  const willFail = new Set(failing);
  const Stepped = event("stepped", { schema: z.int().refine((step) => !refused.includes(step)) });
  const due = (step: number) => willFail.delete(step) ? assert.fail("not now") : { days: 30 };
  const see = receiver(Stepped, "see", () => {}, { ordered: true, due });
  const settings = { backoff: { base: { milliseconds: 1 } }, poll: { milliseconds: 50 } };
  const shop = await openShop([see], { settings, ...options });
  const { sql, schema } = shop;
  const owed = `${schema}.deliveries d join ${schema}.events e on e.id = d.event_id where receiver_key = 'see'`;
  return {
    ...shop,
    another: () =>
      shop.outboxWith([sqlIntake(), see], { settings: { ...settings, orphanAfter: { milliseconds: 200 } } }),
    fireSteps: (count: number, keys = 1) =>
      sql.unsafe(
        `select ${schema}.fire('stepped', to_json(n), 'key-' || n % ${keys}) from generate_series(1, ${count}) n`,
      ),
    accepted: async (): Promise<number[]> =>
      (await sql.unsafe(`select e.payload from ${owed} order by d.id`)).map(({ payload }) => payload),
    transactions: async () => (await sql.unsafe(`select distinct d.xmin::text from ${owed}`)).length,
    deliverTomorrow: () => deliverPending(shop.outbox, { now: new Date(Date.now() + 86_400_000) }),
  };
}

describe("events from SQL that share a key", () => {
  it("are accepted in batches by a relay", async () => {
    await using shop = await openSteps();
    await shop.fireSteps(250);
    await using _relay = await startRelay(shop.outbox, { batchSize: 100 });
    await waitFor(async () => (await shop.accepted()).length === 250, { what: "all events" });
    assert.deepEqual(await shop.accepted(), range(1, 250));
    assert.ok(await shop.transactions() <= 10);
  });

  it("wait behind a refused event until it is dead", async () => {
    await using shop = await openSteps({ refused: [3] });
    await shop.fireSteps(5);
    assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 2, failed: 1 });
    assert.deepEqual(await shop.accepted(), [1, 2]);
    assert.deepEqual(await shop.deliverTomorrow(), { succeeded: 2, dead: 1 });
    assert.deepEqual(await shop.accepted(), [1, 2, 4, 5]);
  });

  it("wait behind an event that is retried, without using an attempt or holding up another key", async () => {
    await using shop = await openSteps({ failing: [3] });
    await shop.fireSteps(8, 2);
    assert.deepEqual(await deliverPending(shop.outbox, { limit: 8 }), { succeeded: 5, failed: 1 });
    assert.deepEqual(await shop.deliverTomorrow(), { succeeded: 3 });
    assert.deepEqual(await shop.accepted(), [1, 2, 4, 6, 8, 3, 5, 7]);
    const history = await shop.sql.unsafe(`select attempts from ${shop.schema}.history order by id`);
    assert.deepEqual(history.map(({ attempts }) => attempts), [1, 1, 2, 1, 1, 1, 1, 1]);
  });

  it("wait behind an event that middleware keeps out of the batch", async () => {
    const passed: string[] = [];
    await using shop = await openSteps({}, {
      async aroundDelivery({ deliveryId, attempt }, next) {
        if (deliveryId === "2" && attempt === 1) throw new Error("not now");
        await next();
        passed.push(deliveryId);
      },
    });
    await shop.fireSteps(4);
    assert.deepEqual(await deliverPending(shop.outbox, { limit: 4 }), { succeeded: 1, failed: 1 });
    await shop.deliverTomorrow();
    assert.deepEqual(await shop.accepted(), [1, 2, 3, 4]);
    assert.deepEqual(passed.sort(), ["1", "2", "3", "4"]);
  });

  it("are not overtaken by what an inline receiver fires for a later one", async () => {
    const Stepped = event<number>("stepped", { key: () => "k" });
    const Audited = event<string>("audited", { key: () => "k" });
    const seen: unknown[] = [];
    await using shop = await openShop([
      receiver(Stepped, "audit", async (n, ctx) => void await fire(ctx, Audited(`audit ${n}`)), { mode: "inline" }),
      receiver([Stepped, Audited], "see", (payload) => void seen.push(payload), { ordered: true }),
    ]);
    for (const n of [1, 2, 3]) await shop.fireSql(`'stepped', '${n}', 'k'`);
    await deliverPending(shop.outbox);
    assert.deepEqual(seen, ["audit 1", 1, "audit 2", 2, "audit 3", 3]);
  });

  it("are accepted one at a time if only the first can be claimed", async () => {
    await using shop = await openSteps();
    await shop.fireSteps(3);
    await shop.sql.unsafe(`
      alter table ${shop.schema}.deliveries
      add constraint refuses_followers check (leased_until is null or running_key is not null)`);
    assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 3 });
    assert.deepEqual([await shop.accepted(), await shop.transactions()], [[1, 2, 3], 3]);
  });

  it("wait behind a delivery that is locked", async () => {
    await using shop = await openSteps();
    await shop.fireSteps(4);
    await shop.sql.begin(async (tx) => {
      await tx.unsafe(`select from ${shop.schema}.deliveries where id = 3 for update`);
      assert.deepEqual(await deliverPending(shop.outbox, { limit: 4 }), { succeeded: 2 });
    });
    await deliverPending(shop.outbox);
    assert.deepEqual(await shop.accepted(), [1, 2, 3, 4]);
  });

  it("keep their order after a claim has lapsed, which took no more than its bytes", async () => {
    await using shop = await openSteps();
    await shop.fireSteps(9);
    const receivers = [{ key: "owed.fire", blocksOnDead: false, leaseMs: 3_600_000 }];
    const request = { worker: "crashed", receivers, limit: 9, maxBytes: 5, window: 9 };
    assert.equal((await backendOf(shop.outbox.storage).claimOrdered(request)).rows.length, 5);
    assert.deepEqual(await deliverPending(shop.outbox), {});
    await shop.deliverTomorrow();
    assert.deepEqual(await shop.accepted(), range(1, 9));
  });

  it("are claimed without reading the rest of a backlog", async () => {
    await using shop = await openSteps();
    const { sql, schema, outbox: { storage } } = shop;
    await shop.fireSteps(1);
    await sql.unsafe(`
      insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, order_key, available_at, owed_since)
      select gen_random_uuid(), 'owed.fire', 5, 'key-0', now(), now() from generate_series(1, 20000)`);
    const receivers = [{ key: "owed.fire", blocksOnDead: false, leaseMs: 60_000 }];
    await backendOf(storage).transaction(async (tx) => {
      // The counters include the session's earlier transactions until it reports them.
      const countReads = async (): Promise<number> => {
        const [stats] = await (tx.client as TransactionSql)`
          select (seq_tup_read + idx_tup_fetch)::int as reads from pg_stat_xact_user_tables
          where schemaname = ${schema} and relname = 'deliveries'`;
        return stats!.reads;
      };
      const before = await countReads();
      const { rows } = await backendOf(storage).claimOrdered({ worker: "w", receivers, limit: 500, window: 128 }, tx);
      const reads = await countReads() - before;
      assert.equal(rows.length, 100);
      assert.ok(reads < 1000, `read ${reads} rows`);
    });
  });

  it("keep their order across several relays, with refusals and retries", async () => {
    const steps = range(1, 450);
    const refused = steps.filter((step) => step % 37 === 0);
    await using shop = await openSteps({ refused, failing: steps.filter((step) => step % 53 === 0) });
    await using relays = new AsyncDisposableStack();
    for (const batchSize of [7, 30, 200]) relays.use(await startRelay(shop.another(), { batchSize }));
    await shop.fireSteps(steps.length, 3);
    const valid = steps.filter((step) => !refused.includes(step));
    await waitFor(async () => (await shop.accepted()).length >= valid.length, { what: "all valid events" });
    const byKey = (steps: number[]) => Object.groupBy(steps, (step) => step % 3);
    assert.deepEqual(byKey(await shop.accepted()), byKey(valid));
  });
});

describe("events from SQL whose key only their declaration gives", () => {
  /** Fires the steps from `first` to `last`. Step 0 is invalid. */
  async function openKeyless(last: number, first = 1) {
    const heard: number[] = [];
    const Stepped = event("stepped", { schema: z.int().positive(), key: () => "one" });
    const see = receiver(Stepped, "see", (step) => void heard.push(step), { ordered: true });
    const shop = await openShop([see]);
    const { sql, schema } = shop;
    await sql.unsafe(`select ${schema}.fire('stepped', to_json(n)) from generate_series(${first}, ${last}) n`);
    return { ...shop, heard, another: () => shop.outboxWith([sqlIntake(), see]) };
  }

  it("keep their order across batches and relays", async () => {
    await using shop = await openKeyless(300);
    await using _first = await startRelay(shop.outbox, { batchSize: 50 });
    await using _second = await startRelay(shop.another(), { batchSize: 50 });
    await waitFor(() => shop.heard.length === 300, { what: "all events" });
    assert.deepEqual(shop.heard, range(1, 300));
  });

  it("wait for an earlier one that a claim has skipped", async () => {
    await using shop = await openKeyless(3);
    const deliveries = `${shop.schema}.deliveries`;
    await shop.sql.begin(async (tx) => {
      await tx.unsafe(`select from ${deliveries} where id = (select min(id) from ${deliveries}) for update`);
      assert.deepEqual(await deliverPending(shop.outbox), {});
    });
    await deliverPending(shop.outbox);
    assert.deepEqual(shop.heard, [1, 2, 3]);
  });

  it("do not wait for an invalid one, which has no key", async () => {
    await using shop = await openKeyless(3, 0);
    await deliverPending(shop.outbox);
    assert.deepEqual(shop.heard, [1, 2, 3]);
  });
});
