/**
 * The calls of a short-lived caller, which both the budget tests and the benchmark count.
 * @module
 */
import assert from "node:assert/strict";
import {
  type Consumer,
  consumer,
  deliverPending,
  erase,
  event,
  fire,
  handle,
  joinTransaction,
  type Outbox,
  pruneEvents,
  type PruneEventsOptions,
  receiver,
  retryParked,
  type Tx,
} from "../../../mod.ts";
import { buildOutbox } from "../../../src/outbox.ts";
import { type Clock, systemClock } from "../../../src/util/clock.ts";
import { type Call, countCold, countWarm } from "../../support/lock_step/calls.ts";
import { type Cost, LockStepCounter } from "../../support/lock_step/counter.ts";
import type { Application, GatedDatabase } from "./databases.ts";

const Placed = event<{ id: number }>("orders.placed");
const Refunded = event<{ id: number }>("orders.refunded");

const LONG_AGO_MS = Date.UTC(2020, 0);

/** How the outbox differs from the defaults. No scenario fires the other receiver's event. */
type Variant = "plain" | "eager" | "eagerWithoutWaking" | "exactlyOnce" | "otherIsEager";

/** These run in order on one database, so the prunes meet the events of the earlier scenarios. */
const SCENARIOS = {
  "write, cold": (shop) => shop.cold(shop.write),
  "write, warm": (shop) => shop.warm(shop.write),
  "write beside an eager receiver, cold": (shop) => shop.cold(shop.write, "otherIsEager"),
  "write beside an eager receiver, warm": (shop) => shop.warm(shop.write, "otherIsEager"),
  "write and fire, cold": (shop) => shop.cold(shop.order).then(shop.drain),
  "write and fire, warm": (shop) => shop.warm(shop.order).then(shop.drain),
  "write and fire beside an eager receiver, cold": (shop) => shop.cold(shop.order, "otherIsEager").then(shop.drain),
  "write and fire beside an eager receiver, warm": (shop) => shop.warm(shop.order, "otherIsEager").then(shop.drain),
  "write and fire in a joined transaction, cold": (shop) => shop.joined(countCold).then(shop.drain),
  "write and fire in a joined transaction, warm": (shop) => shop.joined(countWarm).then(shop.drain),
  "write, fire and deliver, cold": (shop) => shop.cold(shop.order, "eager"),
  "write, fire and deliver, warm": (shop) => shop.warm(shop.order, "eager"),
  "write, fire and deliver without waking, cold": (shop) => shop.cold(shop.order, "eagerWithoutWaking"),
  "deliver 1 exactly once, warm": (shop) => shop.warm(delivering(1), "exactlyOnce", shop.order),
  "deliver 5 exactly once, warm": (shop) =>
    shop.warm(delivering(5), "exactlyOnce", async (outbox) => {
      for (let i = 0; i < 5; i++) await shop.order(outbox);
    }),
  "empty pass, cold": (shop) => shop.cold(delivering(0)),
  "empty pass, warm": (shop) => shop.warm(delivering(0)),
  "empty prune, cold": (shop) => shop.cold(pruning(0)),
  "empty prune, warm": (shop) => shop.warm(pruning(0)),
  "prune with work, cold": async (shop) => {
    await shop.orderLongAgo();
    const cost = await shop.cold(pruning(1));
    // Only settled events are pruned, so this shows that every earlier outcome was recorded.
    await shop.cold(pruning(shop.fired.length - 1, { olderThan: { seconds: 1 }, now: new Date(Date.now() + 60_000) }));
    return cost;
  },
  "empty prune after an erasure, cold": async (shop) => {
    await shop.cold(shop.orderAndErase, "eager");
    return await shop.cold(pruning(0));
  },
  "empty retry of parked messages, cold": (shop) => shop.cold(retrying()),
  "empty retry of parked messages, warm": (shop) => shop.warm(retrying()),
} satisfies Record<string, (shop: Shop) => Promise<Cost>>;

export type Scenario = keyof typeof SCENARIOS;
export type Costs = Record<Scenario, Cost>;

/** Counts every scenario on a new database, and verifies that each did its work. */
export async function countScenarios(open: () => Promise<GatedDatabase>): Promise<Costs> {
  await using database = await open();
  const costs: Record<string, Cost> = {};
  let shop: Shop;
  {
    using counter = new LockStepCounter(database.gate);
    shop = new Shop(database, counter);
    for (const [name, run] of Object.entries(SCENARIOS)) {
      costs[name] = await run(shop);
      assert.deepEqual(shop.handled.toSorted(), shop.fired.toSorted(), `"${name}" must deliver each event once`);
    }
  }
  assert.equal(await database.countWritten(), shop.written, "every write must commit");
  return costs as Costs;
}

