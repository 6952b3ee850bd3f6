import {
  DatabaseUnreachable,
  deliverOne,
  deliverPending,
  deliverTask,
  type DeliveryContext,
  DuplicateEvent,
  event,
  fire,
  fireAll,
  OutcomeUnknown,
  pruneEvents,
  publish,
  receiver,
  type ReceiverOptions,
  replayEvents,
  runRelay,
  type Storage,
  type TaskMessage,
} from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { sqlIntake } from "../../../src/delivery/sql_intake.ts";
import { type Clock, systemClock } from "../../../src/util/clock.ts";
import { buildOutbox } from "../../../src/outbox.ts";
import { isConnectionLoss } from "../../../src/storage/postgres/drivers/errors.ts";
import { execute } from "../../processes/e2e/app.ts";
import { backgroundWork } from "../../support/relay.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import { ledgerOf } from "../app.ts";
import type { Expectations } from "../checker.ts";
import type { Ledger, Owed } from "../ledger.ts";
import { Consumers } from "./messages.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

export const LEASE_MS = 600;
export const expectations: Expectations = {
  transactional: ["stock", "flaky", "in-order", "in-batch", "long"],
  longestWaitMs: 1,
};

type N = { n: number };
const Happened = event<N>("faults.happened", { key: ({ n }) => `key-${n % 2}` });
const Handed = event<N>("faults.handed");
const Sent = event<N>("faults.sent", { topic: "faults.sent" });
const Slow = event<N>("faults.slow");
const Long = event<N>("faults.long");
const Eager = event<N>("faults.eager", { key: () => "one" });
const Single = event<N>("faults.single");
const Later = event<N>("faults.later");
const Fanned = event<N>("faults.fanned", { key: () => crypto.randomUUID() });
const Chained = event<N>("faults.chained", { key: () => "one" });
const Gathered = event<N>("faults.gathered");

const OWED = new Map<typeof Happened, Owed>([
  [Happened, ["flaky", "in-order", "mail", "stock"]],
  [Handed, ["by-task"]],
  [Sent, ["publish.nowhere"]],
  [Slow, ["slow"]],
  [Long, ["long"]],
  [Eager, ["at-once", "at-once-in-order"]],
  [Single, ["single"]],
  [Later, ["later"]],
  [Fanned, ["fanned a", "fanned-in-order a"]],
  [Chained, ["chained"]],
  [Gathered, ["in-batch"]],
]);

/** The limit makes even a drain claim by target. */
const BY_TARGET = { targets: () => ["a"], perTarget: { globalConcurrency: 1 } };

// One event per retention rule. Their receivers skip the ledger, since pruning must leave no trace of them.
const Passing = [
  event<N>("passing.succeeded", { retention: "succeeded" }),
  event<N>("passing.settled", { retention: "settled" }),
  event<N>("passing.own", { retention: { seconds: 1 } }),
  event<N>("passing.ordinary"),
] as const;

/** How a workload connects to its database. */
export interface WorkloadOptions {
  /** The storage that the outbox uses. */
  readonly storage: Storage;
  /** The ledger's storage, which is free of injected faults. */
  readonly direct: Storage;
  /** Runs work in a native driver transaction. */
  readonly begin: <R>(work: (client: unknown) => Promise<R>) => Promise<R>;
  readonly clock?: Clock;
}

/** An application that exercises every storage operation and writes to the ledger. */
export class Workload {
  readonly ledger: Ledger;
  readonly outbox;
  readonly reading: Consumers;
  /** Whether each event must exist, according to its transaction's reported outcome. */
  readonly said = new Map<string, boolean>();
  readonly #ways: WorkloadOptions;
  readonly #tasks: TaskMessage[] = [];
  /** The current attempt by event id, which brokers and batch handlers do not receive. */
  readonly #running = new Map<string, DeliveryContext>();

