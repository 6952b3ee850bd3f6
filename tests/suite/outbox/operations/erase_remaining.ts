import assert from "node:assert/strict";
import {
  attributed,
  cancelDeliveries,
  causedBy,
  deliverPending,
  erase,
  type Erased,
  event,
  fire,
  type Outbox,
  pause,
  PermanentFailure,
  pruneEvents,
  receiveMessage,
  receiver,
  resume,
} from "../../../../mod.ts";
import { eraseWithReceipt, findLeftovers } from "../../../../src/operations/erase/erase.ts";
import { erasureQueries } from "../../../../src/operations/erase/queries.ts";
import { WINDOW_ROWS } from "../../../../src/operations/erase/search_queries.ts";
import { Preview } from "../../../../src/operations/shared/preview.ts";
import { heartbeatQueries } from "../../../../src/storage/sql/queries/heartbeats.ts";
import { billing } from "../../consuming/given.ts";
import { message } from "../../consuming/samples.ts";
import { type Cases, later, upTo } from "../given.ts";
import { change, Changed, Checkpoint, tracesOf } from "./erase_given.ts";

const KEY = "user-4";

interface Note {
  readonly key: string;
  readonly text?: string;
  readonly to?: string;
}

const Noted = event<Note>("noted", { key: ({ key }) => key });

type Attribution = Parameters<typeof attributed>[0];

async function note(outbox: Outbox, payload: Note, by: Attribution = {}, dedupeKey?: string): Promise<string> {
  const options = dedupeKey === undefined ? {} : { dedupeKey };
  return (await attributed(by, () => outbox.transaction((tx) => fire(tx, Noted(payload), options))))!;
}

function countsOf({ remaining }: Pick<Erased, "remaining">): Record<string, number> {
  return Object.fromEntries(remaining.map(({ kind, count }) => [kind, count]));
}

function idsOf({ remaining }: Erased): Record<string, string[]> {
  return Object.fromEntries(remaining.map(({ kind, eventIds }) => [kind, eventIds]));
}

