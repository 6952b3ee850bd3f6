/** What an operator does, on tables in which every delivery has one status. */
import * as owed from "../../mod.ts";
import { createHealthApp } from "../../src/http/mod.ts";
import { DELIVERIES_PER_EVENT, Placed, RECEIVERS, storeDeadMessages, storeRows } from "../harness/stored_rows.ts";
import { countInTurn, listOf, type Workload } from "./workload.ts";

const reason = "benchmark";

/** `call` also gets the ids of all events, which share the key `everyone`. It returns how many deliveries it covered. */
function on(status: string, name: string, call: (outbox: owed.Outbox, ids: string[]) => Promise<number>): Workload {
  return {
    name,
    unit: `${status} deliveries`,
    sizes: [2_000, 40_000],
    async prepare(size, { db, outboxOf }) {
      const events = size / DELIVERIES_PER_EVENT;
      const idOf = await storeRows(db, { events, status: `'${status}'`, key: "'everyone'" });
      const outbox = outboxOf([...RECEIVERS, owed.receiver(Placed, "new", () => {})]);
      const ids = listOf(events, (n) => idOf(n + 1));
      return () => call(outbox, ids);
    },
  };
}

function sumOf(groups: readonly { readonly count: number }[]): number {
  return groups.reduce((sum, { count }) => sum + count, 0);
}

/** Follows the cursor to the last page, and counts the rows. */
async function countPages(
  read: (cursor: { after?: string }) => Promise<[rows: readonly unknown[], next: string | null]>,
): Promise<number> {
  let count = 0;
  for (let cursor = {};;) {
    const [rows, next] = await read(cursor);
    count += rows.length;
    if (next === null) return count;
    cursor = { after: next };
  }
}

function listAll(outbox: owed.Outbox, filters: owed.ListDeliveriesOptions): Promise<number> {
  return countPages(async (cursor) => {
    const { deliveries, next } = await owed.listDeliveries(outbox, { ...filters, ...cursor, limit: 500 });
    return [deliveries, next];
  });
}

/** A workload on the dead messages of one consumer. */
function onMessages(name: string, call: (outbox: owed.Outbox) => Promise<number>): Workload {
  return {
    name,
    unit: "dead messages",
    sizes: [1_000, 20_000],
    async prepare(size, { db, outboxOf }) {
      await storeDeadMessages(db, size);
      return () => call(outboxOf([]));
    },
  };
}

export const OPERATION_WORKLOADS: Workload[] = [
  on("succeeded", "listDeliveries, every page", (outbox) => listAll(outbox, {})),
  on("dead", "listDeliveries, every page of the dead", (outbox) => listAll(outbox, { statuses: ["dead"] })),
  on("failed", "listDeliveries, every page of the failed", (outbox) => listAll(outbox, { statuses: ["failed"] })),
  on(
    "succeeded",
    "listEvents, every page",
    async (outbox) =>
      DELIVERIES_PER_EVENT * await countPages(async (cursor) => {
        const { events, next } = await owed.listEvents(outbox, { ...cursor, limit: 500 });
        return [events, next];
      }),
  ),
  on("failed", "listTargets", async (outbox) => {
    const { targets } = await owed.listTargets(outbox, { limit: 500 });
    return DELIVERIES_PER_EVENT * sumOf(targets.map(({ failing }) => ({ count: failing })));
  }),
  on(
    "failed",
    "showEvent, one in a hundred",
    async (outbox, ids) =>
      100 * DELIVERIES_PER_EVENT * await countInTurn(ids.length / 100, async (n) => {
        const shown = await owed.showEvent(outbox, ids[n * 100]!);
        return shown?.deliveries.length === DELIVERIES_PER_EVENT;
      }),
  ),
  on("dead", "deadDeliveries", async (outbox) => sumOf(await owed.deadDeliveries(outbox))),
  on("failed", "failedDeliveries", async (outbox) => sumOf(await owed.failedDeliveries(outbox))),
  on("pending", "outboxHealth", async (outbox) => (await owed.outboxHealth(outbox)).owed),
  on("pending", "metrics", async (outbox) => {
    const text = await (await createHealthApp(outbox).request("/metrics")).text();
    return sumOf([...text.matchAll(/^owed_deliveries_owed\{.*\} (\d+)$/gm)].map(([, count]) => ({ count: +count! })));
  }),
  on("dead", "checkOutbox", async (outbox) => {
    const dead = (await owed.checkOutbox(outbox)).find(({ what }) => what.includes("deliveries are dead"));
    return parseInt(dead!.what.replaceAll(",", ""));
  }),
  on("pending", "pause and resume", async (outbox) => {
    const paused = await owed.pause(outbox, { lane: "default" });
    await owed.resume(outbox, { lane: "default" });
    return paused.owed;
  }),
  on("failed", "retryNow", async (outbox) => (await owed.retryNow(outbox)).retried),
  on("dead", "requeueDead", async (outbox) => (await owed.requeueDead(outbox)).requeued),
  on(
    "dead",
    "dismissDeliveries",
    async (outbox) => (await owed.dismissDeliveries(outbox, { status: "dead", reason })).dismissed,
  ),
  on(
    "pending",
    "cancelDeliveries, by event name",
    async (outbox) => (await owed.cancelDeliveries(outbox, { event: Placed, reason })).cancelled,
  ),
  on(
    "pending",
    "cancelDeliveries, by key",
    async (outbox) => (await owed.cancelDeliveries(outbox, { key: "everyone", reason })).cancelled,
  ),
  on(
    "succeeded",
    "replayEvents, to one receiver",
    async (outbox, ids) => DELIVERIES_PER_EVENT * (await owed.replayEvents(outbox, ids, { receivers: ["new"] })).added,
  ),
  on("dead", "replayDeliveries", async (outbox) => (await owed.replayDeliveries(outbox, { status: "dead" })).reopened),
  on(
    "succeeded",
    "backfill",
    async (outbox, ids) =>
      DELIVERIES_PER_EVENT * (await owed.backfill(outbox, "new", { maxBacklog: ids.length })).added,
  ),
  on("succeeded", "erase", async (outbox) => (await owed.erase(outbox, { key: "everyone" })).deliveries),
  on(
    "succeeded",
    "pruneEvents",
    async (outbox) => (await owed.pruneEvents(outbox, { olderThan: { milliseconds: 1 } })).deliveries,
  ),
  onMessages("deadMessages", async (outbox) => sumOf(await owed.deadMessages(outbox))),
  onMessages("replayMessages", (outbox) => owed.replayMessages(outbox)),
  onMessages("discardMessages", (outbox) => owed.discardMessages(outbox)),
];
