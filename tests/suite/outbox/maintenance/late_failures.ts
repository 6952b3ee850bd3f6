import assert from "node:assert/strict";
import {
  cancelDeliveries,
  deliverPending,
  dismissDeliveries,
  type Duration,
  erase,
  event,
  PermanentFailure,
  pruneEvents,
  receiver,
  type Retention,
  type Settings,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { clocked } from "../clocked.ts";
import type { Cases, Given } from "../given.ts";

const NOTHING = { events: 0, deliveries: 0 };
const ONE = { events: 1, deliveries: 1 };
const RETAINED = { retention: { days: 90 } };

/** An outbox whose only delivery became due just now, 335 days after its event. Its handler always fails. */
async function reminderDue(given: Given, retention?: Retention, settings: Settings = {}) {
  const Subscribed = event<null>("plan.subscribed", retention ? { retention } : {});
  const remind = receiver(Subscribed, "remind", () => {
    throw new PermanentFailure("no such mailbox");
  }, { due: { days: 335 } });
  const { outbox, clock } = clocked(given, [remind], { settings });
  const [eventId] = await given.fire(outbox, Subscribed(null));
  clock.advance({ days: 335 });
  const pruneAfter = async (wait: Duration) => {
    clock.advance(wait);
    const counted = await pruneEvents(outbox, { dryRun: true });
    const pruned = await pruneEvents(outbox);
    assert.deepEqual(counted, pruned, "A dry run counts what a prune deletes");
    return pruned;
  };
  return { outbox, clock, eventId: eventId!, pruneAfter };
}

export const lateFailureCases: Cases = {
  ...Object.fromEntries(
    ([
      ["seven days under the retention setting", undefined, RETAINED, 7],
      ["seven days under its event's own retention", { days: 30 }, { retention: { days: 1 } }, 7],
      ["seven days if its event is kept until it succeeds", "succeeded", RETAINED, 7],
      ["a shorter retention setting", undefined, { retention: { days: 2 } }, 2],
      ["its event's shorter retention", { days: 3 }, {}, 3],
    ] as const).map(([title, retention, settings, days]) => [
      `a delivery that dies late stays for ${title}`,
      async (given: Given) => {
        const { outbox, pruneAfter } = await reminderDue(given, retention, settings);
        assert.deepEqual(await deliverPending(outbox), { dead: 1 });
        assert.deepEqual(await pruneAfter({ minutes: days * 24 * 60 - 1 }), NOTHING);
        assert.deepEqual(await given.outcomes(), ["remind dead 1"]);
        assert.deepEqual(await pruneAfter({ minutes: 2 }), ONE);
      },
    ]),
  ),

  "a delivery that is orphaned late stays for seven days": async (given) => {
    const { clock, pruneAfter } = await reminderDue(given, undefined, RETAINED);
    const without = clocked(given, []);
    without.clock.advance({ milliseconds: clock.date.getTime() - without.clock.date.getTime() + 1 });
    assert.deepEqual(await drainOutbox(without.outbox), { orphaned: 1 });
    assert.deepEqual(await pruneAfter({ days: 6 }), NOTHING);
    assert.deepEqual(await pruneAfter({ days: 2 }), ONE);
  },

  "a dismissed delivery stays for seven more days, so that it can be restored": async (given) => {
    const { outbox, pruneAfter } = await reminderDue(given);
    await deliverPending(outbox);
    assert.deepEqual(await pruneAfter({ days: 6 }), NOTHING);
    await dismissDeliveries(outbox, { status: "dead", reason: "mailbox closed" });
    assert.deepEqual(await pruneAfter({ days: 6 }), NOTHING);
    assert.deepEqual(await pruneAfter({ days: 2 }), ONE);
  },

  "olderThan shortens the time for which a dead delivery stays": async (given) => {
    const { outbox, clock } = await reminderDue(given);
    await deliverPending(outbox);
    clock.advance({ hours: 2 });
    assert.deepEqual(await pruneEvents(outbox, { olderThan: { hours: 3 } }), NOTHING);
    assert.deepEqual(await pruneEvents(outbox, { olderThan: { hours: 1 } }), ONE);
  },

  "a delivery that is cancelled late is pruned at once": async (given) => {
    const { outbox, pruneAfter } = await reminderDue(given);
    await cancelDeliveries(outbox, { receivers: ["remind"], reason: "the plan has ended" });
    assert.deepEqual(await pruneAfter({ seconds: 1 }), ONE);
  },

  "an event that is kept until it is settled goes with its dead delivery": async (given) => {
    const { outbox, pruneAfter } = await reminderDue(given, "settled");
    await deliverPending(outbox);
    assert.deepEqual(await pruneAfter({ seconds: 1 }), ONE);
  },

  "an erased event does not wait for its dead delivery": async (given) => {
    const { outbox, eventId, pruneAfter } = await reminderDue(given);
    await deliverPending(outbox);
    await erase(outbox, { eventIds: [eventId] });
    assert.deepEqual(await pruneAfter({ seconds: 1 }), ONE);
  },
};
