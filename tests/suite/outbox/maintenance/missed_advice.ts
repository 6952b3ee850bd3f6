// Makes each kind of deploy, runs the commands that the report prints, and counts how often the work was done.
import assert from "node:assert/strict";
import { cancelDeliveries, type CreateOutboxOptions, erase, type Receiver, receiver } from "../../../../mod.ts";
import { coreOf } from "../../../../src/core.ts";
import { MissedEventSearch } from "../../../../src/operations/missed/search.ts";
import { buildOutbox } from "../../../../src/outbox.ts";
import type { Case, Cases } from "../given.ts";
import { findings, follow, followWithoutDryRun, FORGETFUL, gaps, inShop, Placed, Viewed } from "./missed_shop.ts";

const nothing = (): void => {};
const stock = receiver(Placed, "stock", nothing);
const RETIRED = { targets: () => [] };
const ONE_TARGET = { targets: () => ["a"] };
const ORDERS = 3;

/** Declares a receiver that sends the order's email. */
type Mailer = (key: string, options?: object) => Receiver;

interface Deploy {
  readonly before: (mailer: Mailer) => Receiver[];
  readonly after: (mailer: Mailer) => Receiver[];
  readonly options?: Partial<CreateOutboxOptions>;
  /** What the preview must say. Without it, the report must print a command that repairs the gap. */
  readonly reason?: RegExp;
}

/** The old release fires while both releases deliver. Each order must end up with exactly one email. */
function sendsOnce({ before, after, options, reason }: Deploy): Case {
  return inShop(async (shop) => {
    const emails: number[] = [];
    const mailer: Mailer = (key, more) => receiver(Placed, key, (order) => void emails.push(order), more);
    const old = await shop.worker([stock, ...before(mailer)], options);
    const worker = await shop.worker([stock, ...after(mailer)], options);
    await shop.fire(old, ORDERS);
    await shop.pass(old, { seconds: 1 });
    await shop.pass(worker);

    const checked = (await findings(worker)).map(({ what, hint }) => `${what}. ${hint}`);
    assert.deepEqual([shop.warnings.length, checked.length], [1, 1]);
    for (const text of [...shop.warnings, ...checked]) {
      await follow(worker, text);
      await shop.pass(worker, { seconds: 1 });
      assert.deepEqual(emails.toSorted(), [1, 2, 3]);
      assert.match(text, reason ? / may have missed 3 .* --until \S+.* --dry-run`/ : /\? If not, run `owed backfill /);
      assert.match(text, reason ?? /^receiver \S+ missed 3 /);
      assert.doesNotMatch(text, /"stock"/);
    }
  });
}

