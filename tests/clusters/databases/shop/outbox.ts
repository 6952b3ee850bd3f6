/** The application's module, for the `owed` command and `web.ts`. */
import { existsSync } from "node:fs";
import process from "node:process";
import {
  createOutbox,
  type DeliveryContext,
  event,
  fire,
  type Outbox,
  receiver,
  type Storage,
} from "../../../../mod.ts";
import { mysqlStorage } from "../../../../src/storage/mysql/mod.ts";
import { postgresStorage } from "../../../../src/storage/postgres/mod.ts";
import { takeTime } from "../../../support/wait_for.ts";
import type { Route } from "../cluster.ts";
import { append, type Effect, type Entry } from "./journal.ts";

/** Passed as JSON in `SHOP_SETTINGS`. */
export interface ShopSettings {
  readonly route: Route;
  /** Precedes the name of each of the application's tables. */
  readonly tablePrefix: string;
  readonly journalPath: string;
  /** While this file exists, the receiver "ledger" keeps its transactions open. */
  readonly holdPath: string;
}

interface Order {
  readonly id: number;
  readonly customer: string;
}

const { route, tablePrefix, journalPath, holdPath }: ShopSettings = JSON.parse(process.env.SHOP_SETTINGS!);

export const OrderPlaced = event<Order>("order.placed", { key: ({ customer }) => customer });
const OrderBooked = event<Order>("order.booked");

export function note(entry: Entry): void {
  append(journalPath, entry);
}

/** Writes a row with a transaction's client. */
export async function insert(client: unknown, table: "orders" | "ledger" | "payments", id: number): Promise<void> {
  const method = route.driver === "mysql2" ? "query" : "unsafe";
  const runner = client as Record<typeof method, (text: string) => Promise<unknown>>;
  await runner[method](`insert into ${tablePrefix}${table} (id) values (${id})`);
}

async function openStorage(): Promise<Storage> {
  if (route.driver === "mysql2") {
    const { createPool } = await import("mysql2/promise");
    return mysqlStorage((options) => createPool({ uri: route.url, ...options }), { prefix: tablePrefix });
  }
  const { default: driver } = route.driver === "postgres3" ? await import("postgres3") : await import("postgres");
  return postgresStorage(route.url, { driver: driver as never, schema: route.name });
}

async function book(order: Order, ctx: DeliveryContext): Promise<void> {
  await insert((await ctx.transaction()).client, "ledger", order.id);
  await fire(ctx, OrderBooked(order));
  if (existsSync(holdPath)) note({ kind: "held", id: order.id });
  do await takeTime(100); while (existsSync(holdPath));
}

function effect(kind: Effect): (order: Order, ctx: DeliveryContext) => void {
  return ({ id }, { eventId, key }) => note({ kind, id, eventId, key });
}

export const outbox: Outbox = createOutbox({
  storage: await openStorage(),
  receivers: [
    receiver(OrderPlaced, "ledger", book),
    receiver(OrderPlaced, "mail", effect("mail")),
    receiver(OrderPlaced, "shipping", effect("shipping"), { ordered: true }),
    receiver(OrderBooked, "receipt", effect("receipt")),
    // Only the relay that starts during the fault serves this lane, so its progress is that relay's own.
    receiver(OrderPlaced, "audit", effect("audit"), { lane: "late" }),
  ],
  // A claim whose answer was lost waits for its lease.
  settings: { lease: { seconds: 20 } },
});
