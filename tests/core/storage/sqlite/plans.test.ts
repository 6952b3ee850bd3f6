import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Client, InArgs } from "@libsql/client";
import { ALL_EVENTS } from "../../../../src/storage/sql/event_log.ts";
import { namesOf } from "../../../../src/storage/sqlite/identifiers.ts";
import { statementsFor } from "../../../../src/storage/sqlite/statements/statements.ts";
import {
  claimsText,
  deliveriesText,
  idsText,
  receiversText,
  renewalsText,
  settlementsText,
} from "../../../../src/storage/sqlite/values.ts";
import { aDelivery, range } from "../../../suite/storage/samples.ts";
import { sentToLibsql, type StorageCall } from "../../../support/sent_statements.ts";
import { claim, fire, GivenFile } from "./given.ts";

const sql = statementsFor(namesOf("owed_"));
const receivers = range(3).map((n) => ({ key: `r${n}`, leaseMs: 60_000 }));
const fence = { id: "1", claimedBy: "worker-a", claimedAt: 1n };

async function plan(client: Client, text: string, args: InArgs): Promise<string[]> {
  const { rows } = await client.execute({ sql: `explain query plan ${text}`, args });
  return rows.map((row) => String(row.detail));
}

/** The plans of everything that a call reads. */
async function planOf(client: Client, call: StorageCall): Promise<string[]> {
  const steps: string[] = [];
  for (const { text, values } of await sentToLibsql(client, call)) steps.push(...await plan(client, text, values));
  return steps;
}

const FILTERS = { names: ["n"], key: "k", correlationId: "c", occurredSince: 1n, occurredUntil: 2n };
const AFTER = { receiverKey: "a", availableAt: 1n, id: "7" };

/** These neither scan nor sort. */
const SEEKS: Record<string, StorageCall> = {
  windowEnd: ({ operations }) => operations.eventLog!.windowEnd({ ...ALL_EVENTS, order: "desc" }, 10),
  correlatedIds: ({ operations }) => operations.eventLog!.correlatedIds("a", 9),
  headers: ({ operations }) => operations.eventLog!.headers({ ...ALL_EVENTS, order: "desc" }, FILTERS, 9),
  "headers by id": ({ operations }) => operations.eventLog!.headers(ALL_EVENTS, { ids: ["a"], correlationId: "c" }, 9),
  backlog: ({ operations }) => operations.eventLog!.backlog("r1", 9),
  nextDue: (storage) => storage.nextDue(["r1"]),
  firstDue: (storage) => storage.firstDue(["r1"]),
  causedBy: ({ operations }) => operations.causedBy("a", 10),
};

/** Lookups by id and pages are small, so they may sort. */
const LOOKUPS: Record<string, StorageCall> = {
  findEvents: (storage) => storage.findEvents({ ids: ["a"] }),
  "findDeliveries by event": (storage) => storage.findDeliveries({ eventId: "a", receiverKey: "r1" }),
  "findDeliveries by id": (storage) => storage.findDeliveries({ deliveryId: "1" }),
  unknownEvents: ({ operations }) => operations.unknownEvents(["a"]),
  unknownDeliveries: ({ operations }) => operations.unknownDeliveries(["1"]),
  ended: ({ operations }) => operations.ended({ status: "dead", limit: 500 }),
  "ended of a receiver": ({ operations }) =>
    operations.ended({ status: "dead", receiverKey: "a", after: AFTER, limit: 500 }),
  "ended by id": ({ operations }) => operations.ended({ status: "dead", deliveryIds: ["1"], limit: 500 }),
  failed: ({ operations }) => operations.failed({ after: AFTER, limit: 500 }),
  ...Object.fromEntries(
    [{ receiverKeys: ["r1"] }, { eventIds: ["a"] }, { deliveryIds: ["1"] }].map((by): [string, StorageCall] => [
      `cancellable by ${Object.keys(by)}`,
      ({ operations }) => operations.cancellable({ ...by, eventName: "orders.placed", limit: 500 }),
    ]),
  ),
};

