import assert from "node:assert/strict";
import {
  cancelDeliveries,
  type CancelDeliveriesOptions,
  deliverPending,
  event,
  fire,
  receiver,
} from "../../../../mod.ts";
import { type Cases, type Given, later, upTo } from "../given.ts";

const SignedUp = event<string>("user.signed_up", { key: (user) => user });
const Invited = event<string>("user.invited", { key: (user) => user });
const Keyless = event<string>("user.seen");

const remind = receiver([SignedUp, Invited, Keyless], "remind", () => {}, { due: { hours: 24 } });
const welcome = receiver(SignedUp, "welcome", () => {});
const reminders = { receivers: ["remind"], reason: "activated" };

/** Builds the optional index as the guide says, or with another statement. Later tests reuse the database, so it is dropped again. */
async function indexKeys({ database, dialect }: Given, statement?: string): Promise<AsyncDisposable> {
  const name = dialect === "sqlite" ? database.table("events_key") : "events_key";
  const columns = dialect === "mysql" ? "(`key`(255))" : "(key) where key is not null";
  await database.query(statement ?? `create index ${name} on ${database.table("events")} ${columns}`);
  const index = dialect === "mysql" ? `events_key on ${database.table("events")}` : database.table("events_key");
  return { [Symbol.asyncDispose]: async () => void await database.query(`drop index ${index}`) };
}

async function statuses(given: Given): Promise<string[]> {
  return (await given.rows()).filter(({ receiverKey }) => receiverKey === "remind").map(({ status }) => status);
}

const EITHER_SEARCH: Cases = {
  "cancels the deliveries of exactly that key": async (given) => {
    const outbox = given.outbox([remind, welcome]);
    const key = "o'é\\_%";
    const others = [key.toUpperCase(), `${key} `, "o'e\\_%"].map((other) => Invited(other));
    await given.fire(outbox, SignedUp(key), Invited(key), Keyless(key), ...others);
    assert.deepEqual(await cancelDeliveries(outbox, { ...reminders, key }), { cancelled: 2 });
    assert.deepEqual(await statuses(given), ["cancelled", "cancelled", ...Array(4).fill("pending")]);
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
  },

  "finds the deliveries of a key that has many events": async (given) => {
    const outbox = given.outbox([remind]);
    await given.fire(outbox, ...upTo(150).map(() => Invited("a")), Invited("b"));
    assert.deepEqual(await cancelDeliveries(outbox, { ...reminders, key: "a", limit: 149 }), { cancelled: 149 });
    assert.deepEqual(await cancelDeliveries(outbox, { ...reminders, key: "a" }), { cancelled: 1 });
  },

  "a key combines with the other filters": async (given) => {
    const outbox = given.outbox([remind, welcome]);
    const eventIds = await given.fire(outbox, SignedUp("a"), Invited("a"), SignedUp("b"));
    const would = async (filters: Partial<CancelDeliveriesOptions>) =>
      (await cancelDeliveries(outbox, { key: "a", reason: "activated", dryRun: true, ...filters })).cancelled;
    assert.equal(await would({}), 3);
    assert.equal(await would({ event: SignedUp }), 2);
    assert.equal(await would({ limit: 1 }), 1);
    assert.equal(await would({ eventIds: eventIds.slice(1) }), 1);
    assert.equal(await would({ deliveryIds: (await given.rows()).map(({ id }) => id) }), 3);
    assert.equal(await would({ target: "acme" }), 0);
    assert.equal(await would({ receivers: [] }), 0);
  },

  "includes the key's claimed and dead deliveries, but not its successes": async (given) => {
    const bounce = receiver(SignedUp, "bounce", () => Promise.reject(new Error("503")), { maxAttempts: 1 });
    const outbox = given.outbox([remind, welcome, bounce]);
    await given.fire(outbox, SignedUp("a"));
    await deliverPending(outbox, { now: later({ hours: 25 }) });
    await given.fire(outbox, SignedUp("a"));
    await given.steal("welcome");
    assert.deepEqual(await cancelDeliveries(outbox, { key: "b", reason: "left" }), { cancelled: 0 });
    assert.deepEqual(await cancelDeliveries(outbox, { key: "a", reason: "left" }), { cancelled: 4 });
    assert.deepEqual(await statuses(given), ["succeeded", "cancelled"]);
  },

  "commits or rolls back with the application's transaction, and sees its earlier fires": async (given) => {
    const outbox = given.outbox([remind]);
    await given.fire(outbox, Invited("a"));
    const replaceReminder = (end: () => Promise<void>) =>
      outbox.joining((join) =>
        given.database.begin(async (client) => {
          const tx = join(client);
          await fire(tx, Invited("a"));
          assert.deepEqual(await cancelDeliveries(tx, { ...reminders, key: "a" }), { cancelled: 2 });
          await fire(tx, SignedUp("a"));
          await end();
        })
      );
    await assert.rejects(replaceReminder(() => Promise.reject(new Error("undo"))), /undo/);
    assert.deepEqual(await statuses(given), ["pending"]);
    await replaceReminder(() => Promise.resolve());
    assert.deepEqual(await statuses(given), ["cancelled", "cancelled", "pending"]);
  },

  "a receiver cancels the other deliveries of its own key": async (given) => {
    const activate = receiver(SignedUp, "activate", async (key, ctx) => {
      await cancelDeliveries(await ctx.transaction(), { key, reason: "activated" });
    });
    const outbox = given.outbox([remind, activate]);
    await given.fire(outbox, SignedUp("a"));
    assert.deepEqual(await deliverPending(outbox), { succeeded: 1 });
    assert.deepEqual(await statuses(given), ["cancelled"]);
    assert.deepEqual(given.logs.problems(), []);
  },
};

