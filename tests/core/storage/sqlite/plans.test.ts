import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Client } from "@libsql/client";
import type { PruneRule } from "../../../../src/storage/sql/dialect.ts";
import type { Fence } from "../../../../src/storage/contract/settlement.ts";
import { ALL_EVENTS } from "../../../../src/storage/sql/fragments.ts";
import type { Backend } from "../../../../src/storage/contract/backend.ts";
import { ofArm, request } from "../../../suite/storage/prune.ts";
import { aDelivery, anEvent, forgotten, range, released, succeeded } from "../../../suite/storage/samples.ts";
import { pruneAmong } from "../../../suite/storage/stale_prune.ts";
import { libsqlPlansOf, type StorageCall } from "../../../support/sent_statements.ts";
import { claim, fire, GivenFile } from "./given.ts";
import { eventLogQueries } from "../../../../src/storage/sql/queries/event_log.ts";
import { lookupQueries } from "../../../../src/operations/inspect/lookup_queries.ts";
import { replayQueries } from "../../../../src/operations/replay/queries.ts";
import { requeueQueries } from "../../../../src/operations/requeue/queries.ts";
import { orphanQueries } from "../../../../src/delivery/orphan_queries.ts";
import { cancellationQueries } from "../../../../src/storage/sql/queries/cancellation.ts";
import { deliveryPageQueries } from "../../../../src/storage/sql/queries/delivery_pages.ts";
import { cancelQueries } from "../../../../src/operations/cancel/queries.ts";
import { erasureQueries } from "../../../../src/operations/erase/queries.ts";
import { deliveryQueries } from "../../../../src/operations/inspect/delivery_queries.ts";
import { inboxQueries } from "../../../../src/operations/messages/inbox_queries.ts";
import { pruneQueries } from "../../../../src/operations/prune/queries.ts";
import { successQueries } from "../../../../src/storage/sql/queries/successes.ts";
import { monitorQueries } from "../../../../src/operations/monitor/queries.ts";
import { checkQueries } from "../../../../src/operations/checks/queries.ts";

const receiversOf = (count: number) => range(count).map((n) => ({ key: `r${n}`, leaseMs: 60_000 }));
const CLAIM = { worker: "w", receivers: receiversOf(3), limit: 1 };
const LOST: Fence = { id: "1", claimedBy: "another", claimedAt: 1n };
const REOPENED = [{ eventId: "a", deliveries: [aDelivery({ id: "a" }, { target: "b" })] }];

/** The plans of everything that a call sends. */
async function planOf(client: Client, call: StorageCall): Promise<string[]> {
  return (await libsqlPlansOf(client, call)).flat();
}

/** A claim sends its writes only if it finds a row. */
async function assertClaims(claiming: Promise<readonly unknown[]>): Promise<void> {
  assert.equal((await claiming).length, 1);
}

function appendTwo(storage: Backend, dueInMs: number | null): Promise<unknown> {
  const events = [anEvent(), anEvent()];
  const deliveries = events.map((event) => aDelivery(event, { target: "b", dueInMs }));
  return storage.transaction((tx) => storage.append(tx, events, deliveries));
}

const FILTERS = { names: ["n"], key: "k", correlationId: "c", occurredSince: 1n, occurredUntil: 2n };
const AFTER = { receiverKey: "a", availableAt: 1n, id: "7" };

