import assert from "node:assert/strict";
import {
  type Consumer,
  deadMessages,
  discardMessages,
  PermanentFailure,
  receiveMessage,
  reconcileMessages,
  replayMessages,
  retryParked,
} from "../../../mod.ts";
import {
  billing,
  type Cases,
  deadIds,
  type Given,
  IMPATIENT,
  noting,
  rejection,
  states,
  untilDead,
  upTo,
} from "./given.ts";
import { message, raw } from "./samples.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

/** Creates dead messages: three permanent failures, one malformed and one that fails its schema. */
async function withDead(given: Given): Promise<Consumer> {
  const consumer = billing(given, () => {
    throw new PermanentFailure("gone");
  }, IMPATIENT);
  for (const order_id of upTo(3)) await receiveMessage(consumer, message({ payload: { order_id } }));
  await receiveMessage(consumer, raw("{"));
  await receiveMessage(consumer, message({ payload: {} }));
  await untilDead(given, consumer);
  return consumer;
}

export const operationsCases: Cases = {
  "groups dead messages by consumer, topic and reason": async (given) => {
    const outbox = given.outbox([]);
    await withDead(given);
    const groups = await deadMessages(outbox);
    assert.deepEqual(groups.map(({ consumer, topic, reason, count }) => [consumer, topic, reason, count]), [
      ["billing", "order.placed", "permanent", 3],
      ["billing", "order.placed", "mismatched", 1],
      ["billing", "order.placed", "unparseable", 1],
    ]);
    const [{ example, firstAt, lastAt } = groups[0]!] = groups;
    assert.deepEqual([example.version, example.key, example.attempts, example.error], [
      1,
      "order-88",
      1,
      "PermanentFailure: gone",
    ]);
    assert.ok(firstAt <= lastAt);
    given.assertNow(lastAt);
  },

  "filters dead messages by consumer, id, reason and time": async (given) => {
    const outbox = given.outbox([]);
    await withDead(given);
    const count = async (options: Parameters<typeof deadMessages>[1]) =>
      (await deadMessages(outbox, options)).reduce((sum, group) => sum + group.count, 0);
    const [{ example } = { example: { messageId: "" } }] = await deadMessages(outbox, { reasons: ["mismatched"] });
    assert.equal(await count({}), 5);
    assert.equal(await count({ consumers: ["billing"] }), 5);
    assert.equal(await count({ consumers: ["search"] }), 0);
    assert.equal(await count({ consumers: [] }), 0);
    assert.equal(await count({ reasons: ["permanent", "unparseable"] }), 4);
    assert.equal(await count({ messageIds: [example.messageId] }), 1);
    assert.equal(await count({ since: new Date(Date.now() - 60_000) }), 5);
    assert.equal(await count({ since: new Date(Date.now() + 60_000) }), 0);
    assert.equal(await count({ until: new Date(Date.now() - 60_000) }), 0);
  },

  "replay resets messages, makes them due and is idempotent": async (given) => {
    const outbox = given.outbox([]);
    await withDead(given);
    assert.equal(await replayMessages(outbox, { reasons: ["permanent"], dryRun: true }), 3);
    assert.equal(await replayMessages(outbox, { reasons: ["permanent"], limit: 2 }), 2);
    assert.equal(await replayMessages(outbox, { reasons: ["permanent"] }), 1);
    assert.equal(await replayMessages(outbox, { reasons: ["permanent"] }), 0);
    assert.deepEqual(await states(given), ["parked 0", "parked 0", "parked 0", "dead 0", "dead 1"]);
    assert.deepEqual(await retryParked(billing(given, noting(given))), ["processed", "processed", "processed"]);
    assert.deepEqual(await given.notes(), ["order 1", "order 2", "order 3"]);
    assert.equal((await deadMessages(outbox)).length, 2);
  },

  "a replayed message that fails again is dead-lettered once": async (given) => {
    const outbox = given.outbox([]);
    const consumer = billing(given, () => {
      throw new Error("no luck");
    }, { retry: { maxAttempts: 1 } });
    const sent = message();
    assert.equal(await receiveMessage(consumer, sent), "dead");
    assert.equal(await replayMessages(outbox), 1);
    assert.deepEqual(await retryParked(consumer), ["dead"]);
    const [group, ...more] = await deadMessages(outbox);
    assert.deepEqual([more.length, group?.count, group?.reason], [0, 1, "exhausted"]);
    assert.equal(await receiveMessage(consumer, sent), "duplicate");
  },

  "replay tries each message once, even if it dies again meanwhile": async (given) => {
    const { inbox } = given.storage;
    for (const id of upTo(501).map(String)) {
      const row = { ...message({ id }), consumer: "billing", messageId: id, version: 1 };
      await inbox.deadLetter(row, { attempts: 1, maxAttempts: 5, reason: "permanent", error: "gone" });
    }
    let looks = 0;
    const dead: ReturnType<typeof messageQueries>["dead"] = async (filter) => {
      // The whole previous page dies again.
      if (looks++ > 0) {
        const claim = { consumer: "billing", worker: "w", limit: 501, leaseMs: 60_000, outside: false };
        for (const { fence } of await inbox.claim(claim)) {
          await inbox.settle(fence, { kind: "dead", counted: true, reason: "permanent", error: "gone" });
        }
      }
      return await given.storage.queries(messageQueries).dead(filter);
    };
    const storage = given.changedQueries(messageQueries, { dead });
    const outbox = given.outbox([], { storage });
    assert.equal(await replayMessages(outbox), 501);
    assert.equal(looks, 3);
  },

  "concurrent replays take each message once": async (given) => {
    const { second = given.storage } = given.database;
    await withDead(given);
    const ids = await deadIds(given);
    const counts = await Promise.all(
      [given.storage, second].map((storage) => storage.queries(messageQueries).replay(ids)),
    );
    assert.equal(counts[0]! + counts[1]!, 5);
    assert.deepEqual(await states(given), upTo(5).map(() => "parked 0"));
  },

  "a message is either replayed or discarded in a race": async (given) => {
    const { second = given.storage } = given.database;
    await withDead(given);
    const ids = await deadIds(given);
    const [replayed, discarded] = await Promise.all([
      given.storage.queries(messageQueries).replay(ids),
      second.queries(messageQueries).discard(ids),
    ]);
    assert.equal(replayed + discarded, 5);
    const all = await states(given);
    assert.equal(all.filter((state) => state.startsWith("parked")).length, replayed);
    assert.equal(all.filter((state) => state.startsWith("discarded")).length, discarded);
  },

  "a discarded message is still deduplicated": async (given) => {
    const outbox = given.outbox([]);
    const consumer = billing(given, noting(given));
    const sent = raw("{");
    await receiveMessage(consumer, sent);
    assert.equal(await discardMessages(outbox, { dryRun: true }), 1);
    assert.equal(await discardMessages(outbox, { reasons: ["unparseable"] }), 1);
    assert.deepEqual(await deadMessages(outbox), []);
    assert.deepEqual(await states(given), ["discarded 0"]);
    assert.equal(await receiveMessage(consumer, sent), "duplicate");
  },

  "messages beyond one batch are all replayed": async (given) => {
    const outbox = given.outbox([]);
    const consumer = billing(given, noting(given));
    for (const n of upTo(501)) await receiveMessage(consumer, raw(`{${n}`));
    const seen: number[] = [];
    assert.equal(await replayMessages(outbox, { onProgress: ({ done }) => seen.push(done) }), 501);
    assert.deepEqual(seen, [500, 501]);
  },

  "pruning removes old processed messages and keeps owed and dead ones": async (given) => {
    const consumer = billing(given, (order) => {
      if (order.order_id === 2) throw new Error("no luck");
    });
    const sent = message({ payload: { order_id: 1 } });
    await receiveMessage(consumer, sent);
    await receiveMessage(consumer, message({ payload: { order_id: 2 } }));
    await receiveMessage(consumer, raw("{"));
    const { inbox } = given.storage;
    const later = BigInt(Date.now() + 3_600_000) * 1000n;
    assert.equal(await inbox.prune("billing", 7_200_000, 100, later), 0);
    assert.equal(await inbox.prune("search", 60_000, 100, later), 0, "Another consumer's");
    assert.equal(await inbox.prune("billing", 60_000, 100, later), 1);
    assert.deepEqual(await states(given), ["parked 1", "dead 0"]);
    assert.equal(
      await receiveMessage(consumer, sent),
      "processed",
      "What was forgotten is had again: that is the window",
    );
    await given.storage.queries(messageQueries).discard(await deadIds(given));
    assert.equal(await inbox.prune("billing", 60_000, 100, later), 2);
  },

  "metrics report outcomes, parked and dead messages, and gaps": async (given) => {
    const outbox = given.outbox([]);
    const app = patientHealthApp(outbox);
    const consumer = billing(given, (order) => {
      if (order.order_id === 2) throw new Error("no luck");
    }, { outbox });
    const sent = message();
    await receiveMessage(consumer, sent);
    await receiveMessage(consumer, sent);
    await receiveMessage(consumer, message({ payload: { order_id: 2 } }));
    await receiveMessage(consumer, raw("{"));
    await receiveMessage(consumer, message({ topic: "any of many" }));
    await given.storage.inbox.announce("search", [{ topic: "order.placed", version: 2 }], 1_764_547_200_000_000n);
    const text = await (await app.request("/metrics")).text();
    const topic = 'consumer="billing",topic="order.placed"';
    for (
      const line of [
        `owed_messages_total{${topic},outcome="processed"} 1`,
        `owed_messages_total{${topic},outcome="duplicate"} 1`,
        `owed_messages_total{${topic},outcome="parked"} 1`,
        `owed_messages_total{${topic},outcome="dead"} 1`,
        `owed_messages_total{consumer="billing",topic="(unlisted)",outcome="ignored"} 1`,
        'owed_messages_parked{consumer="billing"} 1',
        'owed_messages_dead{consumer="billing"} 1',
        'owed_messages_gaps{consumer="billing"} 0',
        'owed_consumer_seen_timestamp_seconds{consumer="search",topic="order.placed",version="2"} 1764547200',
      ]
    ) assert.ok(text.split("\n").includes(line), `${line} in\n${text}`);
  },

  "operations reject unknown options": async (given) => {
    const outbox = given.outbox([]);
    const refused: [Promise<unknown>, RegExp][] = [
      [deadMessages(outbox, { receivers: [] } as never), /unknown option "receivers"/],
      [deadMessages(outbox, { reasons: ["bored"] } as never), /unknown reason "bored", there are unparseable/],
      [deadMessages(outbox, { consumers: "billing" } as never), /consumers must be a list of strings/],
      [replayMessages(outbox, { limit: -1 }), /the option limit/],
      [discardMessages(outbox, { dryRun: "no" } as never), /dryRun must be true or false/],
      [reconcileMessages(outbox, { reasons: [] } as never), /unknown option "reasons"/],
      [deadMessages(outbox, { since: 5 } as never), /the option since/],
      [replayMessages({} as never), /the first argument must be an outbox/],
    ];
    for (const [work, expected] of refused) assert.match((await rejection(work)).message, expected);
    const signal = AbortSignal.abort(new Error("enough"));
    assert.equal((await rejection(replayMessages(outbox, { signal }))).message, "enough");
  },
};