function delivering(succeeded: number): Call<Outbox> {
  return async (outbox) => assert.deepEqual(await deliverPending(outbox), succeeded > 0 ? { succeeded } : {});
}

function pruning(events: number, options?: PruneEventsOptions): Call<Outbox> {
  return async (outbox) => assert.deepEqual(await pruneEvents(outbox, options), { events, deliveries: events });
}

/** Keeps its consumer from one call to the next, as a warm process does. */
function retrying(): Call<Outbox> {
  const handlers = { "orders.placed": handle(Placed, () => {}) };
  let billing: Consumer | undefined;
  return async ({ storage }) => {
    billing ??= consumer("billing", { storage, handlers, settings: { pruneEvery: { hours: 1 } } });
    assert.deepEqual(await retryParked(billing), []);
  };
}

/** The application, and a record of what it has done. */
class Shop {
  readonly fired: number[] = [];
  readonly handled: number[] = [];
  written = 0;
  readonly #database: GatedDatabase;
  readonly #counter: LockStepCounter;

  constructor(database: GatedDatabase, counter: LockStepCounter) {
    this.#database = database;
    this.#counter = counter;
  }

  cold(call: Call<Outbox>, variant: Variant = "plain"): Promise<Cost> {
    return countCold(this.#counter, () => this.#open(variant), call);
  }

  warm(call: Call<Outbox>, variant: Variant = "plain", prepare?: Call<Outbox>): Promise<Cost> {
    return countWarm(this.#counter, () => this.#open(variant), call, prepare);
  }

  /** Counts an order in a transaction on the application's own pool. */
  joined(count: typeof countCold): Promise<Cost> {
    const open = (): AsyncDisposable & { application: Application; outbox: Outbox } => {
      const stack = new AsyncDisposableStack();
      const application = stack.use(this.#database.application());
      return Object.assign(stack, { application, outbox: stack.use(this.#open("plain")) });
    };
    return count(
      this.#counter,
      open,
      ({ application, outbox }) =>
        application.begin(async (client) => void await this.#place(joinTransaction(outbox, client))),
    );
  }

  /** Delivers what a scenario left, and passes its cost on unchanged. */
  readonly drain = async (cost: Cost): Promise<Cost> => {
    await this.cold(deliverPending);
    return cost;
  };

  readonly write = (outbox: Outbox): Promise<void> => outbox.transaction((tx) => this.#insert(tx.client));

  readonly order = (outbox: Outbox): Promise<string | null> => outbox.transaction((tx) => this.#place(tx));

  readonly orderAndErase = async (outbox: Outbox): Promise<void> => {
    const eventId = await this.order(outbox);
    assert.equal((await erase(outbox, { eventIds: [eventId!] })).events, 1);
  };

  /** Leaves an expired event. Passing `now` to the counted prune instead would change what it sends. */
  async orderLongAgo(): Promise<void> {
    const clock: Clock = { ...systemClock, now: () => BigInt(LONG_AGO_MS) * 1000n };
    // Pruning also reads the time in an event's id.
    const { now } = Date;
    Date.now = () => LONG_AGO_MS;
    try {
      await countCold(this.#counter, () => this.#open("eager", clock), this.order);
    } finally {
      Date.now = now;
    }
  }

  #open(variant: Variant, clock: Clock = systemClock): Outbox {
    return buildOutbox({
      storage: this.#database.storage(),
      // Leases expire by the server's clock, which runs on during a stall.
      settings: { lease: { minutes: 10 }, ...variant === "eagerWithoutWaking" && { wake: "poll" } },
      receivers: [
        receiver(Placed, "receipt", async ({ id }, ctx) => {
          if (variant === "exactlyOnce") await this.#insert((await ctx.transaction()).client);
          this.handled.push(id);
        }, { eager: variant === "eager" || variant === "eagerWithoutWaking" }),
        receiver(Refunded, "refund", () => {}, { eager: variant === "otherIsEager" }),
      ],
    }, clock);
  }

  async #place(tx: Tx): Promise<string | null> {
    const id = this.fired.length;
    this.fired.push(id);
    await this.#insert(tx.client);
    return await fire(tx, Placed({ id }));
  }

  async #insert(client: unknown): Promise<void> {
    await this.#database.write(client);
    this.written++;
  }
}