export const eraseRemainingCases: Cases = {
  "lists every other event that holds the key, with ids that erase the rest": async (given) => {
    const outbox = given.outbox([
      receiver(Noted, "hooks", ({ key }, { attempt }) => {
        if (key === "dies" || key === "recovers" && attempt === 1) throw new Error(`no ${KEY} here`);
      }, {
        targets: ({ key }) => [key === "hook" ? `https://hooks.example/${KEY}` : "acme"],
        maxAttempts: 2,
        backoff: { base: { minutes: 1 }, cap: { minutes: 1 } },
      }),
    ]);
    await note(outbox, { key: KEY }, { actor: KEY, correlationId: KEY });
    const expected = {
      key: [await note(outbox, { key: `${KEY}:cart` })],
      actor: [
        await note(outbox, { key: "a" }, { actor: KEY, correlationId: KEY }),
        await note(outbox, { key: "a" }, { actor: "support", actorLabel: `for ${KEY}` }),
      ],
      correlationId: [
        await note(outbox, { key: "a" }, { correlationId: KEY }),
        await note(outbox, { key: "a" }, { correlationId: `checkout-${KEY}` }),
      ],
      target: [await note(outbox, { key: "hook" })],
      text: [
        await note(outbox, { key: "a", text: `Dear\n${KEY},` }),
        await note(outbox, { key: "a" }, { facts: { customer: KEY } }),
        await note(outbox, { key: "a" }, {}, `welcome:${KEY}`),
        await note(outbox, { key: "dies" }),
        await note(outbox, { key: "recovers" }),
        await note(outbox, { key: "cancelled" }),
      ],
    };
    await cancelDeliveries(outbox, { eventIds: expected.text.slice(-1), reason: `${KEY} asked` });
    await deliverPending(outbox);
    await deliverPending(outbox, { now: later({ minutes: 2 }) });

    for (const dryRun of [true, false]) {
      const erased = await erase(outbox, { key: KEY, dryRun });
      assert.deepEqual([erased.events, idsOf(erased)], [1, expected]);
      assert.equal(erased.remaining[2]!.description, "2 other events whose correlation id holds the erased value.");
      assert.ok(!JSON.stringify(erased).includes(KEY));
    }
    assert.deepEqual((await erase(outbox, { eventIds: Object.values(expected).flat() })).remaining, []);
    assert.deepEqual([(await erase(outbox, { key: KEY })).remaining, await tracesOf(given, KEY)], [[], []]);
  },

  "finds a holder behind pages of longer keys, and lists none of those": async (given) => {
    const outbox = given.outbox([receiver(Noted, "hooks", () => {}, { targets: ({ to }) => [to!] })]);
    await given.fire(outbox, ...upTo(210).map((n) => Noted({ key: `${KEY}${n}`, to: `super${KEY}`, text: "USER-4" })));
    const holder = await note(outbox, { key: "a", to: KEY });
    assert.deepEqual(idsOf(await erase(outbox, { key: KEY })), { target: [holder] });
  },

  "finds the holders on both sides of the end of a statement's window": async (given) => {
    const outbox = given.outbox([receiver(Noted, "hooks", () => {}, { targets: ({ key }) => [`user-${key}`] })]);
    await given.fire(outbox, ...upTo(WINDOW_ROWS - 1).map(() => Noted({ key: "7" })));
    const holders = await Array.fromAsync(upTo(3), () => note(outbox, { key: "4", text: "user-5" }));
    assert.deepEqual(idsOf(await erase(outbox, { key: "user-4" })), { target: holders });
    assert.deepEqual(idsOf(await erase(outbox, { key: "user-5" })), { text: holders });
  },

  "finds a key in any script, and with characters that JSON or a pattern would escape": async (given) => {
    const outbox = given.outbox([], { events: [Noted] });
    await note(outbox, { key: "a", text: "axb 50xx Иван" });
    for (const key of ["иван", "a.b", "50%_", 'o"neil\\', "(zoë)😀"]) {
      const holder = await note(outbox, { key: "a", text: `to ${key}` });
      assert.deepEqual(idsOf(await erase(outbox, { key })), { text: [holder] }, key);
    }
  },

  "finds a short number only as a whole name, and says so": async (given) => {
    const outbox = given.outbox([], { events: [Noted] });
    await note(outbox, { key: "order-42", text: "42" });
    const holder = await note(outbox, { key: "a" }, { correlationId: "42" });
    const erased = await erase(outbox, { key: "42" });
    assert.deepEqual(idsOf(erased), { correlationId: [holder] });
    assert.match(erased.unreachable.join(), /payloads, errors and text, which were not searched/);
  },

  "lists what arrived after the preview, apart from what is running": async (given) => {
    const checkpoint = new Checkpoint();
    const outbox = given.outbox([receiver(Changed, "crm", () => checkpoint.wait(), { ordered: true })]);
    const zoe = { key: "key-zoe" };
    await change(outbox, "zoe");
    const { preview } = await Preview.take(outbox, (options) => erase(outbox, { ...zoe, ...options }));
    await checkpoint.during(deliverPending(outbox, { limit: 1 }), async () => {
      const late = await change(outbox, "zoe", 2);
      await receiveMessage(billing(given, () => {}, { rank: () => 1 }), message(zoe));
      const erased = await erase(outbox, { ...zoe, ...preview.options });
      assert.deepEqual(countsOf(erased), { newEvents: 1, newMessages: 2, running: 1 });
      assert.deepEqual(idsOf(erased).newEvents, [late]);
      assert.deepEqual((await findLeftovers(outbox, zoe, undefined)).remaining, erased.remaining);
    });
    assert.deepEqual([(await erase(outbox, zoe)).remaining, await tracesOf(given, "zoe")], [[], []]);
  },

  "lists an event that is fired while it runs": async (given) => {
    const outbox = given.outbox([], { events: [Changed] });
    await change(outbox, "zoe");
    const { finishEvents } = given.storage.queries(erasureQueries);
    const late: string[] = [];
    const storage = given.changedQueries(erasureQueries, {
      async finishEvents(ids) {
        await finishEvents(ids);
        late.push(await change(outbox, "zoe", 2));
      },
    });
    assert.deepEqual(idsOf(await erase(given.outbox([], { storage }), { actor: "user:zoe" })), { newEvents: late });
    assert.equal(late.length, 1);
  },

  "lists other stored messages, ranks and message ids": async (given) => {
    const failing = billing(given, ({ status }) => {
      throw status === "dies" ? new PermanentFailure(`${KEY} left`) : new Error("later");
    });
    const [inBody, inHeader, inError] = upTo(3).map(() => crypto.randomUUID()).sort();
    await receiveMessage(failing, message({ id: inBody!, key: "a", payload: { order_id: 1, status: KEY } }));
    await receiveMessage(failing, message({ id: inHeader!, key: "b", headers: { user: KEY } }));
    await receiveMessage(failing, message({ id: inError!, key: "c", payload: { order_id: 1, status: "dies" } }));
    await receiveMessage(failing, message({ id: `${KEY}/1`, key: KEY }));
    const outbox = given.outbox([]);
    const erased = await erase(outbox, { key: KEY });
    assert.deepEqual([erased.messages, countsOf(erased)], [1, { messages: 3, messageIds: 1 }]);
    assert.deepEqual(erased.remaining.map(({ messageIds }) => messageIds), [[inBody, inHeader, inError], [`${KEY}/1`]]);
    await erase(outbox, { eventIds: idsOf(erased).messages! });
    assert.deepEqual(await tracesOf(given, KEY), ["inbox.message_id"]);

    await receiveMessage(billing(given, () => {}, { rank: () => 1 }), message({ key: "user:9" }));
    assert.deepEqual(countsOf(await erase(outbox, { actor: "user:9" })), { messages: 2 });
  },

  "lists the pauses and heartbeats that hold the key, until they are gone": async (given) => {
    const outbox = given.outbox([receiver(Noted, "hooks", () => {}, { targets: ({ key }) => [key] })]);
    const left = async () => countsOf(await erase(outbox, { key: KEY }));
    await note(outbox, { key: KEY });
    await pause(outbox, { receiver: "hooks", target: KEY });
    await pause(outbox, { receiver: "hooks", target: "user-42" });
    await pause(outbox, { receiver: "hooks" }, { reason: `${KEY} complained` });
    const heartbeats = given.storage.queries(heartbeatQueries);
    const heldTargets = [{ receiverKey: "hooks", target: KEY, hold: "suspended" }];
    await heartbeats.write("relay", JSON.stringify({ kind: "relay", heldTargets }), 60_000);
    assert.deepEqual(await left(), { pausedTargets: 1, pauses: 1, heartbeats: 1 });

    await heartbeats.remove("relay");
    const { targets } = (await erase(outbox, { key: KEY })).remaining[0]!;
    assert.deepEqual(targets.map(({ target }) => target.includes(KEY)), [false]);
    await resume(outbox, targets[0]!);
    assert.deepEqual(countsOf(await erase(outbox, { key: KEY, dryRun: true })), { pauses: 2 });
    assert.deepEqual(await left(), { pauses: 1 });
    await pause(outbox, { receiver: "hooks" }, { reason: "maintenance" });
    assert.deepEqual(await left(), {});
  },

  "a receipt finds the caused events after the key is gone, until they are erased": async (given) => {
    const outbox = given.outbox([], { events: [Changed] });
    const child = await causedBy(await change(outbox, "zoe"), () => change(outbox, "child"));
    await causedBy(await change(outbox, "maxine"), () => change(outbox, "other"));
    await eraseWithReceipt(outbox, { key: "key-zoe" }, "first");
    await eraseWithReceipt(outbox, { key: "key-maxine" }, "second");
    await pruneEvents(outbox);
    assert.deepEqual(await tracesOf(given, "zoe"), []);
    assert.deepEqual((await erase(outbox, { key: "key-zoe" })).causedEventIds, []);
    assert.deepEqual((await findLeftovers(outbox, { eventIds: [] }, "first")).causedEventIds, [child]);
    await erase(outbox, { eventIds: [child] });
    await pruneEvents(outbox);
    assert.equal((await given.events())[0]!.key, null);
  },

  "with a receipt, a caused event that was not previewed keeps the erasure open": async (given) => {
    const outbox = given.outbox([], { events: [Changed] });
    const id = await change(outbox, "zoe");
    const request = { key: "key-zoe", includeCaused: true };
    const { preview } = await Preview.take(outbox, (options) => erase(outbox, { ...request, ...options }));
    await causedBy(id, () => change(outbox, "late"));
    assert.deepEqual(countsOf(await eraseWithReceipt(outbox, { ...request, ...preview.options }, "r")), { running: 1 });
    await pruneEvents(outbox);
    assert.deepEqual([await tracesOf(given, "zoe"), await tracesOf(given, "late")], [[], []]);
  },
};
