import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { reset } from "@logtape/logtape";
import { event } from "../../../mod.ts";
import { readsAsCommand } from "../../../src/declaration/imperative.ts";
import { buildRegistry } from "../../../src/declaration/registry.ts";
import { type Logs, recordLogs } from "../../suite/outbox/logs.ts";

/** Real event names from shops, payment providers, code hosts, mailers and analytics. */
const FACTS = [
  ...["order.placed", "orders.placed", "order.shipped", "order_line.added", "OrderPlaced", "Order Completed"],
  ...["order/cancelled", "order.placed.v2", "com.shop.order.placed.v1", "shop:order-placed", "orderPlaced"],
  ...["payment.charge_failed", "payment_intent.succeeded", "payment_intent.requires_action", "payment.due"],
  ...["charge.succeeded", "charge.failed", "charge.pending", "charge.refunded", "charge.dispute.created"],
  ...["charge.dispute.funds_withdrawn", "refund.created", "refund.failed", "transfer.reversed", "payout.paid"],
  ...["invoice.paid", "invoice.upcoming", "invoice.payment_failed", "invoice.marked_uncollectible", "bill.overdue"],
  ...["checkout.session.completed", "customer.subscription.trial_will_end", "customer.subscription.deleted"],
  ...["send.completed", "email.sent", "email.bounced", "email_opened", "mail.sent", "call.ended", "report.ready"],
  ...["user.created", "user.signed_up", "UserSignedUp", "users.joined", "password.reset", "account.closed"],
  ...["pull_request.opened", "release.published", "release_notes.published", "check_run.completed", "build.broken"],
  ...["test.failed", "deploy.begun", "push", "update.available", "stock.low", "stock.reserved", "prices.set"],
  ...["export.finished", "export_failed", "import.started", "file.uploaded", "schedule.changed", "capture.pending"],
  ...["offers.made", "subscription.will_renew", "test.happened", "order", "orders", "processed_orders.counted"],
  ...["Product List Viewed", "feed.updated", "feed_read", "archive.restored", "ticket.merged", "shipment.in_transit"],
];

const COMMANDS = [
  ...["send_order_confirmation", "send.email", "SendEmail", "sendEmail", "email.send", "charge_customer"],
  ...["ChargeCustomer", "reindex_order", "orders.create", "orders/create", "order.cancel", "user.notify"],
  ...["notify_user", "billing.charge_customer", "delete_expired_sessions", "process_payment", "set_price"],
  ...["place_order", "search.update_feed", "generate-invoice", "com.shop.create-order.v1", "publish article"],
];

describe("imperative name detection", () => {
  it("accepts real-world event names", () => {
    assert.ok(FACTS.length > 60);
    assert.deepEqual(FACTS.filter(readsAsCommand), []);
  });

  it("flags command-like names", () => {
    assert.deepEqual(COMMANDS.filter((name) => !readsAsCommand(name)), []);
  });
});

describe("an event with an imperative name", () => {
  let logs: Logs;
  beforeEach(async () => {
    logs = await recordLogs();
  });
  const warnings = () => logs.lines("warning", "declaration");

  it("logs one warning per name, with advice", () => {
    event("send_receipt");
    event("send_receipt", { version: 2 });
    event("receipt.requested");
    assert.equal(warnings().length, 1);
    assert.match(
      warnings()[0]!,
      /"send_receipt" reads as a command\. Name the fact, in the past tense \("order\.placed"/,
    );
    assert.match(warnings()[0]!, /"imperative: true" to silence this warning/);
  });

  it("also warns for an imperative topic", () => {
    event("customers.charged", { topic: "charge_customers" });
    assert.match(warnings().join("\n"), /^event "?customers\.charged"?: "charge_customers" reads as a command/);
  });

  it("does not warn if marked as intentional", () => {
    const meant = event("send_meant", { imperative: true });
    buildRegistry([], [meant]);
    assert.deepEqual(warnings(), []);
    assert.throws(() => event("send_meant", { imperative: 1 as never }), /imperative must be true or false, got/);
  });

  it("warns from the outbox if declared before logging was configured", async () => {
    await reset();
    const early = event("send_early");
    logs = await recordLogs();
    assert.deepEqual(warnings(), []);
    buildRegistry([], [early]);
    buildRegistry([], [early]);
    assert.equal(warnings().length, 1);
  });
});
