/** Compares what the application was told and has done with what the cluster holds. */
import assert from "node:assert/strict";
import type { Database, Row } from "./cluster.ts";
import type { Shop } from "./shop.ts";
import { type Entry, idsOf } from "./shop/journal.ts";

/** The orders and payments that the cluster itself has discarded, with all that followed from them. */
export interface Discarded {
  readonly orders: readonly number[];
  readonly payments: readonly number[];
}

type EffectEntry = Extract<Entry, { eventId: string }>;

const RECEIVER_COUNT = 5;

const ascending = (ids: Iterable<number>): number[] => [...ids].sort((a, b) => a - b);

/** Drains the shop, reads the primary back, and asserts every guarantee. */
export async function assertGuarantees(
  cluster: Database,
  shop: Shop,
  discarded: Discarded = { orders: [], payments: [] },
): Promise<void> {
  await shop.drain(discarded.payments);
  const { journal } = shop;
  const same = (actual: unknown, expected: unknown, rule: string): void =>
    assert.deepEqual({ [rule]: actual }, { [rule]: expected });
  const read = (columns: string, table: string): Promise<Row[]> =>
    cluster.query(`select ${columns} from ${shop.table(table)}`);
  const idsIn = async (table: string): Promise<number[]> =>
    ascending((await read("id", table)).map(({ id }) => Number(id)));

  const orders = await idsIn("orders");
  same(idsOf(journal, "confirmed").filter((id) => !orders.includes(id)), discarded.orders, "lost confirmed orders");
  same(orders, ascending(new Set(orders)), "each order is written once");
  same(await idsIn("ledger"), orders, "each receiver's transaction commits once");
  // The broker may repeat a discarded message whose answer it missed.
  const payments = await idsIn("payments");
  const kept = idsOf(journal, "sent").filter((id) => payments.includes(id) || !discarded.payments.includes(id));
  same(payments, kept, "each message's write commits once");

  const events = (await read("id, name, payload", "events")).map(({ id, name, payload }) => ({
    id,
    name,
    orderId: Number((typeof payload === "string" ? JSON.parse(payload) : payload).id),
  }));
  for (const name of ["order.placed", "order.booked"]) {
    const fired = events.filter((event) => event.name === name).map(({ orderId }) => orderId);
    same(ascending(fired), orders, `each order has one ${name}`);
  }

  const effects = journal.filter((entry): entry is EffectEntry => "eventId" in entry)
    .filter(({ id }) => !discarded.orders.includes(id));
  const eventIds = new Set(events.map(({ id }) => id));
  same(effects.filter(({ eventId }) => !eventIds.has(eventId)), [], "effects of events that vanished");
  for (const kind of ["mail", "shipping", "receipt", "audit"] as const) {
    same(ascending(new Set(idsOf(effects, kind))), orders, `each order has its ${kind}`);
  }
  // An effect may be repeated, so the order is that of the first runs.
  for (const [key, shipped] of Map.groupBy(effects.filter(({ kind }) => kind === "shipping"), ({ key }) => key)) {
    const firstRuns = [...new Set(shipped.map(({ id }) => id))];
    same(firstRuns, ascending(firstRuns), `${key} is shipped in order`);
  }

  const columns = "id, status, attempts, last_error";
  const deliveries = await read(columns, cluster.allDeliveries);
  same(deliveries.length, orders.length * RECEIVER_COUNT, "each receiver has one delivery for each order");
  same(deliveries.filter(({ status, attempts }) => status !== "succeeded" || attempts !== 1), [], "failed deliveries");
  const messages = await read(columns, "inbox");
  same(messages.filter(({ status, attempts }) => status !== "processed" || attempts !== 1), [], "failed messages");
}
