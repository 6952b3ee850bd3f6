/** The application that wrote the released databases, and that the tests run on them. */
import {
  type Consumer,
  consumer,
  type ConsumerContext,
  createOutbox,
  type DeliveryContext,
  event,
  handle,
  type IncomingMessage,
  NoLongerNeeded,
  type Outbox,
  publish,
  receiver,
  type Storage,
} from "@owed/outbox";
import { sqlIntake } from "@owed/outbox/sql-intake";
import { z } from "zod";

const schema = z.object({ id: z.number(), note: z.string() });
export type Order = z.infer<typeof schema>;
export const OrderPlaced = event("order.placed", { schema, key: () => "customer-7" });
const OrderShipped = event("order.shipped", { schema });

export const NOTE = `Zoë's "gift" \\ 東京 🎁\nsecond line`;
export const PAUSED_TARGET = `Zoë's "東京"`;
export const SCHEDULED_FOR = new Date("2100-01-01T00:00:00Z");
export const OCCURRED_AT = new Date("2020-02-03T04:05:06.789Z");
const backoff = { base: { milliseconds: 1 }, cap: { milliseconds: 1 } };

/** Receivers are named after the state of their deliveries in the released databases. */
export function outbox(storage: Storage, work: (order: Order, ctx: DeliveryContext) => void = () => {}): Outbox {
  const receivers = [
    ...["pending", "claimed", "failed", "succeeded", "dead", "orphaned", "cancelled"].map((key) =>
      receiver(OrderPlaced, key, work, { backoff })
    ),
    receiver(OrderPlaced, "blocked", work, { ordered: true, onDead: "block" }),
    receiver(OrderPlaced, "scheduled", work, { due: () => SCHEDULED_FOR, targets: () => ["eu"] }),
    publish({ name: "unused", send: () => Promise.resolve() }, OrderShipped),
  ];
  // Without pruning, results do not depend on how old the databases are.
  return createOutbox({ storage, receivers, settings: { prune: false } });
}

export const OrderRefunded = event("order.refunded", { schema });

/** A second application in the same database, with the pauses and limits of 0.2.0. */
export function controlled(storage: Storage): Outbox {
  const receivers = [
    receiver(OrderRefunded, "controlled.paused", () => {}),
    receiver(OrderRefunded, "controlled.in-paused-lane", () => {}, { lane: "bulk" }),
    receiver(OrderRefunded, "controlled.limited", () => {}, {
      globalConcurrency: 1,
      rateLimit: { max: 1, per: { hours: 1 } },
    }),
  ];
  return createOutbox({ storage, receivers, app: "refunds", settings: { prune: false } });
}

export const InvoiceSent = event("invoice.sent", { schema });
export const UserRegistered = event("user.registered", { schema, key: ({ id }) => `user-${id}` });

/** A third application, with the target limits and erased events of 0.3.0. */
export function tenants(storage: Storage, welcome: () => void = () => {}): Outbox {
  const receivers = [
    receiver(InvoiceSent, "controlled.hooks", () => {}, {
      targets: () => ["acme", "globex", PAUSED_TARGET],
      perTarget: { globalConcurrency: 1, rateLimit: { max: 1, per: { hours: 1 } } },
    }),
    receiver(UserRegistered, "controlled.welcome", welcome),
  ];
  return createOutbox({ storage, receivers, app: "tenants", settings: { prune: false } });
}

export const OfferMade = event("offer.made", { schema, key: ({ id }) => `offer-${id}` });
export const ReminderSent = event("reminder.sent", { schema });

function withdraw(): never {
  throw new NoLongerNeeded(NOTE);
}

/** A fourth application, with the self-cancelled deliveries and caused events of 0.4.0. */
export function offers(storage: Storage, remind: () => unknown = withdraw): Outbox {
  const receivers = [
    receiver(OfferMade, "controlled.remind", async () => void await remind()),
    receiver(ReminderSent, "controlled.audit", () => {}),
  ];
  return createOutbox({ storage, receivers, app: "offers", settings: { prune: false } });
}

/** A fifth application, which receives the events that 0.4.0 lets SQL fire on Postgres. */
export function warehouse(
  storage: Storage,
  work: (order: Order, ctx: DeliveryContext) => void = () => {},
  eventName = "stock.changed",
): Outbox {
  const receivers = [sqlIntake(), receiver(event(eventName, { schema }), "controlled.stock", work, { ordered: true })];
  return createOutbox({ storage, receivers, app: "warehouse", settings: { prune: false } });
}

export const LARGE_ID = "1234567890123456789";
export const AccountOpened = event<{ id: number | string }>("account.opened", { key: ({ id }) => `account-${id}` });

