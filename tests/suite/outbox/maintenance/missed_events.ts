import assert from "node:assert/strict";
import {
  anyEvent,
  backfill,
  type CreateOutboxOptions,
  deliverPending,
  deliverTask,
  erase,
  type Receiver,
  receiver,
  suppressed,
  type TaskMessage,
} from "../../../../mod.ts";
import { coreOf } from "../../../../src/core.ts";
import { createDashboard } from "../../../../src/dashboard/mod.ts";
import { MissedEventSearch } from "../../../../src/operations/missed/search.ts";
import { runOnce } from "../../../../src/relay/run_once.ts";
import { PARTLY_PRUNED_SECONDS } from "../../../../src/storage/sql/backend_queries/writes.ts";
import { realSleep } from "../../../../src/util/clock.ts";
import { patientHealthApp } from "../../../support/health_app.ts";
import { backgroundWork } from "../../../support/relay.ts";
import { type Case, type Cases, upTo } from "../given.ts";
import { scrape } from "../http/metrics.ts";
import { findings, followWithoutDryRun, FORGETFUL, gaps, inShop, Placed, Viewed } from "./missed_shop.ts";
import { applicationQueries } from "../../../../src/storage/sql/queries/applications.ts";

const nothing = (): void => {};
const mail = receiver(Placed, "mail", nothing);
const points = receiver(Placed, "points", nothing);
const targeted = receiver(Placed, "points", nothing, { targets: (n) => n === 1 ? [] : ["a"] });
const TOKEN = "correct-horse-battery";

