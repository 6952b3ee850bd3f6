import assert from "node:assert/strict";
import {
  deliverPending,
  deliverTask,
  type DeliveryContext,
  event,
  fire,
  fireAll,
  type Outbox,
  receiver,
  type ReceiverOptions,
  requeueDead,
  type TaskMessage,
} from "../../../../mod.ts";
import { drainOutbox } from "../../../../src/passes/drain_outbox.ts";
import { coreOf } from "../../../../src/core.ts";
import { MAX_RELAYED_STEPS } from "../../../../src/delivery/executor/durable_cycles.ts";
import { MAX_DEPTH } from "../../../../src/firing/chain.ts";
import { ChainCounts } from "../../../../src/firing/chain_counts.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, upTo } from "../given.ts";

const Ping = event<{ step: number }>("ping");
const Pong = event<{ step: number }>("pong");
const CYCLE = /cycle of receivers after \d+ steps: .*event "ping" -> receiver "echo" -> and so on/;

/** The step at which `skipAhead` lets a chain reach its limit. */
const LAST_STEP = 15;

/** At a chain's second step, counts so many more that the limit is near. Really running them would take a minute. */
function skipAhead(outbox: Outbox, step: number, ctx: DeliveryContext, limit: number): void {
  if (step !== 2) return;
  for (const skipped of upTo(limit - LAST_STEP + 2)) {
    ChainCounts.add(coreOf(outbox, "count"), {
      eventId: `${ctx.eventId}-${String(skipped).padStart(5, "0")}`,
      correlationId: ctx.correlationId!,
      receiverKey: ctx.receiverKey,
      durable: true,
    });
  }
}

/** A receiver that fires its own event until step 30, unless it is stopped. */
function echoing(given: Given, limit: number, options: ReceiverOptions = {}) {
  const state = { reached: 0, messages: [] as TaskMessage[] };
  const echo = receiver(Ping, "echo", async ({ step }, ctx) => {
    skipAhead(outbox, state.reached = step, ctx, limit);
    if (step < 30) await fire(ctx, Ping({ step: step + 1 }));
  }, options);
  const tasks = { enqueue: (message: TaskMessage) => Promise.resolve(void state.messages.push(message)) };
  const outbox: Outbox = given.outbox([echo, receiver(Ping, "watch", () => {})], { tasks });
  return { outbox, state };
}

async function dead(given: Given) {
  return (await given.rows()).filter(({ status }) => status === "dead");
}

export const cycleCases: Cases = {
  "an inline cycle rolls back": async (given) => {
    const outbox = given.outbox([
      receiver(Ping, "echo", (payload, ctx) => fire(ctx, Ping(payload)), { mode: "inline" }),
    ]);
    await assert.rejects(given.fire(outbox, Ping({ step: 1 })), { name: "RangeError", message: CYCLE });
    await given.nothing();
  },

  "drainOutbox throws, and leaves the next step owed": async (given) => {
    const { outbox, state } = echoing(given, MAX_DEPTH);
    await given.fire(outbox, Ping({ step: 1 }));
    await assert.rejects(drainOutbox(outbox), { name: "RangeError", message: CYCLE });
    assert.equal(state.reached, LAST_STEP);
    await drainOutbox(outbox);
    assert.equal(state.reached, 30);
  },

  "deliverPending leaves the rest to its next call": async (given) => {
    const { outbox, state } = echoing(given, MAX_DEPTH);
    await given.fire(outbox, Ping({ step: 1 }));
    await deliverPending(outbox);
    assert.equal(state.reached, LAST_STEP);
    assert.match(given.logs.lines("warning", "delivery").join(), CYCLE);
    await deliverPending(outbox);
    assert.equal(state.reached, 30);
  },

  "a relay stops only the receiver that repeats, until it is requeued": async (given) => {
    const { outbox, state } = echoing(given, MAX_RELAYED_STEPS);
    await given.fire(outbox, Ping({ step: 1 }));
    await using _relay = await given.relay(outbox);
    await waitFor(async () => (await dead(given)).length > 0, { what: "a dead delivery" });
    const stopped = await dead(given);
    assert.deepEqual([state.reached, stopped.map(({ receiverKey }) => receiverKey)], [LAST_STEP, ["echo"]]);
    assert.match(stopped[0]!.lastError!, CYCLE);
    assert.match(given.logs.lines("error", "delivery").join(), CYCLE);
    await requeueDead(outbox);
    await waitFor(() => state.reached === 30, { what: "the chain to end" });
  },

  "a relay lets a receiver with a due time go on": async (given) => {
    const { outbox, state } = echoing(given, MAX_RELAYED_STEPS, { due: { milliseconds: 1 } });
    await given.fire(outbox, Ping({ step: 1 }));
    await using _relay = await given.relay(outbox);
    await waitFor(() => state.reached === 30, { what: "the chain to end" });
  },

  "a relay stops a cycle that branches and passes through an inline receiver": async (given) => {
    const outbox: Outbox = given.outbox([
      receiver(Ping, "echo", ({ step }, ctx) => {
        // The first event has no cause, and each of the others has step 2.
        if (step === 2 && !hasSkipped) skipAhead(outbox, step, ctx, MAX_RELAYED_STEPS);
        hasSkipped ||= step === 2;
        return fire(ctx, Pong({ step: 2 }));
      }),
      receiver(Pong, "answer", (payload, ctx) => fireAll(ctx, [Ping(payload), Ping(payload)]), { mode: "inline" }),
    ]);
    let hasSkipped = false;
    await given.fire(outbox, Ping({ step: 1 }));
    await using _relay = await given.relay(outbox, { concurrency: 1 });
    const isOver = async () => (await given.rows()).every(({ status }) => ["succeeded", "dead"].includes(status));
    await waitFor(isOver, { what: "the end of the cycle" });
    assert.match((await dead(given))[0]!.lastError!, /event "pong" -> event "ping" -> receiver "echo"/);
  },

  "a task worker stops a cycle": async (given) => {
    const { outbox, state } = echoing(given, MAX_RELAYED_STEPS, { site: "task" });
    await given.fire(outbox, Ping({ step: 1 }));
    for (await deliverPending(outbox); state.messages.length > 0; await deliverPending(outbox)) {
      await deliverTask(outbox, state.messages.pop()!);
    }
    assert.deepEqual([state.reached, (await dead(given)).length], [LAST_STEP, 1]);
    assert.match(given.logs.lines("error", "delivery").join(), /it is in a cycle of receivers; delivery \d+ is dead/);
  },

  ...Object.fromEntries((["a relay", "drainOutbox"] as const).map((way) => [
    `${way} finishes pages whose many items each fire an event`,
    async (given: Given) => {
      const Item = event<{ step: number }>("item");
      let done = 0;
      const outbox: Outbox = given.outbox([
        receiver(Ping, "page", ({ step }, ctx) => {
          const items = upTo(3).map((item) => Item({ step: step * 3 + item }));
          return fireAll(ctx, step < 11 ? [...items, Ping({ step: step + 1 })] : items);
        }),
        receiver(Item, "item", ({ step }, ctx) => {
          skipAhead(outbox, step, ctx, way === "a relay" ? MAX_RELAYED_STEPS : MAX_DEPTH);
          return fire(ctx, Pong({ step }));
        }),
        receiver(Pong, "count", () => void done++),
      ]);
      await given.fire(outbox, Ping({ step: 0 }));
      await using relay = way === "a relay" ? await given.relay(outbox) : undefined;
      if (!relay) await drainOutbox(outbox);
      await waitFor(() => done === 36, { what: "every item" });
    },
  ])),
};
