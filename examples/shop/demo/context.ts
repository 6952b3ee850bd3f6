/** State and query helpers shared by the demo's scenarios. */
import { type ListedEvent, listEvents, type Outbox, showEvent, type ShownDelivery } from "@owed/outbox";
import type { Order } from "../events.ts";
import type { DemoDatabase } from "./database.ts";

export interface DemoContext {
  readonly outbox: Outbox;
  readonly database: DemoDatabase;
}

export function order(orderId: string): Order {
  return { orderId, customer: "ada@example.com", sku: "lamp", quantity: 2, cents: 4900 };
}

/** Returns the events with this name, or all, oldest first. The demo fires fewer than fit on a page. */
export async function events({ outbox }: DemoContext, name?: string): Promise<ListedEvent[]> {
  return (await listEvents(outbox, { ...name && { name }, limit: 1000 })).events.toReversed();
}

/** Returns all deliveries of an event. */
export async function allDeliveries(
  { outbox }: DemoContext,
  eventId: string | null,
): Promise<readonly ShownDelivery[]> {
  return (await showEvent(outbox, String(eventId)))?.deliveries ?? [];
}

/** Returns an event's deliveries by receiver, for receivers without fan-out. */
export async function deliveries(demo: DemoContext, eventId: string | null) {
  const rows = await allDeliveries(demo, eventId);
  const to = (key: string): ShownDelivery | undefined => rows.find(({ receiverKey }) => receiverKey === key);
  return {
    stock: to("stock.reserve"),
    receipt: to("receipts.email"),
    credit: to("orders.credit"),
    offer: to("offers.mail"),
    expiry: to("offers.expire"),
    audit: to("audit.trail"),
  };
}

/** Returns an order's partner deliveries by URL. */
export async function partnerDeliveries(
  demo: DemoContext,
  eventId: string | null,
): Promise<Map<string, ShownDelivery>> {
  const rows = await allDeliveries(demo, eventId);
  return new Map(
    rows.filter(({ receiverKey }) => receiverKey === "partners.notify").map((row) => [row.target, row]),
  );
}

export async function count({ database: { sql } }: DemoContext, table: "orders" | "reservations"): Promise<number> {
  const rows = table === "orders" ? await sql`select 1 from orders` : await sql`select 1 from reservations`;
  return rows.length;
}

export async function lampsLeft({ database: { sql } }: DemoContext): Promise<unknown> {
  const [row] = await sql`select on_hand from stock where sku = 'lamp'`;
  return row?.on_hand;
}

export function equal(some: unknown, others: unknown): boolean {
  return JSON.stringify(some) === JSON.stringify(others);
}

export const SECOND = 1000;
export const MINUTE = 60 * SECOND;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;

/** Adds `ms` to a stored timestamp, for calls that accept a simulated `now`. Rounds microseconds up. */
export function after(time: Date, ms = 0): Date {
  return new Date(time.getTime() + 1 + ms);
}

/** Returns the milliseconds from a date to a stored timestamp. */
export function msBetween(from: Date, to: Date | undefined): number {
  return to!.getTime() - from.getTime();
}

/** Polls a condition. Returns false if it is not met within 30 seconds. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<boolean> {
  const giveUpAt = performance.now() + 30_000;
  while (performance.now() < giveUpAt) {
    if (await condition()) return true;
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  return false;
}