/** These neither scan nor sort. */
const SEEKS: Record<string, StorageCall> = {
  windowEnd: (storage) => storage.queries(eventLogQueries).windowEnd({ ...ALL_EVENTS, order: "desc" }, 10),
  correlatedIds: (storage) => storage.queries(lookupQueries).correlatedIds("a", 9),
  headers: (storage) => storage.queries(eventLogQueries).headers({ ...ALL_EVENTS, order: "desc" }, FILTERS, 9),
  "headers by id": (storage) =>
    storage.queries(eventLogQueries).headers(ALL_EVENTS, { ids: ["a"], correlationId: "c" }, 9),
  "a later page of owed messages": (storage) => storage.queries(inboxQueries).owed({ after: "1", limit: 9 }),
  backlog: (storage) => storage.queries(replayQueries).backlog("r1", 9),
  nextDue: (storage) => storage.nextDue(["r1"]),
  firstDue: (storage) => storage.firstDue(["r1"]),
  causedBy: (storage) => storage.queries(lookupQueries).causedBy("a", 10),
  claim: (storage) => assertClaims(storage.claim(CLAIM)),
  "claim ignoring backoff": (storage) => assertClaims(storage.claim({ ...CLAIM, ignoreBackoff: true })),
  "claim for many receivers": (storage) => assertClaims(storage.claim({ ...CLAIM, receivers: receiversOf(100) })),
  settle: (storage) =>
    storage.settle([succeeded, forgotten, released].map((settlement) => ({ fence: LOST, settlement }))),
  acknowledge: (storage) => storage.acknowledge(LOST, { timeoutMs: 1_000 }),
  renew: (storage) => storage.renew([{ fence: LOST, leaseMs: 1 }]),
  take: (storage) => storage.take({ fence: LOST, worker: "task", leaseMs: 1 }),
  append: (storage) => appendTwo(storage, null),
  "append for later": (storage) => appendTwo(storage, 1_000),
  addMissing: (storage) => storage.queries(replayQueries).addMissing(REOPENED[0]!.deliveries),
  countReopen: (storage) => storage.queries(replayQueries).countReopen(REOPENED),
  requeue: (storage) => storage.queries(requeueQueries).requeue(["1"]),
  reopenOrphans: (storage) => storage.queries(orphanQueries).reopen(["1"]),
  cancel: (storage) => storage.queries(cancellationQueries).cancel(["1"], "why"),
  dismiss: (storage) => storage.queries(requeueQueries).dismiss(["1"], "why"),
  retract: (storage) => storage.transaction((tx) => storage.retract(tx, ["a"])),
};

/** Lookups by id and pages are small, so they may sort. */
const LOOKUPS: Record<string, StorageCall> = {
  findEvents: (storage) => storage.findEvents({ ids: ["a"] }),
  "findDeliveries by event": (storage) => storage.findDeliveries({ eventId: "a", receiverKey: "r1" }),
  "findDeliveries by id": (storage) => storage.findDeliveries({ deliveryId: "1" }),
  unknownEvents: (storage) => storage.queries(lookupQueries).unknownEvents(["a"]),
  unknownDeliveries: (storage) => storage.queries(lookupQueries).unknownDeliveries(["1"]),
  ended: (storage) => storage.queries(deliveryPageQueries).ended({ status: "dead", limit: 500 }),
  "ended of a receiver": (storage) =>
    storage.queries(deliveryPageQueries).ended({ status: "dead", receiverKey: "a", after: AFTER, limit: 500 }),
  "ended by id": (storage) =>
    storage.queries(deliveryPageQueries).ended({ status: "dead", deliveryIds: ["1"], limit: 500 }),
  failed: (storage) => storage.queries(deliveryPageQueries).failed({ after: AFTER, limit: 500 }),
  ...Object.fromEntries(
    [{ receiverKeys: ["r1"] }, { eventIds: ["a"] }, { deliveryIds: ["1"] }].map((by): [string, StorageCall] => [
      `cancellable by ${Object.keys(by)}`,
      (storage) => storage.queries(cancelQueries).cancellable({ ...by, eventName: "orders.placed", limit: 500 }),
    ]),
  ),
};

/** Fails when a plan reads a table or an index of ours from end to end, or sorts. */
function assertTargeted(name: string, steps: string[], allowed: RegExp[] = []): void {
  for (const step of steps) {
    const isScan = step.startsWith("SCAN owed_");
    if ((isScan || /TEMP B-TREE FOR (ORDER|GROUP)/.test(step)) && !allowed.some((each) => each.test(step))) {
      assert.fail(`${name}: ${step}\n${steps.join("\n")}`);
    }
  }
}

/** Like `assertTargeted` for each statement of a call, but one of them may sort in the given way. */
function assertEachTargeted(name: string, plans: string[][], sort: RegExp): void {
  const sorting = plans.find((steps) => steps.some((step) => sort.test(step)));
  for (const steps of plans) assertTargeted(name, steps, steps === sorting ? [sort] : []);
}

