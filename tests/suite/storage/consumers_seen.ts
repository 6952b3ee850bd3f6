import assert from "node:assert/strict";
import type { Cases } from "./given.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

export const consumersSeenCases: Cases = {
  "records each consumer's topic, version and last-seen time": async (given) => {
    const { inbox } = given.storage;
    const orders = [{ topic: "order.placed", version: 2 }, { topic: "order.paid", version: 1 }];
    await inbox.announce("search", orders, given.now);
    await inbox.announce("billing", [{ topic: "order.placed", version: 1 }], given.now);
    await inbox.announce("search", orders.slice(0, 1), given.later(1000));
    assert.deepEqual(await given.storage.queries(monitorQueries).seenConsumers(), [
      { consumer: "billing", topic: "order.placed", version: 1, lastSeen: given.now },
      { consumer: "search", topic: "order.paid", version: 1, lastSeen: given.now },
      { consumer: "search", topic: "order.placed", version: 2, lastSeen: given.later(1000) },
    ]);
  },

  "keeps a version that is no longer read, with its last-seen time": async (given) => {
    const { inbox } = given.storage;
    await inbox.announce("billing", [{ topic: "order.placed", version: 1 }], given.now);
    await inbox.announce("billing", [{ topic: "order.placed", version: 2 }], given.later(1000));
    assert.deepEqual(
      (await given.storage.queries(monitorQueries).seenConsumers()).map(({ version, lastSeen }) => [version, lastSeen]),
      [
        [1, given.now],
        [2, given.later(1000)],
      ],
    );
  },

  "is empty without consumers": async (given) => {
    await given.storage.inbox.announce("billing", [], given.now);
    assert.deepEqual(await given.storage.queries(monitorQueries).seenConsumers(), []);
  },
};