export const missedEventCases: Cases = {
  "a gap is logged once, and that command repairs all of it and nothing else": inShop(async (shop, given) => {
    const oldWeb = shop.process([mail]);
    await shop.fire(oldWeb, 2);
    const worker = shop.process([mail, points]);
    await shop.pass(worker, { seconds: 1 });
    const expected = await shop.fire(oldWeb, 3);
    await shop.pass(worker);
    expected.push(...await shop.fire(worker, 1), ...await shop.fire(oldWeb, 1));
    await shop.pass(worker);
    assert.equal(shop.warnings.length, 1);
    assert.match(shop.warnings[0]!, /^receiver points missed 3 "order.placed" events since 2024-01-01T00:00:03.000Z/);
    assert.deepEqual([await gaps(worker), await gaps(oldWeb)], [["points missed 4"], []]);

    assert.equal(await followWithoutDryRun(worker, shop.warnings[0]!), 4);
    const rows = await given.storage.findDeliveries({ receiverKey: "points" });
    assert.deepEqual(rows.map(({ eventId }) => eventId).sort(), expected);
    assert.deepEqual(await gaps(worker), []);
  }),

  "a gap begins with the first new process, although that only fires": inShop(async (shop, given) => {
    const oldWorker = await shop.worker([mail]);
    const [oldWeb, web] = [shop.process([mail]), shop.process([mail, points])];
    await shop.fire(oldWeb, 4);
    const expected = [...await shop.fire(web, 1), ...await shop.fire(oldWeb, 2)];
    assert.deepEqual(await gaps(web), ["points missed 2"]);
    for (const _ of upTo(2)) await shop.pass(oldWorker);
    const worker = await shop.worker([mail, points]);
    expected.push(...await shop.fire(oldWeb, 1));
    await shop.pass(worker);
    assert.deepEqual(await gaps(worker), ["points missed 3"]);

    assert.equal(await followWithoutDryRun(worker, shop.warnings[0]!), 3);
    const rows = await given.storage.findDeliveries({ receiverKey: "points" });
    assert.deepEqual(rows.map(({ eventId }) => eventId).sort(), expected);
  }),

  "a receiver that only a firing process had listed starts afresh after a rollback": inShop(async (shop) => {
    const old = await shop.worker([mail]);
    await shop.fire(shop.process([mail, points]), 1);
    await shop.fire(old, 2);
    await shop.pass(old, { minutes: 15 });
    const web = shop.process([mail, points]);
    await shop.fire(web, 1);
    await shop.assertSilent(web);
    await shop.fire(old, 1);
    assert.deepEqual(await gaps(web), ["points missed 1"]);
  }),

  "a rollback leaves no gap under a name whose processes only fire": inShop(async (shop) => {
    const old = await shop.worker([mail], { app: "worker" });
    await shop.fire(shop.process([mail, points], { app: "web" }), 1);
    await shop.fire(shop.process([mail], { app: "web" }), 2);
    await shop.pass(old, { hours: 12 });
    const worker = await shop.worker([mail, points], { app: "worker" });
    const web = shop.process([mail, points], { app: "web" });
    await shop.fire(web, 1);
    assert.deepEqual([await gaps(worker), await gaps(web)], [[], []]);
  }),

  "a gap fails the check until a day after its last event, unless it is in doubt": inShop(async (shop) => {
    const worker = await shop.worker([mail, points]);
    const oldWeb = shop.process([mail]);
    const levels = async (outbox = worker) => (await findings(outbox)).map(({ level }) => level);
    await shop.fire(oldWeb, 1);
    await shop.pass(worker, { hours: 23 });
    assert.deepEqual(await levels(), ["warning"]);
    await shop.pass(worker, { hours: 2 });
    assert.deepEqual(await levels(), ["info"]);
    await shop.fire(oldWeb, 1);
    assert.deepEqual(await levels(), ["warning"]);
    assert.deepEqual(await levels(shop.process([mail, points], FORGETFUL)), ["info"]);
  }),

  "the metric and the dashboard show a gap until it is repaired": inShop(async (shop) => {
    const receivers = [mail, receiver(Placed, "<b>", nothing)];
    const worker = await shop.worker(receivers);
    const dashboard = createDashboard(worker, { token: TOKEN });
    const headers = { authorization: `Bearer ${TOKEN}` };
    const shows = async (page: string): Promise<boolean> =>
      (await (await dashboard(new Request(`http://localhost/?page=${page}`, { headers }))).text())
        .includes("&lt;b&gt;</strong> missed 2");
    const shown = async (): Promise<unknown[]> => [
      (await scrape(patientHealthApp(shop.process(receivers)))).get('owed_events_missed{receiver="<b>"}'),
      ...await Promise.all(["overview", "receiver&key=<b>", "receiver&key=mail"].map(shows)),
    ];
    await shop.fire(shop.process([mail]), 2);
    await shop.pass(worker);
    assert.deepEqual(await shown(), [2, true, true, false]);
    await backfill(worker, "<b>");
    await shop.pass(worker);
    assert.deepEqual(await shown(), [0, false, false, false]);
  }),

  "passes report it although each runs in a new process": inShop(async (shop) => {
    await shop.worker([mail, points]);
    await shop.fire(shop.process([mail]), 2);
    assert.deepEqual(await gaps(await shop.worker([mail, points])), ["points missed 2"]);
    assert.equal(shop.warnings.length, 1);
  }),

  "check and runOnce report a firing process without any durable receiver": inShop(async (shop) => {
    const audit = receiver(anyEvent, "audit", nothing);
    await shop.worker([audit]);
    await shop.fire(shop.process([]), 2);
    await shop.fire(shop.process([]), 1, { type: Viewed });
    const worker = await shop.worker([audit]);
    assert.deepEqual(await gaps(worker), ["audit missed 2", "audit missed 1"]);
    await runOnce(worker, { deadlineMs: 60_000, concurrency: 1, signal: undefined });
    assert.equal(shop.warnings.length, 2);
  }),

  "each event is reported for a week": inShop(async (shop) => {
    const worker = await shop.worker([points]);
    for (const count of [2, 1]) {
      await shop.fire(shop.process([]), count);
      await shop.pass(worker, { days: 3 });
    }
    assert.deepEqual(await gaps(worker), ["points missed 3"]);
    shop.clock.advance({ days: 2 });
    assert.deepEqual(await gaps(worker), ["points missed 1"]);
    shop.clock.advance({ days: 3 });
    assert.deepEqual(await gaps(worker), []);
  }),

  "searches that run out of time say so, and continue each other": inShop(async (shop) => {
    const worker = await shop.worker([points]);
    await shop.fire(worker, 2100, { type: Viewed });
    await shop.fire(shop.process([]), 1);
    await shop.fire(worker, 2100, { type: Viewed });
    const results: unknown[] = [];
    for (const _ of upTo(4)) {
      shop.clock.advance({ minutes: 1 });
      const search = await MissedEventSearch.load(coreOf(worker, "search"));
      await search.run(0);
      await search.save();
      const counts = search.gaps.map(({ count, isPartial }) => `${count}${isPartial ? "+" : ""}`);
      results.push([search.unsearchedSince ? "unfinished" : "finished", ...counts].join(" "));
    }
    assert.deepEqual(results, ["unfinished", "unfinished 1+", "finished 1", "finished 1"]);
  }),

  "an event that commits late is found, at the latest after an hour": inShop(async (shop) => {
    const worker = await shop.worker([points]);
    await shop.pass(worker);
    await shop.fire(worker, 300, { type: Viewed });
    await shop.pass(worker);
    await shop.fire(shop.process([]), 1, { openForMs: 30_000 });
    await shop.pass(worker, { minutes: 1 });
    assert.deepEqual(await gaps(worker), ["points missed 1"]);
    await shop.fire(shop.process([]), 1, { openForMs: 150_000 });
    await shop.pass(worker, { hours: 1 });
    assert.equal(await followWithoutDryRun(worker, shop.warnings.at(-1)!), 2);
  }),

  "suppressed, erased and partly pruned events are not missed": inShop(async (shop, { database }) => {
    const worker = await shop.worker([points, receiver(Placed, "veto", nothing, { mode: "inline" })]);
    await suppressed({ reason: "import" }, () => shop.fire(worker, 1));
    const [erased, pruned] = await shop.fire(shop.process([]), 2);
    await erase(worker, { eventIds: [erased!] });
    await database.query(
      `update ${database.table("events")} set retention_seconds = ${PARTLY_PRUNED_SECONDS} where id = '${pruned}'`,
    );
    await shop.fire(worker, 1);
    await shop.assertSilent(worker);
  }),

  "another application's events are not missed, even with the same name": inShop(async (shop) => {
    const worker = await shop.worker([points], { app: "shop" });
    await shop.fire(worker, 1);
    await shop.fire(shop.process([mail], { app: "billing" }), 2);
    await shop.assertSilent(worker);
  }),

  "an application with a receiver in common and its own workers is in doubt": inShop(async (shop) => {
    const worker = await shop.worker([mail, points], { app: "shop" });
    await shop.fire(await shop.worker([mail], { app: "billing" }), 2);
    assert.deepEqual(await gaps(worker), ["points may have missed 2"]);
  }),

  "a web process with its own name belongs to the application": inShop(async (shop) => {
    const worker = await shop.worker([mail, points], { app: "worker" });
    await shop.fire(shop.process([mail], { app: "web" }), 2);
    assert.deepEqual(await gaps(worker), ["points missed 2"]);
  }),

  "so does one with its own name and no durable receivers": inShop(async (shop) => {
    const worker = await shop.worker([points], { app: "worker" });
    await shop.fire(shop.process([], { app: "web" }), 2);
    assert.deepEqual(await gaps(worker), ["points missed 2"]);
  }),

  "a pass that has reached its deadline leaves the search to the next": inShop(async (shop) => {
    const worker = await shop.worker([receiver(Placed, "mail", () => realSleep(100)), points]);
    await shop.fire(shop.process([mail]), 1);
    shop.clock.advance({ minutes: 1 });
    await deliverPending(worker, { deadline: { milliseconds: 50 } });
    await backgroundWork(worker);
    assert.equal(shop.warnings.length, 0);
    await shop.pass(worker);
    assert.equal(shop.warnings.length, 1);
  }),

  "idle passes stop searching until an event is fired": inShop(async (shop) => {
    const worker = await shop.worker([points]);
    const declarations = (): Promise<unknown> =>
      coreOf(worker, "read").storage.queries(applicationQueries).declarations();
    for (const _ of upTo(2)) await shop.pass(worker);
    const saved = await declarations();
    await shop.pass(worker);
    assert.deepEqual(await declarations(), saved);
    await shop.fire(shop.process([]), 1);
    await shop.pass(worker);
    assert.equal(shop.warnings.length, 1);
  }),

  "a receiver that was removed starts afresh when it returns": inShop(async (shop) => {
    await shop.worker([mail, points]);
    const without = await shop.worker([mail]);
    await shop.fire(without, 2);
    await shop.pass(without);
    await shop.pass(without, { minutes: 15 });
    const worker = await shop.worker([mail, points]);
    await shop.assertSilent(worker);
    await shop.fire(without, 1);
    assert.deepEqual(await gaps(worker), ["points missed 1"]);
  }),

  "so does an event that a receiver had dropped": inShop(async (shop) => {
    await shop.pass(await shop.worker([points]), { days: 2 });
    const without = await shop.worker([receiver(Viewed, "points", nothing)]);
    await shop.fire(without, 2);
    await shop.pass(without, { hours: 2 });
    await shop.assertSilent(await shop.worker([points]));
  }),

  "a worker of the old release keeps the gap of the new one": inShop(async (shop) => {
    const [worker, old] = [await shop.worker([mail, points]), await shop.worker([mail])];
    await shop.fire(old, 2);
    for (const outbox of [old, worker, old, worker, old]) await shop.pass(outbox, { minutes: 10 });
    assert.deepEqual(await gaps(worker), ["points missed 2"]);
  }),

  "successes that another worker has deleted are not missed": inShop(async (shop) => {
    const worker = await shop.worker([points]);
    await shop.fire(worker, 2);
    await shop.worker([points], FORGETFUL);
    await shop.assertSilent(worker);
  }),

  "nor are those that an eager delivery or a task has deleted": inShop(async (shop, given) => {
    const queued: TaskMessage[] = [];
    const tasks = { enqueue: (task: TaskMessage) => Promise.resolve(void queued.push(task)) };
    const receivers = [
      receiver(Placed, "eager", nothing, { eager: true }),
      receiver(Placed, "task", nothing, { site: "task" }),
    ];
    const worker = await shop.worker(receivers, { tasks });
    const other = shop.process(receivers, { tasks, ...FORGETFUL });
    await shop.fire(other, 1);
    await shop.pass(worker);
    await deliverTask(other, queued[0]!);
    await backgroundWork(other);
    assert.deepEqual(await given.rows(), []);
    await shop.assertSilent(worker);
  }),

  // The old process may still be running, so the new one's event without targets is suspected too.
  "with targets, the declarations decide": byDeclarations(targeted, {}, { suspected: 4, added: 2 }),
  "with keepSettled: false, the declarations decide": byDeclarations(points, FORGETFUL, { suspected: 3, added: 3 }),

  "with targets, an old process is noticed beside a new one, until the backfill": inShop(async (shop) => {
    const old = shop.process([mail]);
    await shop.fire(old, 2);
    const worker = await shop.worker([mail, targeted]);
    await shop.fire(worker, 1, { type: Viewed });
    await shop.fire(old, 3);
    await shop.pass(worker);
    assert.deepEqual(await gaps(worker), ["points may have missed 3"]);
    assert.equal(await followWithoutDryRun(worker, shop.warnings[0]!), 2);
    await shop.fire(worker, 2);
    assert.deepEqual(await gaps(worker), []);
  }),

  "with keepSettled: false, an old process is noticed although it was replaced before the search": inShop(
    async (shop) => {
      const worker = await shop.worker([mail, points], FORGETFUL);
      await shop.fire(shop.process([mail], FORGETFUL), 3);
      await shop.fire(worker, 2);
      await shop.pass(worker);
      assert.deepEqual(await gaps(worker), ["points may have missed 3"]);
    },
  ),

  "with keepSettled: false, an old release is noticed although its route is only seconds old": inShop(async (shop) => {
    await shop.fire(shop.process([mail], FORGETFUL), 1);
    const worker = shop.process([mail, points], FORGETFUL);
    await shop.pass(worker, { seconds: 1 });
    await shop.fire(shop.process([mail], FORGETFUL), 3);
    await shop.fire(worker, 1);
    assert.deepEqual(await gaps(worker), ["points may have missed 3"]);
  }),

  "a new outbox rewrites its profile and routes, but not the rows of its events": inShop(async (shop) => {
    await shop.fire(shop.process([mail]), 1);
    await shop.fire(shop.process([mail]), 1);
    const rows = await coreOf(shop.process([mail]), "read").storage.queries(applicationQueries).declarations();
    const rewritten = rows.filter(({ lastSeen }) => lastSeen === shop.clock.now()).map(({ kind }) => kind);
    assert.deepEqual([rows.length, rewritten.sort()], [6, ["fires", "route", "route"]]);
  }),

  "with keepSettled: false, a gap before the first new worker names its risk": inShop(async (shop) => {
    await shop.fire(shop.process([mail], FORGETFUL), 4);
    const web = shop.process([mail, points], FORGETFUL);
    await shop.fire(web, 1);
    await shop.fire(shop.process([mail], FORGETFUL), 2);
    await shop.worker([mail, points], FORGETFUL);
    assert.match(shop.warnings[0]!, /^receiver points may have missed 2 .* a backfill repeats any that were delivered/);
  }),

  "with keepSettled: false, a replica that starts later does not extend a gap": inShop(async (shop) => {
    const worker = await shop.worker([mail, points], FORGETFUL);
    await shop.fire(shop.process([mail], FORGETFUL), 3);
    await shop.fire(worker, 1);
    await shop.pass(worker, { minutes: 40 });
    await shop.fire(worker, 5);
    await shop.fire(shop.process([mail, points], FORGETFUL), 1);
    await shop.pass(worker);
    assert.deepEqual(await gaps(worker), ["points may have missed 3"]);
  }),

  "with keepSettled: false, a process that stopped before the deploy is not suspected": inShop(async (shop) => {
    await shop.fire(shop.process([mail], FORGETFUL), 3);
    const worker = await shop.worker([mail, points], FORGETFUL);
    await shop.fire(worker, 2);
    await shop.assertSilent(worker);
  }),
};

function byDeclarations(
  added: Receiver,
  options: Partial<CreateOutboxOptions>,
  counts: { suspected: number; added: number },
): Case {
  return inShop(async (shop) => {
    const worker = await shop.worker([mail, added], options);
    await shop.fire(worker, 2);
    await shop.assertSilent(worker);
    await shop.fire(shop.process([mail], options), 3);
    await shop.pass(worker);
    await shop.fire(shop.process([mail, added], options), 2);
    await shop.pass(worker);
    assert.deepEqual(await gaps(worker), [`points may have missed ${counts.suspected}`]);
    assert.equal(await followWithoutDryRun(worker, (await findings(worker))[0]!.hint), counts.added);
    await shop.pass(worker);
    assert.deepEqual(await gaps(worker), []);
  });
}