export const missedAdviceCases: Cases = {
  "a new receiver is repaired": sendsOnce({ before: () => [], after: (mailer) => [mailer("new")] }),

  "neither the router nor a request to cancel is taken for another receiver": inShop(async (shop, given) => {
    const old = await shop.worker([stock]);
    const worker = await shop.worker([stock, receiver(Placed, "new", nothing)]);
    const producer = buildOutbox({ storage: given.storage, receivers: [], events: [Placed] }, shop.clock);
    const eventIds = await shop.fire(producer, 1);
    await cancelDeliveries(worker, { eventIds, receivers: ["stock"], reason: "sold out" });
    await shop.pass(old);
    await shop.pass(worker);
    assert.deepEqual(await gaps(worker), ["new missed 1"]);
    assert.doesNotMatch(JSON.stringify(await findings(worker)), /owed\.(route|cancel)/);
  }),

  "a new receiver is repaired beside unchanged receivers of every kind": sendsOnce({
    before: () => others(),
    after: (mailer) => [...others(), mailer("new")],
  }),

  "a new receiver is repaired beside one that has changed its mode": sendsOnce({
    before: () => [receiver(Placed, "audit", nothing, { mode: "inline" })],
    after: (mailer) => [receiver(Placed, "audit", nothing, { mode: "on-commit" }), mailer("new")],
  }),

  "a rename that retires the old key repeats nothing": sendsOnce({
    before: (mailer) => [mailer("old")],
    after: (mailer) => [mailer("old", RETIRED), mailer("new")],
    reason: /"old" has deliveries for some or all of these events, and may now be retired/,
  }),

  "a rename that drops the old key repeats nothing": sendsOnce({
    before: (mailer) => [mailer("old")],
    after: (mailer) => [mailer("new")],
    reason: /"old" has deliveries for some or all of these events, and is not listed for this event here/,
  }),

  "the rollback of a rename repeats nothing": sendsOnce({
    before: (mailer) => [mailer("old", RETIRED), mailer("new")],
    after: (mailer) => [mailer("old")],
    reason: /"new" has deliveries for some or all of these events, and is not listed for this event here/,
  }),

  "a rollback that retires the new key repeats nothing": sendsOnce({
    before: (mailer) => [mailer("old", RETIRED), mailer("new")],
    after: (mailer) => [mailer("old"), mailer("new", RETIRED)],
    reason: /"new" has deliveries for some or all of these events, and may now be retired/,
  }),

  "a preview also names a retired fan-out": sendsOnce({
    before: (mailer) => [mailer("old", RETIRED), mailer("new", ONE_TARGET)],
    after: (mailer) => [mailer("old"), mailer("new", RETIRED)],
    reason: /listed "old" with targets.* "new" has deliveries for some or all of these events, and may now be retired/,
  }),

  "the rename of a receiver with targets repeats nothing": sendsOnce({
    before: (mailer) => [mailer("old", ONE_TARGET)],
    after: (mailer) => [mailer("old", RETIRED), mailer("new", ONE_TARGET)],
    reason: /"old" has deliveries for some or all of these events.* even those that subscribed later/,
  }),

  "a rename with keepSettled: false repeats nothing": sendsOnce({
    before: (mailer) => [mailer("old")],
    after: (mailer) => [mailer("old", RETIRED), mailer("new")],
    options: FORGETFUL,
    reason: /listed "old" without keeping its successes.* With keepSettled: false, a backfill repeats/,
  }),

  "an event that moves to another receiver is not repeated": sendsOnce({
    before: (mailer) => [mailer("old")],
    after: (mailer) => [receiver(Viewed, "old", nothing), mailer("new")],
    reason: /"old" has deliveries for some or all of these events, and is not listed for this event here/,
  }),

  "a change from on-commit to durable repeats nothing": sendsOnce({
    before: (mailer) => [mailer("mail", { mode: "on-commit" })],
    after: (mailer) => [mailer("mail")],
    reason: /A firing process listed "mail" as on-commit/,
  }),

  "a change from inline to durable under a new key repeats nothing": sendsOnce({
    before: (mailer) => [mailer("old", { mode: "inline" })],
    after: (mailer) => [mailer("new")],
    reason: /A firing process listed "old" as inline, and that key is not listed/,
  }),

  "a receiver that loses its targets does not repeat what they get": inShop(async (shop) => {
    const emails: number[] = [];
    const send = (order: number): void => void emails.push(order);
    const old = shop.process([receiver(Placed, "mail", send, { targets: (order) => order === 1 ? [] : ["a"] })]);
    const worker = await shop.worker([receiver(Placed, "mail", send)]);
    await shop.fire(old, 1);
    await shop.pass(worker);
    await shop.fire(old, ORDERS);
    assert.match(shop.warnings[0]!, /A firing process listed "mail" with targets/);
    await follow(worker, shop.warnings[0]!);
    await shop.pass(worker);
    assert.deepEqual(emails.toSorted(), [2, 3]);
  }),

  "a gap gets a preview if every route lists the receiver, as those of 0.7.0 do if it had targets": inShop(
    async (shop) => {
      const worker = await shop.worker([receiver(Placed, "mail", nothing)]);
      const { storage, identity } = coreOf(worker, "declare");
      await shop.fire(shop.process([receiver(Placed, "mail", nothing, RETIRED)]), 1);
      const routes = (await storage.applications.declarations()).filter(({ kind }) => kind === "route")
        .map(({ kind, name, definition }) => {
          return { kind, name, definition: JSON.stringify({ ...JSON.parse(definition), variants: undefined }) };
        });
      await storage.applications.declare(identity.app, routes, shop.clock.now());
      assert.match(
        (await findings(worker))[0]!.hint,
        /^No firing process on record for that time lacks it.* --dry-run`$/,
      );
    },
  ),

  "a risk ends when the events that show it are erased": inShop(async (shop) => {
    const worker = await shop.worker([receiver(Placed, "new", nothing)]);
    const eventIds = await shop.fire(shop.process([receiver(Placed, "old", nothing)]), 1);
    await shop.fire(shop.process([]), 2);
    await shop.pass(worker);
    assert.deepEqual(await gaps(worker), ["new may have missed 3"]);
    await erase(worker, { eventIds });
    assert.deepEqual(await gaps(worker), ["new missed 2"]);
  }),

  "a preview is not logged again when its first events leave the report": inShop(async (shop) => {
    const worker = await shop.worker([receiver(Placed, "new", nothing)]);
    const old = shop.process([receiver(Placed, "old", nothing)]);
    for (const days of [2, 6]) {
      await shop.fire(old, 1);
      await shop.pass(worker, { days });
    }
    assert.deepEqual([await gaps(worker), shop.warnings.length], [["new may have missed 1"], 1]);
  }),

  "the question names a receiver with targets that got the events": inShop(async (shop) => {
    const worker = await shop.worker([receiver(Placed, "old", nothing, RETIRED), receiver(Placed, "new", nothing)]);
    await shop.fire(shop.process([receiver(Placed, "old", nothing, ONE_TARGET)]), 1);
    assert.match((await findings(worker))[0]!.hint, /under another key \(such as "old"\).*\? If not, run `owed/);
  }),

  "what remains after the backfill of a logged range is logged too": inShop(async (shop) => {
    const worker = await shop.worker([stock, receiver(Placed, "hooks", nothing, ONE_TARGET)]);
    const old = shop.process([stock]);
    for (const count of [2, 4]) {
      await shop.fire(old, count);
      await shop.pass(worker);
    }
    assert.equal(shop.warnings.length, 1);
    assert.match(shop.warnings[0]!, /For the final range, run `owed check /);
    assert.equal(await followWithoutDryRun(worker, shop.warnings[0]!), 2);
    await shop.pass(worker);
    assert.equal(await followWithoutDryRun(worker, shop.warnings[1]!), 4);
  }),

  "a later subscriber gets nothing from the preview, and only the gap from its range": inShop(async (shop) => {
    const sent: string[] = [];
    const subscribers = ["first"];
    const hooks = receiver(Placed, "hooks", (_, ctx) => void sent.push(ctx.target), { targets: () => subscribers });
    const worker = await shop.worker([stock, hooks]);
    await shop.fire(shop.process([stock]), 2);
    await shop.fire(worker, 5);
    await shop.pass(worker);
    subscribers.push("later");
    sent.length = 0;

    const { hint } = (await findings(worker))[0]!;
    assert.equal(await follow(worker, hint), 4);
    await shop.pass(worker);
    assert.deepEqual(sent, []);
    await followWithoutDryRun(worker, hint);
    await shop.pass(worker);
    assert.deepEqual([sent.toSorted(), await gaps(worker)], [["first", "first", "later", "later"], []]);
  }),

  "an inline receiver that was removed hours earlier is no risk": inShop(async (shop) => {
    await shop.fire(shop.process([stock, receiver(Placed, "old", nothing, { mode: "inline" })]), 1);
    shop.clock.advance({ hours: 2 });
    const worker = await shop.worker([stock, receiver(Placed, "new", nothing)]);
    await shop.fire(shop.process([stock]), 2);
    assert.deepEqual(await gaps(worker), ["new missed 2"]);
  }),

  "a gap is logged again when a risk appears, and only then": inShop(async (shop) => {
    const worker = await shop.worker([stock, receiver(Placed, "new", nothing)]);
    const renamed = shop.process([stock, receiver(Placed, "old", nothing)]);
    for (const old of [shop.process([stock]), renamed, renamed]) {
      await shop.fire(old, 1);
      await shop.pass(worker);
    }
    assert.deepEqual(shop.warnings.map((line) => line.includes("--dry-run")), [false, true]);
  }),

  "a risk is remembered although a later count does not reach its events": inShop(async (shop) => {
    const worker = await shop.worker([receiver(Placed, "new", nothing)]);
    await shop.fire(shop.process([]), 1);
    await shop.fire(worker, 2100, { type: Viewed });
    await shop.fire(shop.process([receiver(Placed, "old", nothing)]), 1);
    await shop.fire(worker, 300, { type: Viewed });
    shop.clock.advance({ minutes: 1 });
    const first = await MissedEventSearch.load(coreOf(worker, "search"));
    await first.run(Infinity);
    await first.save();
    const second = await MissedEventSearch.load(coreOf(worker, "search"));
    await second.run(0);
    const [{ count, recipients }] = second.gaps as [typeof second.gaps[0]];
    assert.deepEqual({ count, recipients }, { count: 1, recipients: [{ key: "old", hasTargets: false }] });
  }),
};

function others(): Receiver[] {
  return [
    receiver(Placed, "hooks", nothing, ONE_TARGET),
    receiver(Placed, "audit", nothing, { mode: "inline" }),
    receiver(Placed, "cache", nothing, { mode: "on-commit" }),
  ];
}
