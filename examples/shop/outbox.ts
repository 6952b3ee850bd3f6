import { createOutbox, type Outbox, type Receiver, type Settings, type Storage } from "@owed/outbox";
import { auditTrail } from "./audit.ts";
import { StockArrived, StockReserved } from "./events.ts";
import type { Mailer } from "./mailer.ts";
import { expireOffer, mailOffer } from "./offers.ts";
import { checkLimit } from "./orders.ts";
import { type Http, notifyPartners } from "./partners.ts";
import { creditOrder } from "./payments.ts";
import { emailReceipt } from "./receipts.ts";
import { reserveStock } from "./stock.ts";

// With this export, the `owed` command refuses a database that holds anything but the shop's data. Delete it in a copy.
export * as exampleShopGuard from "./guard.ts";

export interface ShopOptions {
  /** Sends the mail. Default: prints it. */
  mailer?: Mailer;
  /** Calls the partners. Default: `fetch`. */
  http?: Http;
  settings?: Settings;
  /** Additional receivers. */
  extraReceivers?: Receiver[];
}

/** Registers all receivers. The application and the relay share this function. */
export function outbox(storage: Storage, options: ShopOptions = {}): Outbox {
  const { mailer = printer, http = fetch, settings = {}, extraReceivers = [] } = options;
  return createOutbox({
    app: "shop",
    storage,
    settings,
    receivers: [
      checkLimit,
      reserveStock,
      emailReceipt(mailer),
      notifyPartners(http),
      creditOrder,
      mailOffer(mailer),
      expireOffer,
      auditTrail,
      ...extraReceivers,
    ],
    // Events that only the audit trail's `anyEvent` receiver handles.
    events: [StockReserved, StockArrived],
  });
}

const printer: Mailer = {
  send: ({ to, text }) => Promise.resolve(console.log(`mail to ${to}: ${text}`)),
};
