// Makes each kind of deploy, runs the commands that the report prints, and counts how often the work was done.
import assert from "node:assert/strict";
import { type CreateOutboxOptions, type Receiver, receiver } from "../../../../mod.ts";
import { buildOutbox } from "../../../../src/outbox.ts";
import type { Case, Cases } from "../given.ts";
import { findings, follow, followWithoutDryRun, FORGETFUL, gaps, inShop, Placed } from "./missed_shop.ts";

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
  /** What the report must say. */
  readonly says: RegExp;
}

/** The old release fires while both releases deliver. The printed command must send no second email. */
function sendsOnce({ before, after, options, says }: Deploy): Case {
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
      assert.match(text, says);
    }
  });
}

export const missedAdviceCases: Cases = {
  "a new receiver is repaired only once --dry-run is removed": inShop(async (shop) => {
    const emails: number[] = [];
    const worker = await shop.worker([stock, receiver(Placed, "new", (order) => void emails.push(order))]);
    await shop.fire(shop.process([stock]), ORDERS);
    const { hint } = (await findings(worker))[0]!;
    assert.equal(await follow(worker, hint), ORDERS);
    await shop.pass(worker);
    assert.deepEqual([emails.length, await gaps(worker)], [0, ["new missed 3"]]);
    await followWithoutDryRun(worker, hint);
    await shop.pass(worker);
    assert.deepEqual([emails.toSorted(), await gaps(worker)], [[1, 2, 3], []]);
  }),

  "an event that the old release has routed is missed too": inShop(async (shop, given) => {
    const old = await shop.worker([stock]);
    const worker = await shop.worker([stock, receiver(Placed, "new", nothing)]);
    const producer = buildOutbox({ storage: given.storage, receivers: [], events: [Placed] }, shop.clock);
    await shop.fire(producer, 1);
    await shop.pass(old);
    await shop.pass(worker);
    assert.deepEqual(await gaps(worker), ["new missed 1"]);
  }),

  "a rename repeats nothing": sendsOnce({
    before: (mailer) => [mailer("old")],
    after: (mailer) => [mailer("old", RETIRED), mailer("new")],
    says: / missed 3 .* under another key/,
  }),

  "a change from on-commit to durable repeats nothing": sendsOnce({
    before: (mailer) => [mailer("mail", { mode: "on-commit" })],
    after: (mailer) => [mailer("mail")],
    says: / missed 3 .* under another key, mode/,
  }),

  "the rename of a receiver with targets repeats nothing": sendsOnce({
    before: (mailer) => [mailer("old", ONE_TARGET)],
    after: (mailer) => [mailer("old", RETIRED), mailer("new", ONE_TARGET)],
    says: /may have missed 3 .* even those that subscribed later.* --until /,
  }),

  "a rename with keepSettled: false repeats nothing": sendsOnce({
    before: (mailer) => [mailer("old")],
    after: (mailer) => [mailer("old", RETIRED), mailer("new")],
    options: FORGETFUL,
    says: /may have missed 3 .* With keepSettled: false, a backfill repeats.* --until /,
  }),

  "a gap is not logged again when its first events leave the report": inShop(async (shop) => {
    const worker = await shop.worker([receiver(Placed, "new", nothing)]);
    const old = shop.process([receiver(Placed, "old", nothing)]);
    for (const days of [2, 6]) {
      await shop.fire(old, 1);
      await shop.pass(worker, { days });
    }
    assert.deepEqual([await gaps(worker), shop.warnings.length], [["new missed 1"], 1]);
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
};
