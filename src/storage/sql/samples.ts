import { isEventId } from "../../util/uuid.ts";
import type { StorageSamples } from "../samples.ts";
import { parsed } from "./rows.ts";
import type { Runner } from "./runner.ts";

/** Messages with one error are split by id into this many counts, because the examples are the only links to them. */
export const MESSAGE_EXAMPLES = 20;

/** Implements `StorageSamples`. */
export function samplesOn(runner: Runner): StorageSamples {
  const on = runner.on("summarize the outbox");
  return {
    clock: async (now) => (await parsed<number>(on.values("sampleClock", now)))[0]!,
    queues: (_size, now, receiverKey) => parsed(on.values("sampleQueues", receiverKey, now)),
    deliveryErrors: (receiverKey) => parsed(on.values("sampleDeliveryErrors", receiverKey)),
    messageErrors: () => parsed(on.values("sampleMessageErrors")),
    outcomes: (receiverKey, { sinceMs, widthMs, count }) =>
      parsed(on.values("sampleOutcomes", receiverKey, sinceMs, widthMs, count)),
    head: (receiverKey, size, now) => parsed(on.values("sampleHead", receiverKey, size, now)),
    blockedKeys: (receiverKey, size) => parsed(on.values("sampleBlockedKeys", receiverKey, size)),
    chain: (id, size) => parsed(on.values("sampleChain", size, id, isEventId(id) ? id : null)),
    failures: (receiverKey, size) => parsed(on.values("sampleFailures", receiverKey, size)),
    activity: (size) => parsed(on.values("sampleActivity", size)),
    messages: (size) => parsed(on.values("sampleMessages", size)),
  };
}
