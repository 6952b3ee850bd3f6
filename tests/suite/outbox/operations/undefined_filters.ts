import assert from "node:assert/strict";
import {
  backfill,
  cancelDeliveries,
  discardMessages,
  type Outbox,
  pause,
  reconcileMessages,
  replayDeliveries,
  replayEvents,
  replayMessages,
  requeueDead,
  resume,
  retryNow,
} from "../../../../mod.ts";
import type { Cases, Given } from "../given.ts";
import { onOrder, order } from "../samples.ts";

const reason = "account closed";
const hooks = onOrder("hooks", () => {}, { targets: () => ["a", "b", "c"] });
const OF_DELIVERIES = ["receivers", "target", "deliveryIds", "fingerprint"];
const OF_MESSAGES = ["consumers", "messageIds", "since", "until"];

const OPERATIONS: Record<string, [filters: string[], run: (outbox: Outbox, options: object) => Promise<unknown>]> = {
  cancelDeliveries: [
    ["receivers", "target", "event", "eventIds", "deliveryIds"],
    (outbox, options) => cancelDeliveries(outbox, { key: "a", reason, ...options }),
  ],
  requeueDead: [OF_DELIVERIES, requeueDead],
  retryNow: [OF_DELIVERIES, retryNow],
  replayEvents: [["receivers", "target"], (outbox, options) => replayEvents(outbox, [], options)],
  replayDeliveries: [
    ["receivers", "target", "status", "fingerprint", "since"],
    (outbox, options) => replayDeliveries(outbox, { deliveryIds: [], ...options }),
  ],
  backfill: [["events", "since", "until"], (outbox, options) => backfill(outbox, "hooks", options)],
  pause: [["target"], (outbox, options) => pause(outbox, { receiver: "hooks", ...options })],
  resume: [["target"], (outbox, options) => resume(outbox, { receiver: "hooks", ...options })],
  replayMessages: [[...OF_MESSAGES, "reasons"], replayMessages],
  discardMessages: [[...OF_MESSAGES, "reasons"], discardMessages],
  reconcileMessages: [OF_MESSAGES, reconcileMessages],
};

export const undefinedFilterCases: Cases = {
  "an undefined target cancels every target, with a warning": async (given) => {
    const outbox = given.outbox([hooks]);
    await given.fire(outbox, order());
    const unset: object = { target: undefined, limit: undefined };
    const result = await outbox.transaction((tx) => cancelDeliveries(tx, { receivers: ["hooks"], reason, ...unset }));
    assert.deepEqual(result, { cancelled: 3 });
    assert.deepEqual(given.logs.problems(), [
      "warning: the filter target is undefined in a call to cancel deliveries, so it matches everything; give it a " +
      "value, or leave it out",
    ]);
  },

  ...Object.fromEntries(
    Object.entries(OPERATIONS).map(([name, [filters, run]]) => [
      `${name} warns once of each undefined filter, and not of an omitted one`,
      async (given: Given) => {
        const outbox = given.outbox([hooks]);
        await run(outbox, {});
        assert.deepEqual(given.logs.problems(), []);
        for (const filter of [...filters, ...filters]) await run(outbox, { [filter]: undefined });
        assert.deepEqual(given.logs.problems().map((line) => /filter (\w+) is undefined/.exec(line)?.[1]), filters);
      },
    ]),
  ),
};
