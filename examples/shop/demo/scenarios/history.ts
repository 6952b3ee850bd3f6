import { deliverPending, fire } from "@owed/outbox";
import { importOrders } from "../../orders.ts";
import { check, step } from "../../../checks.ts";
import { OrderPlaced as OrderPlacedV1, previousOutbox } from "../previous_release.ts";
import { mail } from "../shop.ts";
import { allDeliveries, deliveries, type DemoContext, equal, events, order } from "../context.ts";

/** Shows payload upgrades and suppressed imports. Returns the number of suppressed events. */
export async function history(demo: DemoContext): Promise<number> {
  const { outbox, database } = demo;

  step("The current release delivers an event from the previous release", "events.ts");
  {
    const { cents: _, ...sold } = order("order-0");
    const old = previousOutbox(outbox.storage);
    const id = String(await old.transaction((tx) => fire(tx, OrderPlacedV1({ ...sold, total: "12.50" }))));
    const stored = async () => (await database.storedEvents()).find((row) => row.id === id);
    const written = await stored();
    const isOld = written?.version === 1 && JSON.parse(String(written.payload)).total === "12.50";
    check("order 0 is stored as version 1, with its price as text", isOld, written);
    mail.sent.length = 0;
    await deliverPending(outbox);
    const delivered = Object.values(await deliveries(demo, id)).filter((delivery) => delivery?.status === "succeeded");
    check("all 3 of its deliveries succeed", delivered.length === 3, delivered);
    const { text } = mail.sent[0] ?? {};
    check("the receipt shows the price from the upgraded payload", text === "Thank you for order order-0: 12.50", text);
    const now = await stored();
    check("the stored payload is unchanged", now?.payload === written?.payload, now?.payload);
  }

  step("Importing old orders sends no receipts", "orders.ts");
  const imported = ["order-a", "order-b", "order-c"];
  {
    mail.sent.length = 0;
    await importOrders(outbox, imported.map(order), "import from the old shop");
    const fired = (await events(demo, "orders.placed")).filter(({ key }) => imported.includes(String(key)));
    check("3 orders are imported and their events are stored", fired.length === 3, fired);
    const reasons = (await database.storedEvents()).flatMap((row) => row.suppressed_reason ?? []);
    check(
      "each event records why it was suppressed",
      equal(reasons, imported.map(() => "import from the old shop")),
      reasons,
    );
    const owed = (await Promise.all(fired.map(({ id }) => allDeliveries(demo, id)))).flat();
    check("no deliveries are created, even for partners or the audit trail", owed.length === 0, owed);
    const delivered = await deliverPending(outbox);
    check("nothing is sent", mail.sent.length === 0 && equal(delivered, {}), [mail.sent, delivered]);
  }
  return imported.length;
}
