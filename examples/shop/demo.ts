/**
 * Runs the example shop end to end: first with relays in separate processes, then with a simulated clock. Verifies
 * every statement it prints and exits with 1 if a check fails.
 *
 * ```sh
 * deno task demo
 * deno task demo --all
 * bun examples/shop/demo.ts
 * DATABASE_URL=postgres://... deno task demo
 * ```
 *
 * @module
 */
import process from "node:process";
import { outboxHealth } from "@owed/outbox";
import { mails } from "./demo/scenarios/mail.ts";
import { offers } from "./demo/scenarios/offers.ts";
import { orders } from "./demo/scenarios/orders.ts";
import { partners } from "./demo/scenarios/partners.ts";
import { history } from "./demo/scenarios/history.ts";
import { relays } from "./demo/scenarios/relays.ts";
import { check, highlight, showHighlightsOnly, step, summarize, title } from "../checks.ts";
import { makeDatabase, openStorage } from "./demo/database.ts";
import { captureWarnings } from "./demo/logs.ts";
import { relayOutput } from "./demo/relay_process.ts";
import { demoShop } from "./demo/shop.ts";
import { type DemoContext, equal, events } from "./demo/context.ts";
import { createTables } from "./schema.ts";
import { receiveGoods } from "./stock.ts";

const USAGE = `Usage: deno task demo [--all]
   or: bun examples/shop/demo.ts [--all]

  --all  list every check instead of the highlights

Uses a temporary libSQL file, or a temporary schema if DATABASE_URL is postgres://...`;

const args = process.argv.slice(2).filter((arg) => arg !== "--");
if (args.includes("--help") || args.includes("-h")) {
  console.log(USAGE);
  process.exit(0);
}
const unknown = args.find((arg) => arg !== "--all");
if (unknown !== undefined) {
  console.error(`Unknown argument "${unknown}"\n${USAGE}`);
  process.exit(2);
}
const showAll = args.includes("--all");
if (!showAll) showHighlightsOnly();

await using database = await makeDatabase(process.env.DATABASE_URL).catch((error) => {
  console.error(`Cannot run the demo: ${error.message || error.code}`);
  process.exit(1);
});
await using outbox = demoShop(await openStorage(database.env));
const demo: DemoContext = { outbox, database };

title(
  "owed: a shop that survives rollbacks, crashes and outages (examples/shop)",
  `on ${database.title}, with relays in separate processes`,
);
await captureWarnings();
await outbox.storage.migrate();
await createTables(outbox);
await outbox.transaction((tx) => receiveGoods(tx, [{ sku: "lamp", quantity: 10 }]));

const placed = await orders(demo);
await relays(demo, placed);
await partners(demo);
const offerEventIds = await mails(demo);
await offers(demo, offerEventIds);
const suppressedCount = await history(demo);

step("Every event is accounted for", "audit.ts");
{
  const { owed, scheduled, dead, orphaned, receivers } = await outboxHealth(outbox);
  highlight("no delivery is left pending or scheduled", owed + scheduled + orphaned === 0, receivers);
  const names = receivers.map(({ receiverKey, dead }) => `${receiverKey} ${dead}`).sort();
  const isKnown = equal(names, ["partners.notify 2", "receipts.email 1"]);
  check("the only dead deliveries are the 3 that the demo made fail", dead === 3 && isKnown, names);
  const fired = (await events(demo)).map(({ id }) => id);
  const audited = (await database.sql`select event_id from audit_trail order by event_id`).map((row) => row.event_id);
  const isAudited = audited.length === fired.length - suppressedCount && new Set(audited).size === audited.length &&
    audited.every((id) => fired.includes(String(id)));
  highlight(`the audit trail has each event exactly once, except ${suppressedCount} suppressed imports`, isAudited);
}

if (!summarize()) console.log(`Relay output:\n${relayOutput()}`);
else if (!showAll) console.log("Pass --all to list them: fan-out, replay, rate limits, scheduling and more.");
