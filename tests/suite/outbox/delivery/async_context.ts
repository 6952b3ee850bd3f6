import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { z } from "zod";
import {
  type AroundDelivery,
  backfill,
  consumer,
  deliverPending,
  deliverTask,
  event,
  handle,
  PermanentFailure,
  receiveMessage,
  receiver,
  retryParked,
  runConsumer,
  type Subscription,
  type TaskMessage,
} from "../../../../mod.ts";
import { waitFor } from "../../../support/wait_for.ts";
import { type Cases, type Given, upTo } from "../given.ts";
import { onOrder, order, OrderPlaced } from "../samples.ts";
import { aboutTime } from "../timing.ts";

const NUMBERS = upTo(12);

/** Records the tenants that callbacks inherit, other than the caller's and their own. */
class Tenants {
  readonly storage = new AsyncLocalStorage<string | undefined>();
  readonly leaks: string[] = [];
  readonly caller: string | undefined;
  calls = 0;

  constructor(caller: string | undefined) {
    this.caller = caller;
  }

  set(own: string): void {
    const found = this.storage.getStore();
    if (found !== this.caller && found !== own) this.leaks.push(`${own} inherited ${found}`);
    this.storage.enterWith(own);
  }

  /** Like `set`, and counts the call. */
  enter(own: string = crypto.randomUUID()): void {
    this.set(own);
    this.calls++;
  }

  async enterAroundAwait(own: string = crypto.randomUUID()): Promise<void> {
    this.enter(own);
    await Promise.resolve();
    this.enter(own);
  }
}

/** Runs a case with and without a tenant in the caller, who must also keep it. */
function isolates(calls: number, work: (given: Given, tenants: Tenants) => Promise<void>): Cases[string] {
  return async (given) => {
    for (const caller of [undefined, "caller"]) {
      const tenants = new Tenants(caller);
      await (caller ? tenants.storage.run(caller, work, given, tenants) : work(given, tenants));
      assert.deepEqual(tenants.leaks, []);
      assert.equal(tenants.calls, calls * NUMBERS.length);
    }
  };
}

function deliveries(path: "relay" | "deliverPending" | "eager" | "task", hasMiddleware: boolean): Cases[string] {
  const run = isolates(hasMiddleware ? 6 : 5, async (given, tenants) => {
    const schema = z.number().refine((n) => {
      if (isFired) tenants.set(String(n));
      return true;
    });
    const Paid = event("orders.paid", { schema, key: String });
    const keys = new Map<string, string>();
    const messages: TaskMessage[] = [];
    let isFired = false;
    let failures = 0;
    const aroundDelivery: AroundDelivery = async (ctx, next) => {
      if (Number(ctx.key) % 2 === 0) await Promise.resolve();
      tenants.enter(ctx.key);
      await next();
    };
    const receipt = receiver(Paid, "receipt", async (n, ctx) => {
      if (hasMiddleware && tenants.storage.getStore() !== ctx.key) tenants.leaks.push("lost the middleware's tenant");
      keys.set(ctx.eventId, ctx.key!);
      await tenants.enterAroundAwait(ctx.key);
      if (n % 2 === 0) await ctx.transaction();
      tenants.enter(ctx.key);
      throw new PermanentFailure("declined");
    }, {
      eager: path === "eager",
      site: path === "task" ? "task" : "relay",
      onFailure: ({ eventId }) => tenants.enterAroundAwait(keys.get(eventId)).then(() => void failures++),
    });
    const outbox = given.outbox([receipt], {
      settings: { concurrency: 3 },
      tasks: { enqueue: (message) => Promise.resolve(void messages.push(message)) },
      ...hasMiddleware && { aroundDelivery },
    });
    await given.fire(outbox, ...NUMBERS.map((n) => Paid(n)));
    isFired = !hasMiddleware;
    await using _relay = path === "relay" ? await given.relay(outbox) : null;
    if (path === "deliverPending" || path === "task") await deliverPending(outbox);
    for (const message of messages) await deliverTask(outbox, message);
    await waitFor(() => failures === NUMBERS.length, { what: "all failures" });
    assert.equal(tenants.storage.getStore(), tenants.caller);
  });
  // An eager delivery that waits a second for a slot is left to a relay.
  return path === "eager" ? aboutTime(run) : run;
}