  constructor(ways: WorkloadOptions) {
    this.#ways = ways;
    const ledger = this.ledger = ledgerOf(backendOf(ways.direct));
    const inTransaction = (key: string, options: ReceiverOptions = {}) =>
      receiver(Happened, key, async (_, ctx) => {
        const { client } = await ctx.transaction();
        await ledger.worked(client, ctx);
        if (key === "flaky" && ctx.attempt === 1) throw new Error("after its work, naïvely");
      }, options);
    const outside = (_: unknown, ctx: DeliveryContext) => ledger.workedOutside(ctx);
    this.outbox = buildOutbox({
      storage: ways.storage,
      receivers: [
        sqlIntake(),
        inTransaction("stock"),
        inTransaction("flaky"),
        inTransaction("in-order", { ordered: true }),
        receiver(Happened, "mail", outside),
        // `joining` looks up which events were committed only if such work depends on it.
        receiver(Happened, "on-commit", () => {}, { mode: "on-commit" }),
        receiver(Handed, "by-task", outside, { site: "task" }),
        receiver(Slow, "slow", (_, ctx) => takeTime(LEASE_MS / 2).then(() => outside(_, ctx))),
        // Runs long enough for its completion time to be rewritten.
        receiver(Long, "long", async (_, ctx) => {
          const { client } = await ctx.transaction();
          await takeTime(150);
          await ledger.worked(client, ctx);
        }),
        receiver(Eager, "at-once", outside, { eager: true }),
        receiver(Eager, "at-once-in-order", outside, { eager: true, ordered: true }),
        receiver(Single, "single", outside, { lane: "single" }),
        receiver(Chained, "chained", outside, { ordered: true, lane: "chained" }),
        receiver(Fanned, "fanned", outside, BY_TARGET),
        receiver(Fanned, "fanned-in-order", outside, { ...BY_TARGET, ordered: true }),
        receiver(Later, "later", outside, { due: { milliseconds: 1 } }),
        receiver(Gathered, "in-batch", async (_, ctx) => {
          const { client } = await ctx.transaction();
          for (const [index, { eventId, attempt }] of ctx.deliveries.entries()) {
            // A batch of two has mixed outcomes, which a different statement records.
            if (ctx.deliveries.length === 2 && index === 0 && attempt === 1) ctx.fail(index, new Error("one item"));
            else await ledger.worked(client, this.#running.get(eventId)!);
          }
        }, { batch: { max: 3 } }),
        publish({ name: "nowhere", send: ({ id }) => ledger.workedOutside(this.#running.get(id)!) }, Sent, {
          ordered: false,
        }),
        ...Passing.map((each) =>
          receiver(each, each.name, () => {}, { targets: ({ n }) => Array.from({ length: n }, (_, i) => `${i}`) })
        ),
      ],
      tasks: { enqueue: (message) => Promise.resolve(void this.#tasks.push(message)) },
      settings: {
        lease: { milliseconds: LEASE_MS },
        backoff: { base: { milliseconds: 1 }, cap: { milliseconds: 1 } },
      },
      // Around each attempt, the publisher's included.
      aroundDelivery: async (ctx, next) => {
        if (ctx.receiverKey.startsWith("passing.")) return await next();
        await ledger.began(ctx);
        // The intake's real effect is the event's other deliveries, which the checker expects anyway.
        if (ctx.receiverKey === "owed.fire") await ledger.workedOutside(ctx);
        this.#running.set(ctx.eventId, ctx);
        await next();
      },
    }, ways.clock ?? systemClock);
    this.reading = new Consumers(this.outbox, ledger);
  }

  /** Fires events with their changes, in a transaction of the outbox or in one that it joins. */
  async fire(of: typeof Happened, count: number, joins = false): Promise<string[]> {
    const ids: string[] = [];
    const work = async (tx: Parameters<typeof fire>[0], client: unknown) => {
      const events = Array.from({ length: count }, (_, n) => of({ n }));
      const fired = count === 1 ? [await fire(tx, events[0]!)] : await fireAll(tx, events, { serialize: true });
      ids.push(...fired as string[]);
      for (const id of ids) {
        await this.ledger.changed(client, id, OWED.get(of)!).catch((error) => {
          // On MySQL, the application's own statement fails with the driver's error even if its session is gone.
          throw error?.fatal === true ? new DatabaseUnreachable("write", "the database", error) : error;
        });
      }
    };
    const { outbox } = this;
    const done = joins
      ? outbox.joining((join) => this.#ways.begin((client) => work(join(client), client)))
      : outbox.transaction((tx) => work(tx, tx.client));
    const say = (isThere: boolean) => ids.forEach((id) => this.said.set(id, isThere));
    await done.then(() => say(true), (error) => {
      // A native transaction throws the driver's error, which leaves the commit outcome unknown.
      if (joins && (isConnectionLoss(error) || error?.fatal === true)) {
        throw new DatabaseUnreachable("join", "the database", error);
      }
      if (!(error instanceof OutcomeUnknown)) say(false);
      throw error;
    });
    return ids;
  }

  /** Fires events with their changes from an outbox that lists no receivers. */
  async fireFromPlainProducer(of: typeof Happened, count: number): Promise<void> {
    const { direct, clock = systemClock } = this.#ways;
    const producer = buildOutbox({ storage: direct, receivers: [], events: [of] }, clock);
    await producer.transaction(async (tx) => {
      for (const id of await fireAll(tx, Array.from({ length: count }, (_, n) => of({ n })))) {
        await this.ledger.changed(tx.client, id!, [`owed.route ${of.name}`, ...OWED.get(of)!]);
      }
    });
    await backgroundWork(producer);
  }

  /** Fires an event with its change through the Postgres function. */
  async fireFromSql(): Promise<void> {
    await backendOf(this.#ways.direct).transaction(async ({ client }) => {
      const sql = `select owed.fire('${Single.name}', '{"n":0}', 'one-key') as id from generate_series(1, 2)`;
      for (const { id } of await execute(client, sql)) {
        await this.ledger.changed(client, String(id), ["owed.fire", ...OWED.get(Single)!]);
      }
    });
  }

  /** Runs due deliveries and enqueued tasks. */
  async deliver(): Promise<void> {
    await deliverPending(this.outbox);
    for (const message of this.#tasks.splice(0)) await deliverTask(this.outbox, message);
  }

  /** Drains through an outbox that has only one receiver. */
  async drainSingle(): Promise<void> {
    const single = receiver(Single, "single", async (_, ctx) => {
      await this.ledger.began(ctx);
      await this.ledger.workedOutside(ctx);
    }, { lease: { milliseconds: LEASE_MS } });
    await drainOutbox(buildOutbox({ storage: this.#ways.storage, receivers: [single] }, systemClock));
  }

  /** Runs a relay, which alone hands keys over, until the lane's last event has begun. */
  async relay(lane: string, eventIds: readonly string[]): Promise<void> {
    const stop = new AbortController();
    const running = runRelay(this.outbox, { lane, signal: stop.signal });
    const hasBegun = waitFor(() => this.#running.has(eventIds.at(-1)!), { what: "the last delivery" });
    await Promise.all([running, hasBegun.finally(() => stop.abort())]);
  }

  /** Prunes everything eligible, in batches small enough to split one event's rows. */
  async prune(): Promise<void> {
    const now = new Date(Date.now() + 100 * 86_400_000);
    await pruneEvents(this.outbox, { now, olderThan: { days: 90 }, batchRows: 4 });
  }
}

/** Code paths through the outbox. Each fault is injected into one section. */
export const SECTIONS: Readonly<Record<string, (workload: Workload) => Promise<unknown>>> = {
  async fire(workload) {
    await workload.fire(Happened, 1);
    await workload.fire(Happened, 2);
    await workload.fire(Happened, 1, true);
    await workload.fire(Later, 1);
  },
  async deduplicate({ outbox }) {
    const once = { dedupeKey: ({ payload }: { payload: unknown }) => `${(payload as N).n}` };
    await outbox.transaction(async (tx) => {
      await fireAll(tx, [Passing[2]({ n: 0 })], once);
      await fireAll(tx, [Passing[2]({ n: 0 })], { ...once, onDuplicate: "ignore" });
      await fireAll(tx, [Passing[2]({ n: 0 }), Passing[2]({ n: 1 })], once).catch((error) => {
        if (!(error instanceof DuplicateEvent)) throw error;
      });
    });
  },
  async deliver(workload) {
    await workload.fire(Happened, 1);
    await workload.deliver();
  },
  async drain(workload) {
    await workload.fire(Happened, 1);
    await drainOutbox(workload.outbox);
  },
  async deliverWithin(workload) {
    await workload.fire(Happened, 1);
    await workload.outbox.transaction((tx) => deliverPending(tx));
  },
  async deliverOne(workload) {
    const [eventId] = await workload.fire(Happened, 1);
    for (const { id } of await backendOf(workload.outbox.storage).findDeliveries({ eventId: eventId! })) {
      await deliverOne(workload.outbox, id);
    }
  },
  async batch(workload) {
    await workload.fire(Gathered, 3);
    await workload.deliver();
  },
  async mixedBatch(workload) {
    await workload.fire(Gathered, 2);
    await workload.deliver();
  },
  async batchWithin(workload) {
    await workload.fire(Gathered, 3);
    await workload.outbox.transaction((tx) => deliverPending(tx));
  },
  eager: (workload) => workload.fire(Eager, 1),
  async lane(workload) {
    await workload.fire(Single, 1);
    await deliverPending(workload.outbox, { lane: "single" });
  },
  // SQLite claims for a few receivers with a different statement than for many.
  async drainSingle(workload) {
    await workload.fire(Single, 1);
    await workload.drainSingle();
  },
  async targets(workload) {
    await workload.fire(Fanned, 1);
    await workload.deliver();
    await workload.fire(Fanned, 1);
    await drainOutbox(workload.outbox);
  },
  async handOver(workload) {
    await workload.relay("chained", await workload.fire(Chained, 3));
  },
  async intake(workload) {
    await workload.fireFromSql();
    await workload.deliver();
  },
  async route(workload) {
    await workload.fireFromPlainProducer(Chained, 2);
    await workload.fireFromPlainProducer(Fanned, 1);
    await workload.fireFromPlainProducer(Later, 1);
    await workload.deliver();
  },
  async renew(workload) {
    await workload.fire(Slow, 1);
    await workload.deliver();
  },
  async workLong(workload) {
    await workload.fire(Long, 1);
    await workload.deliver();
  },
  async take(workload) {
    await workload.fire(Handed, 1);
    await workload.deliver();
  },
  async publish(workload) {
    await workload.fire(Sent, 2);
    await workload.deliver();
  },
  async replay(workload) {
    const ids = await workload.fire(Handed, 2);
    await workload.deliver();
    await replayEvents(workload.outbox, ids);
    await workload.deliver();
  },
  async prune(workload) {
    await workload.outbox.transaction((tx) =>
      fireAll(tx, [...Passing.map((of) => of({ n: 1 })), ...Passing.map((of) => of({ n: 5 }))])
    );
    await workload.deliver();
    await workload.prune();
  },
  consume: ({ reading }) => reading.read(),
};