/** A sixth application, which gets the large integers that 0.5.0 keeps in events from SQL. */
export function accounts(storage: Storage, work: (id: unknown, ctx: DeliveryContext) => void = () => {}): Outbox {
  const receivers = [sqlIntake(), receiver(AccountOpened, "controlled.account", ({ id }, ctx) => work(id, ctx))];
  return createOutbox({ storage, receivers, app: "accounts", settings: { prune: false } });
}

export const EntryPosted = event("entry.posted", { schema, key: ({ id }) => `entry-${id}` });

/** A seventh application, with the dismissed deliveries and declarations of 0.6.0. It keeps events for 55 years. */
export function ledger(storage: Storage, work: (entry: Order) => void = () => {}): Outbox {
  const receivers = [receiver(EntryPosted, "controlled.book", work, { ordered: true, onDead: "continue" })];
  return createOutbox({ storage, receivers, app: "ledger", settings: { prune: false, retention: { days: 20_000 } } });
}

export const ParcelSent = event("parcel.sent", { schema });
export const ParcelLost = event("parcel.lost", { schema });
export const ParcelReturned = event("parcel.returned", { schema });

const depotReceivers = {
  label: receiver(ParcelSent, "controlled.label", () => {}),
  track: receiver(ParcelSent, "controlled.track", () => {}),
  archive: receiver(ParcelSent, "controlled.archive", () => {}),
  notify: receiver(ParcelSent, "controlled.notify", () => {}, { targets: () => ["eu"] }),
  customs: receiver(ParcelSent, "controlled.customs", () => {}, { targets: () => [] }),
  search: receiver(ParcelLost, "controlled.search", () => {}),
  restock: receiver(ParcelReturned, "controlled.restock", () => {}),
};

/**
 * One process of an eighth application, with the missed events and differing workers of 0.7.0. It keeps events for 55
 * years, and by default lists every receiver of `ParcelSent`.
 */
export function depot(
  storage: Storage,
  names: readonly (keyof typeof depotReceivers)[] = ["label", "track", "archive", "notify", "customs"],
  { keepSettled = true }: { keepSettled?: boolean } = {},
): Outbox {
  const receivers = names.map((name) => depotReceivers[name]);
  const settings = { prune: false, retention: { days: 20_000 }, keepSettled };
  return createOutbox({ storage, receivers, app: "depot", settings });
}

/** A ninth application, which shares two events with the eighth and keeps them for a day. */
export function insurer(storage: Storage): Outbox {
  const receivers = [receiver([ParcelLost, ParcelReturned], "controlled.insure", () => {})];
  return createOutbox({ storage, receivers, app: "insurer", settings: { prune: false, retention: { days: 1 } } });
}

export const TicketOpened = event("ticket.opened", { schema });

/** A tenth application, whose routes record a receiver's mode since 0.8.0. It keeps events for 55 years. */
export function helpdesk(storage: Storage, mode: "on-commit" | "durable"): Outbox {
  const receivers = [
    receiver(TicketOpened, "controlled.assign", () => {}),
    receiver(TicketOpened, "controlled.acknowledge", () => {}, { mode }),
  ];
  return createOutbox({ storage, receivers, app: "helpdesk", settings: { prune: false, retention: { days: 20_000 } } });
}

export const SaleMade = event("sale.made", { schema, key: () => "till-1" });

/** An eleventh application, which fires with the `fireSync` of 0.8.0 on SQLite. */
export function till(storage: Storage, work: (sale: Order, ctx: DeliveryContext) => void = () => {}): Outbox {
  const receivers = [receiver(SaleMade, "controlled.receipt", work, { ordered: true })];
  return createOutbox({ storage, receivers, app: "till", settings: { prune: false } });
}

export const ContactChanged = event("contact.changed", { schema });

/** A twelfth application, with a deferred delivery, which `check` reports since 0.9.0. */
export function crm(storage: Storage, work: (contact: Order, ctx: DeliveryContext) => void = () => {}): Outbox {
  const receivers = [receiver(ContactChanged, "controlled.sync", work, { giveUpAfter: { days: 1 } })];
  return createOutbox({ storage, receivers, app: "crm", settings: { prune: false } });
}

/** A consumer that ranks messages by order id. */
export function billing(outbox: Outbox, work: (order: Order, ctx: ConsumerContext) => void = () => {}): Consumer {
  return consumer("billing", {
    outbox,
    handlers: { "order.placed": handle(OrderPlaced, work) },
    rank: ({ payload }) => payload.id,
    retry: { backoff },
  });
}

export function message(id: string, rank = 5): IncomingMessage & { id: string } {
  const [topic, key] = ["order.placed", "customer-7"];
  const envelope = { event_id: id, topic, version: 1, aggregate_id: key, payload: { id: rank, note: NOTE } };
  return { id, topic, key, headers: { tenant: "acme" }, body: new TextEncoder().encode(JSON.stringify(envelope)) };
}
