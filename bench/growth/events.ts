/** Firing, routing, delivering in a script, and cancelling. */
import { DatabaseSync } from "node:sqlite";
import { fileURLToPath } from "node:url";
import {
  cancelDeliveries,
  createOutbox,
  deliverOne,
  deliverPending,
  event,
  fire,
  fireAll,
  listDeliveries,
  type Outbox,
  receiver,
} from "../../mod.ts";
import { fireSync, sqliteStorage } from "../../src/sqlite.ts";
import { assertFired } from "../../src/testing/mod.ts";
import { temporaryFile } from "../../tests/support/databases.ts";
import { type Job, jobOf } from "../harness/job.ts";
import { countInTurn, listOf, type Workload } from "./workload.ts";

const Fired = event<Job>("bench.fired", { key: ({ id }) => `key-${id}` });
const idle = receiver(Fired, "idle", () => {});

async function fireJobs(outbox: Outbox, size: number): Promise<number> {
  return (await outbox.transaction((tx) => fireAll(tx, listOf(size, (n) => Fired(jobOf(n)))))).length;
}

export const EVENT_WORKLOADS: Workload[] = [
  {
    name: "fireAll",
    unit: "events",
    sizes: [500, 10_000],
    prepare: (size, { outboxOf }) => () => fireJobs(outboxOf([idle]), size),
  },
  {
    name: "fire, in one transaction with dedupe keys",
    unit: "events",
    sizes: [100, 2_000],
    prepare: (size, { outboxOf }) => () =>
      outboxOf([idle]).transaction((tx) => countInTurn(size, (n) => fire(tx, Fired(jobOf(n)), { dedupeKey: `${n}` }))),
  },
  {
    name: "fireSync",
    unit: "events",
    sizes: [500, 10_000],
    isSqliteOnly: true,
    async prepare(size, { cleanup }) {
      // A file of its own, because two copies of SQLite in one process release each other's locks.
      const { url } = cleanup.use(temporaryFile());
      const open = (): DatabaseSync => new DatabaseSync(fileURLToPath(url), { timeout: 5000 });
      const outbox = cleanup.use(createOutbox({ storage: sqliteStorage(open), receivers: [idle] }));
      await outbox.storage.migrate();
      const own = cleanup.adopt(open(), (own) => own.close());
      return () => {
        own.exec("begin immediate");
        const ids = listOf(size, (n) => fireSync(outbox, own, Fired(jobOf(n))));
        own.exec("commit");
        return new Set(ids).size;
      };
    },
  },
  {
    name: "plain producer, fire",
    unit: "transactions",
    sizes: [100, 1_000],
    prepare(size, { outboxOf }) {
      const producer = outboxOf([], [Fired]);
      return () => countInTurn(size, (n) => producer.transaction((tx) => fire(tx, Fired(jobOf(n)))));
    },
  },
  {
    name: "plain producer, route and deliver",
    unit: "events",
    sizes: [100, 2_000],
    async prepare(size, { outboxOf }) {
      await fireJobs(outboxOf([], [Fired]), size);
      // The routing of an event counts as a success too.
      return async () => (await deliverPending(outboxOf([idle]))).succeeded! / 2;
    },
  },
  {
    name: "deliverPending",
    unit: "deliveries",
    sizes: [200, 5_000],
    async prepare(size, { outboxOf }) {
      const outbox = outboxOf([idle]);
      await fireJobs(outbox, size);
      return async () => (await deliverPending(outbox)).succeeded!;
    },
  },
  {
    name: "deliverOne",
    unit: "deliveries",
    sizes: [50, 500],
    async prepare(size, { outboxOf }) {
      const outbox = outboxOf([idle]);
      await fireJobs(outbox, size);
      const { deliveries } = await listDeliveries(outbox, { limit: size });
      return () => countInTurn(size, async (n) => await deliverOne(outbox, deliveries[n]!.id) === "succeeded");
    },
  },
  {
    name: "assertFired",
    unit: "events",
    sizes: [500, 10_000],
    isSqliteOnly: true,
    async prepare(size, { outboxOf }) {
      const outbox = outboxOf([idle]);
      await fireJobs(outbox, size);
      return async () => (await assertFired(outbox, Fired)).length;
    },
  },
  {
    name: "cancelDeliveries, by event id in a transaction",
    unit: "calls",
    sizes: [50, 500],
    async prepare(size, { outboxOf }) {
      const outbox = outboxOf([idle]);
      const ids = await outbox.transaction((tx) => fireAll(tx, listOf(size, (n) => Fired(jobOf(n)))));
      const cancel = (n: number) =>
        outbox.transaction((tx) => cancelDeliveries(tx, { eventIds: [ids[n]!], reason: "-" }));
      return () => countInTurn(size, async (n) => (await cancel(n)).cancelled === 1);
    },
  },
  {
    name: "cancelDeliveries, before routing",
    unit: "events",
    sizes: [100, 2_000],
    async prepare(size, { outboxOf }) {
      const producer = outboxOf([], [Fired]);
      await fireJobs(producer, size);
      return async () =>
        (await cancelDeliveries(producer, { event: Fired, receivers: ["idle"], reason: "-" })).cancelled;
    },
  },
];