export const asyncContextCases: Cases = {
  ...Object.fromEntries((["relay", "deliverPending", "eager", "task"] as const).flatMap((path) => [
    [`${path} isolates attempts`, deliveries(path, false)],
    [`${path} isolates middleware`, deliveries(path, true)],
  ])),

  "isolates batches and synchronous receivers": isolates(2, async (given, tenants) => {
    const outbox = given.outbox([
      onOrder("single", () => tenants.enter()),
      receiver(OrderPlaced, "batch", (orders) => orders.forEach(() => tenants.enter(`from ${orders[0]!.orderId}`)), {
        batch: { max: 2 },
      }),
    ], { settings: { concurrency: 2 } });
    await given.fire(outbox, ...NUMBERS.map(order));
    await deliverPending(outbox);
  }),

  "isolates what a timeout calls": isolates(3, async (given, tenants) => {
    const outbox = given.outbox([onOrder("hung", (_, { eventId, signal }) => {
      tenants.enter(eventId);
      return new Promise((resolve) => signal.addEventListener("abort", () => resolve(tenants.enter(eventId))));
    }, { timeout: { milliseconds: 20 }, onFailure: ({ eventId }) => tenants.enter(eventId) })]);
    await given.fire(outbox, ...NUMBERS.map(order));
    await deliverPending(outbox);
  }),

  "isolates inline and on-commit receivers, targets and due": isolates(6, async (given, tenants) => {
    const outbox = given.outbox([
      onOrder("inline", () => tenants.enterAroundAwait(), { mode: "inline" }),
      onOrder("committed", () => tenants.enterAroundAwait(), { mode: "on-commit" }),
      receiver(OrderPlaced, "computed", () => {}, {
        due: () => (tenants.enter(), { hours: 1 }),
        targets: () => (tenants.enter(), []),
      }),
    ]);
    await given.fire(outbox, ...NUMBERS.map(order));
  }),

  "isolates the upgrades of a backfill": isolates(1, async (given, tenants) => {
    const Old = event<number>(`${tenants.caller}.paid`);
    const New = event<number>(Old.name, { version: 2, upgrade: (n) => (tenants.enter(), n as number) });
    await given.fire(given.unheard({ events: [Old] }), ...NUMBERS.map((n) => Old(n)));
    await backfill(given.outbox([receiver(New, "new", () => {}, { targets: () => [] })]), "new");
  }),

  ...Object.fromEntries(["receiveMessage", "retryParked", "runConsumer"].map((path) => [
    `${path} isolates messages`,
    isolates(5, async (given, tenants) => {
      const Paid = event("orders.paid", { schema: z.string().refine((id) => (tenants.enter(id), true)) });
      const billing = consumer(`billing-${tenants.caller}`, {
        storage: given.storage,
        handlers: {
          [Paid.name]: handle(Paid, async (id) => {
            await tenants.enterAroundAwait(id);
            throw new PermanentFailure("declined");
          }),
        },
        onDead: ({ messageId }) => tenants.enterAroundAwait(messageId),
      });
      const messages = NUMBERS.map(String).map((id) => {
        const body = new TextEncoder().encode(JSON.stringify({ event_id: id, version: 1, payload: id }));
        return { topic: Paid.name, id, key: null, headers: {}, body, redelivered: path === "retryParked" };
      });
      if (path === "runConsumer") {
        // Tracing instrumentation sets a context around the subscription's callback in this way.
        const run: Subscription["run"] = async (_, receive) =>
          void await Promise.all(messages.map((message) => tenants.storage.run(tenants.caller, receive, message)));
        await tenants.storage.run("runner", () => runConsumer(billing, { name: "traced", run }));
      } else {
        await Promise.all(messages.map((message) => receiveMessage(billing, message)));
        await retryParked(billing);
      }
      assert.equal(tenants.storage.getStore(), tenants.caller);
    }),
  ])),
};
