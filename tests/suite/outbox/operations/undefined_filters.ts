import assert from "node:assert/strict";
import {
  backfill,
  cancelDeliveries,
  deadDeliveries,
  deadMessages,
  deliverPending,
  discardMessages,
  dismissDeliveries,
  erase,
  failedDeliveries,
  fireAll,
  listDeliveries,
  listEvents,
  listTargets,
  type Outbox,
  pause,
  reconcileMessages,
  replayDeliveries,
  replayEvents,
  replayMessages,
  requeueDead,
  resume,
  retryNow,
  settled,
} from "../../../../mod.ts";
import type { Cases, Given } from "../given.ts";
import { onOrder, order } from "../samples.ts";

const reason = "account closed";
const hooks = onOrder("hooks", () => {}, { targets: () => ["a", "b", "c"] });
const OF_DELIVERIES = ["receivers", "target", "deliveryIds", "fingerprint"];
const OF_MESSAGES = ["consumers", "messageIds", "since", "until"];

const OPERATIONS: Record<string, [filters: string[], run: (outbox: Outbox, options: object) => Promise<unknown>]> = {
  cancelDeliveries: [
    ["receivers", "target", "key", "event", "eventIds", "deliveryIds"],
    (outbox, options) => cancelDeliveries(outbox, { receivers: ["hooks"], reason, ...options }),
  ],
  dismissDeliveries: [
    [...OF_DELIVERIES, "status"],
    (outbox, options) => dismissDeliveries(outbox, { receivers: ["hooks"], reason, ...options }),
  ],
  requeueDead: [OF_DELIVERIES, requeueDead],
  retryNow: [OF_DELIVERIES, retryNow],
  replayEvents: [["receivers", "target"], (outbox, options) => replayEvents(outbox, [], options)],
  replayDeliveries: [
    [...OF_DELIVERIES, "status", "since"],
    (outbox, options) => replayDeliveries(outbox, { deliveryIds: [], ...options }),
  ],
  backfill: [["events", "since", "until"], (outbox, options) => backfill(outbox, "hooks", options)],
  pause: [["target"], (outbox, options) => pause(outbox, { receiver: "hooks", ...options })],
  resume: [["target"], (outbox, options) => resume(outbox, { receiver: "hooks", ...options })],
  erase: [["eventIds", "key", "actor"], (outbox, options) => erase(outbox, { key: "a", ...options })],
  listDeliveries: [[...OF_DELIVERIES, "statuses", "key", "eventId", "error", "since", "until"], listDeliveries],
  listEvents: [["name", "key", "correlationId", "since", "until"], listEvents],
  listTargets: [["receivers", "target", "conditions"], listTargets],
  deadDeliveries: [["status", "receivers", "target", "fingerprint"], deadDeliveries],
  failedDeliveries: [["receivers", "target"], failedDeliveries],
  settled: [["receivers"], async (outbox, options) => {
    const [id] = await outbox.transaction((tx) => fireAll(tx, [order()]));
    await deliverPending(outbox);
    return await settled(outbox, id!, options);
  }],
  deadMessages: [[...OF_MESSAGES, "reasons"], deadMessages],
  replayMessages: [[...OF_MESSAGES, "reasons"], replayMessages],
  discardMessages: [[...OF_MESSAGES, "reasons"], discardMessages],
  reconcileMessages: [OF_MESSAGES, reconcileMessages],
};

export const undefinedFilterCases: Cases = {
  "an undefined target cancels nothing": async (given) => {
    const outbox = given.outbox([hooks]);
    await given.fire(outbox, order());
    const unset: object = { target: undefined };
    await assert.rejects(outbox.transaction((tx) => cancelDeliveries(tx, { receivers: ["hooks"], reason, ...unset })), {
      name: "TypeError",
      message: "Cannot cancel deliveries: the filter target is undefined; give it a value, or leave it out",
    });
    assert.deepEqual(await deliverPending(outbox), { succeeded: 3 });
  },

  "an undefined cursor or limit is not a filter": async (given) => {
    const outbox = given.outbox([hooks]);
    await given.fire(outbox, order());
    const { deliveries } = await listDeliveries(outbox, { after: undefined, limit: undefined });
    assert.equal(deliveries.length, 3);
  },

  ...Object.fromEntries(
    Object.entries(OPERATIONS).map(([name, [filters, run]]) => [
      `${name} refuses each undefined filter, and accepts an omitted one`,
      async (given: Given) => {
        const outbox = given.outbox([hooks]);
        await run(outbox, {});
        for (const filter of filters) {
          const message = new RegExp(`the filter ${filter} is undefined`);
          await assert.rejects(run(outbox, { [filter]: undefined }), { name: "TypeError", message });
        }
      },
    ]),
  ),
};