export const cancelByKeyCases: Cases = {
  ...EITHER_SEARCH,
  ...Object.fromEntries(
    Object.entries(EITHER_SEARCH).map(([title, test]) => [`${title}, with the index`, async (given: Given) => {
      await using _index = await indexKeys(given);
      await test(given);
    }]),
  ),

  "an invalid key is refused, rather than selecting every key": async (given) => {
    const outbox = given.outbox([remind]);
    await given.fire(outbox, SignedUp("7"));
    for (const key of [null, "", 7]) {
      await assert.rejects(
        cancelDeliveries(outbox, { ...reminders, key: key as string }),
        /key must be a non-empty string/,
      );
    }
    assert.deepEqual(await statuses(given), ["pending"]);
  },

  "a key is refused for a receiver or event that has none": async (given) => {
    const outbox = given.outbox([remind, receiver(Keyless, "track", () => {})]);
    await given.fire(outbox, SignedUp("a"));
    await assert.rejects(cancelDeliveries(outbox, { key: "a", receivers: ["remind", "track"], reason: "left" }), {
      name: "TypeError",
      message: /by key: no event of receiver "track" has a key; give event\(\) the option key/,
    });
    for (const event of [Keyless, "user.seen"]) {
      await assert.rejects(cancelDeliveries(outbox, { ...reminders, key: "a", event }), /event "user.seen" has no key/);
    }
    assert.deepEqual(await statuses(given), ["pending"]);
  },

  "warns once if it must read many owed deliveries, with a statement that builds the index": async (given) => {
    const many = receiver(Keyless, "many", () => {}, { targets: () => upTo(10_001).map(String) });
    const outbox = given.outbox([remind, many]);
    await given.fire(outbox, Keyless("a"), Invited("a"), Invited("b"), Invited("c"));
    const warnings = () => given.logs.lines("warning", "storage");
    await cancelDeliveries(outbox, { ...reminders, key: "a" });
    assert.deepEqual(warnings(), []);
    for (const key of ["a", "b"]) await cancelDeliveries(outbox, { key, reason: "left" });
    assert.equal(warnings().length, 1);
    await using _index = await indexKeys(given, warnings()[0]!.split("run: ")[1]!);
    assert.deepEqual(await cancelDeliveries(outbox, { key: "c", reason: "left" }), { cancelled: 1 });
  },
};