/** Fails when a plan reads a table or an index of ours from end to end, or sorts. */
function assertTargeted(name: string, steps: string[], allowed: RegExp[] = []): void {
  for (const step of steps) {
    const isScan = /\bSCAN\b/.test(step) &&
      !/VIRTUAL TABLE|SCAN \(?subquery|SCAN parts|SCAN keys|SCAN s\b|SCAN p\b|SCAN counted|SCAN c\b/.test(step);
    if ((isScan || /TEMP B-TREE FOR (ORDER|GROUP)/.test(step)) && !allowed.some((each) => each.test(step))) {
      assert.fail(`${name}: ${step}\n${steps.join("\n")}`);
    }
  }
}

describe("libSQL: plans", () => {
  it("a page of erased events starts at its cursor, and is not sorted", async () => {
    await using given = await GivenFile.migrated();
    const steps =
      (await planOf(given.client(), ({ operations }) => operations.erasure!.erasedEvents("finished", "a", 500))).join(
        "\n",
      );
    assert.match(
      steps,
      /events_own_retention \(<expr>=\? AND rowid>\?\).*events_own_retention \(<expr>>\? AND <expr><\?\)/s,
    );
    assert.doesNotMatch(steps, /TEMP B-TREE|SCAN owed_events/);
  });

  it("each statement reads through an index, on a table of settled rows with and without statistics", async () => {
    await using given = await GivenFile.migrated();
    const client = given.client({ concurrency: 1 });
    const storage = given.storage(client);
    await fire(storage, 5_000, "r0");
    await client.execute("update owed_deliveries set status = 'succeeded', completed_at = 1");
    await fire(storage, 50, "r1");
    const one = receiversText(receivers);
    const newDeliveries = deliveriesText([aDelivery({ id: "a" }, { target: "b" })]);
    const targets: [string, string, (string | bigint | null)[]][] = [
      ["claim", sql.claim(3), [one, null, 100n, 0n]],
      ["claimIgnoringBackoff", sql.claimIgnoringBackoff(3), [one, null, 100n, 0n]],
      ...[sql.leaseDue, sql.leaseIgnoringBackoff, sql.leaseNamed].flatMap(({ select, take }): typeof targets => [
        ["select", select, ["[1]", null, "worker-a", 1n, 0n, 1n]],
        ["take", take, ["[1]", null, "worker-a", 1n, 0n, 1n]],
      ]),
      ["eventsById", sql.eventsById, ['["a"]']],
      ["unheld", sql.unheld, [claimsText([fence])]],
      ["succeed", sql.succeed, [claimsText([fence]), null]],
      ["forgetSucceeded", sql.forgetSucceeded, [claimsText([fence])]],
      ["settle", sql.settle, [settlementsText([{ fence, settlement: { kind: "released" } }]), null]],
      ["classify", sql.classify, ["[1]"]],
      ["lockFence", sql.lockFence, [1n, "worker-a", 1n]],
      ["renew", sql.renew, [renewalsText([{ fence, leaseMs: 1 }]), null]],
      ["take", sql.take, [1n, "worker-a", 1n, "task-a", 1n, null]],
      ["eventOfDelivery", sql.eventOfDelivery, [1n]],
      ["reopen", sql.reopen, [newDeliveries, null]],
      ["appendDeliveries", sql.appendDeliveries, [newDeliveries, null]],
      ["appendScheduled", sql.appendScheduled, [newDeliveries, null]],
      ["appendMissing", sql.appendMissing, [newDeliveries, null]],
      ["countReopen", sql.countReopen, [newDeliveries]],
      ["requeue", sql.requeue, ["[1]", null]],
      ["cancelOwed", sql.cancelOwed, ["[1]", null, "why"]],
      ["retractDeliveries", sql.retractDeliveries, ['["a"]']],
      ["retract", sql.retract, ['["a"]']],
    ];
    for (const statistics of [false, true]) {
      if (statistics) await client.execute("analyze");
      for (const [name, text, args] of targets) assertTargeted(name, await plan(client, text, args));
      for (const [name, call] of Object.entries(SEEKS)) assertTargeted(name, await planOf(client, call));
      for (const [name, call] of Object.entries(LOOKUPS)) {
        assertTargeted(name, await planOf(client, call), [/ORDER BY$/]);
      }
      const claims = await plan(client, sql.claim(3), [one, null, 100n, 0n]);
      assert.ok(claims.some((step) => step.startsWith("MERGE")), claims.join("\n"));
      // These may sort named rows by position or counts by key, but must not read settled rows.
      assertTargeted("claimOfMany", await plan(client, sql.claimOfMany, [one, null, 100n, 0n]));
      assertTargeted("rememberReopened", await plan(client, sql.rememberReopened, [newDeliveries]), [/GROUP BY/]);
      const place = ["1 1", 500n, null, "[]"];
      // A window of events by an index, and the deliveries of each.
      const [windowed, grouped] = [[/^SCAN [agw]$/], [/^SCAN g$|GROUP BY/]];
      for (const arm of ["succeeded", "settled", "own", "ordinary"] as const) {
        const args = [...place, ...{ succeeded: [], settled: [], own: [null, 1n], ordinary: [null, 1n] }[arm]];
        const prunable = sql.prunable("1 1", 500, 1, [], null, 1, arm);
        assertTargeted(`prunable ${arm}`, await plan(client, prunable, args), windowed);
        assertTargeted(`rememberPruned ${arm}`, await plan(client, sql.rememberPruned[arm], ['["a"]', "[]"]), grouped);
        assertTargeted(`pruneDeliveries ${arm}`, await plan(client, sql.pruneDeliveries[arm], ['["a"]', "[]"]));
        assertTargeted(`prunePart ${arm}`, await plan(client, sql.prunePart[arm], ["a", "[]", 1n]));
      }
      assertTargeted("prune", await plan(client, sql.prune, ['["a"]']));
      assertTargeted("countPrunable", await plan(client, sql.countPrunable, [null, 1n, null, "[]"]), windowed);
      const quiet = await planOf(client, ({ operations }) => operations.lastSuccesses(["r0"]));
      assertTargeted("lastSuccesses", quiet, [/SCAN CONSTANT ROW/]);
      assert.ok(
        quiet.includes("SEARCH owed_deliveries USING COVERING INDEX owed_deliveries_succeeded (receiver_key<?)"),
      );
      const named = [one, null, idsText(["1"])];
      const byEvent = await plan(client, sql.claimEvents, [one, null, '["a"]']);
      assertTargeted("claimDeliveries", await plan(client, sql.claimDeliveries, named), [/ORDER BY/]);
      assertTargeted("claimEvents", byEvent, [/ORDER BY/]);
      const whole = [/(deliveries|d) USING (COVERING )?INDEX owed_deliveries_(owed|ended)/, /TEMP B-TREE/];
      assertTargeted("health", await planOf(client, (storage) => storage.health()), whole);
      const inspected = await planOf(client, ({ operations }) => operations.inspect());
      assertTargeted("inspect", inspected, [...whole, /^SCAN r\b/]);
      assertTargeted("strangers", await planOf(client, (storage) => storage.strangers([], 0)), whole);
      assertTargeted("releaseUnknown", await plan(client, sql.releaseUnknown, ["worker-a", "[]"]), whole);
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
    const steps = await planOf(client, (storage) => storage.health());
    const reads = steps.flatMap((step) => /^(?:SCAN|SEARCH) (?:owed_\w+|d)\b(.*)/.exec(step)?.[1] ?? []);
    assert.deepEqual(
      new Set(reads),
      new Set([" USING COVERING INDEX owed_deliveries_ended", " USING INDEX owed_deliveries_owed"]),
    );
    assert.equal((await storage.health()).owed, 200);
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
    const steps = await plan(client, sql.claim(1), [receiversText(receivers.slice(0, 1)), null, 10n, 0n]);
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