describe("libSQL: plans", () => {
  it("a page of erased events starts at its cursor, and is not sorted", async () => {
    await using given = await GivenFile.migrated();
    const steps =
      (await planOf(given.client(), (storage) => storage.queries(erasureQueries).erasedEvents("finished", "a", 500)))
        .join(
          "\n",
        );
    assert.match(
      steps,
      /events_own_retention \(<expr>=\? AND rowid>\?\).*events_own_retention \(<expr>>\? AND <expr><\?\)/s,
    );
    assert.doesNotMatch(steps, /TEMP B-TREE|SCAN owed_events/);
  });

  it("a search walks the primary key for a common status, and seeks a rare one in its index", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client();
    await fire(given.storage(client), 1_000, "r0");
    await client.execute("update owed_deliveries set status = iif(id <= 3, 'orphaned', 'dead'), completed_at = 1");
    const search = async (status: "dead" | "orphaned") => {
      const plans = await libsqlPlansOf(
        client,
        (storage) => storage.queries(deliveryQueries).list({ statuses: [status], below: "500" }, 20),
      );
      for (const steps of plans) assertTargeted(status, steps);
      return plans.at(-1)!.join();
    };
    assert.match(await search("dead"), /owed_deliveries USING INTEGER PRIMARY KEY \(rowid>\? AND rowid<\?\)/);
    assert.doesNotMatch(await search("dead"), /owed_deliveries_ended/);
    assert.match(await search("orphaned"), /owed_deliveries_ended \(receiver_key=\? AND status=\?/);
  });

  it("cancelling by key starts at the owed deliveries or, with their index, at the key's events", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client();
    const filter = { receiverKeys: ["r1"], limit: 500 };
    const search = async () =>
      (await libsqlPlansOf(
        client,
        (storage) => storage.queries(cancelQueries).cancellable({ ...filter, eventKey: "a" }),
      )).at(-1)!;
    assertTargeted("without the index", await search(), [/ORDER BY$/]);
    assert.match((await search()).join(), /INDEX owed_deliveries_owed/);
    await client.execute("create index owed_events_key on owed_events (key) where key is not null");
    assertTargeted("with the index", await search());
    assert.match((await search()).join(), /INDEX owed_events_key/);
  });

  it("each statement reads through an index, on a table of settled rows with and without statistics", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    const storage = given.storage(client);
    await fire(storage, 5_000, "r0");
    await client.execute("update owed_deliveries set status = 'succeeded', completed_at = 1");
    await fire(storage, 50, "r1");
    for (const statistics of [false, true]) {
      if (statistics) await client.execute("analyze");
      for (const [name, call] of Object.entries(SEEKS)) assertTargeted(name, await planOf(client, call));
      for (const [name, call] of Object.entries(LOOKUPS)) {
        assertTargeted(name, await planOf(client, call), [/ORDER BY$/]);
      }
      const claims = await planOf(client, (storage) => storage.claim(CLAIM));
      assert.ok(claims.some((step) => step.startsWith("MERGE")), claims.join("\n"));
      // These may sort named rows by position or counts by key, but must not read settled rows.
      const [byId, byEvent] = (await storage.findDeliveries({ receiverKey: "r1" })).filter((row) => !row.claimedBy);
      for (const only of [{ deliveryIds: [byId!.id] }, { eventIds: [byEvent!.eventId] }]) {
        const plans = await libsqlPlansOf(client, (storage) => assertClaims(storage.claimOnly({ ...CLAIM, only })));
        assertEachTargeted(`claim by ${Object.keys(only)}`, plans, /ORDER BY/);
      }
      assertEachTargeted(
        "reopen",
        await libsqlPlansOf(client, (storage) => storage.queries(replayQueries).reopen(REOPENED)),
        /GROUP BY/,
      );
      for (const rule of Object.keys(ofArm) as PruneRule[]) {
        const search = await planOf(client, (storage) => storage.queries(pruneQueries).candidates(request(rule)));
        assertTargeted(`pruneCandidates ${rule}`, search);
        // An event that fits in a batch, and one that does not.
        for (const deliveries of [1, 10_000]) {
          const candidates = [{ id: "a", name: "", cursor: "a", deliveries }];
          const plans = await libsqlPlansOf(client, (storage) => pruneAmong(storage, candidates, request(rule)));
          assertEachTargeted(`prune ${rule}, ${deliveries} deliveries`, plans, /GROUP BY/);
        }
      }
      assertTargeted(
        "countPrunable",
        await planOf(
          client,
          (storage) => storage.queries(pruneQueries).countPrunable({ retentionMs: 1, blockingReceivers: [] }, null),
        ),
      );
      const quiet = await planOf(client, (storage) => storage.queries(successQueries).lastSuccesses(["r0"]));
      assertTargeted("lastSuccesses", quiet);
      assert.ok(
        quiet.includes("SEARCH owed_deliveries USING COVERING INDEX owed_deliveries_succeeded (receiver_key<?)"),
      );
      const whole = [/owed_deliveries USING (COVERING )?INDEX owed_deliveries_(owed|ended)/, /TEMP B-TREE/];
      assertTargeted("health", await planOf(client, (storage) => storage.queries(monitorQueries).health()), whole);
      const inspected = await planOf(client, (storage) => storage.queries(checkQueries).inspect());
      assertTargeted("inspect", inspected, [...whole, /^SCAN owed_receivers\b/]);
      assertTargeted("unlisted receivers", await planOf(client, (storage) => storage.unlistedReceivers([], 0)), whole);
      assertTargeted("releaseUnknown", await planOf(client, (storage) => storage.releaseUnknown("w", [])), whole);
    }
  });

  it("health uses only partial indexes with 1,000,000 settled rows", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    const storage = given.storage(client);
    await fire(storage, 200);
    await client.execute(`
      with recursive n (n) as (select 1 union all select n + 1 from n where n < 1000000)
      insert into owed_deliveries (event_id, available_at, owed_since, max_attempts, status, completed_at, receiver_key)
      select 'e' || n, 1, 1, 1, 'succeeded', 1, 'past' from n`);
    const steps = await planOf(client, (storage) => storage.queries(monitorQueries).health());
    const reads = steps.flatMap((step) => /^(?:SCAN|SEARCH) owed_\w+(.*)/.exec(step)?.[1] ?? []);
    assert.deepEqual(
      new Set(reads),
      new Set([" USING COVERING INDEX owed_deliveries_ended", " USING INDEX owed_deliveries_owed"]),
    );
    assert.equal((await storage.queries(monitorQueries).health()).owed, 200);
  });

  it("a claim reads neither other receivers' backlogs nor settled rows", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    const storage = given.storage(client);
    await fire(storage, 2_000, "flood");
    await fire(storage, 2_000, "settled");
    await client.execute(
      "update owed_deliveries set status = 'succeeded', completed_at = 1 where receiver_key = 'settled'",
    );
    await fire(storage, 500);
    await client.execute("analyze");
    // With nothing to claim, only the search is sent.
    const steps = await planOf(client, (storage) => storage.claim({ ...CLAIM, receivers: receiversOf(1), limit: 10 }));
    const reads = steps.filter((step) => /owed_deliveries/.test(step));
    assert.ok(reads.length > 0, steps.join("\n"));
    for (const read of reads) assert.match(read, /^SEARCH .*INDEX owed_deliveries_owed \(receiver_key=\?/);
    assert.equal((await claim(storage, 10)).length, 10);
  });

  it("queries 100 receivers without a UNION branch for each", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    for (const n of [3, 60, 99]) await fire(storage, 2, `r${n}`);
    const many = range(100).map((n) => ({ key: `r${n}`, leaseMs: n + 1_000 }));
    const claimed = await storage.claim({ worker: "w", receivers: many, limit: 5 });
    assert.deepEqual(claimed.map((row) => row.receiverKey), ["r3", "r3", "r60", "r60", "r99"]);
    const [row] = await storage.findDeliveries({ receiverKey: "r60" });
    const leasedFor = row!.leasedUntil! - claimed[2]!.claimedNow;
    assert.ok(leasedFor >= 1_060_000n && leasedFor < 1_099_000n, `${leasedFor}`);
    assert.deepEqual(await storage.claim({ worker: "w", receivers: many.slice(0, 50), limit: 5 }), []);
  });

  it("handles more receivers than SQLite's compound SELECT limit", async () => {
    await using given = await GivenFile.migrated();
    const storage = given.storage();
    for (const n of range(450)) await fire(storage, 1, `r${n}`);
    const many = range(450).map((n) => ({ key: `r${n}`, leaseMs: 1_000 }));
    const first = await storage.claim({ worker: "w", receivers: many, limit: 500 });
    const rest = await storage.claim({ worker: "w", receivers: many, limit: 500 });
    assert.equal(first.length + rest.length, 450);
  });
});
