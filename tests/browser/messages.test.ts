import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { Hono } from "hono";
import type { Browser } from "playwright-core";
import { type Outbox, PermanentFailure } from "../../mod.ts";
import { createDashboard } from "../../src/dashboard/mod.ts";
import { serveApp } from "../../src/http/serve.ts";
import { beginOutside, crmOf, EMAIL, rowOf } from "../suite/dashboard/consumer_fixture.ts";
import { openShop } from "../suite/dashboard/fixture.ts";
import { launchChromium } from "../support/chromium.ts";
import { startRelay } from "../support/relay.ts";
import { HANG_LIMIT_MS, waitFor } from "../support/wait_for.ts";

const DESKTOP = { width: 1280, height: 800 };
const PHONE = { width: 360, height: 740 };
const DOWN = new Error("the CRM is down");

/** Serves an outbox's dashboard, and opens its overview. */
async function openDashboard(browser: Browser, outbox: Outbox, viewport = DESKTOP) {
  const cleanup = new AsyncDisposableStack();
  const dashboard = createDashboard(outbox, { authorize: () => ({ actor: "ops" }) });
  const server = await serveApp(new Hono().all("/", (c) => dashboard(c.req.raw)), "127.0.0.1", 0);
  cleanup.defer(() => server.close());
  const page = cleanup.use(await browser.newPage({ viewport }));
  page.setDefaultTimeout(HANG_LIMIT_MS);
  await page.goto(server.url);
  return {
    page,
    /** Follows a link of the card with this name, or else of the whole page. */
    follow: (name: string, card?: string) =>
      (card ? page.getByRole("region", { name: card }) : page).getByRole("link", { name, exact: true }).click(),
    press: (name: string) => page.getByRole("button", { name, exact: true }).click(),
    see: (text: string | RegExp) => page.getByText(text).filter({ visible: true }).first().waitFor(),
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}

describe("consumers' messages in Chromium", () => {
  let browser: Browser;
  before(async () => void (browser = await launchChromium()));
  after(() => browser?.close());

  it("lead from a blocked key on the overview to a parked message, which is retried now", async () => {
    await using shop = await openShop("postgres", []);
    const { errors, handled, receive } = crmOf(shop.outbox);
    errors.set("a1", DOWN);
    await receive("ann", "a1", "a2");
    await using _relay = await startRelay(shop.outbox);
    await using operator = await openDashboard(browser, shop.outbox);
    const { page, follow, press, see } = operator;

    await see(/crm has 1 blocked key/);
    await follow("ann");
    await see("Error: the CRM is down");
    await see(/Next attempt due in/);
    await see(/"email": "\[private]"/);
    assert.ok(!(await page.content()).includes(EMAIL));
    await follow("1 later message");
    await follow("a2");
    await see("an earlier message of its key is parked");
    await follow("Show it");

    errors.clear();
    await follow("Retry now");
    await press("Retry 1 message");
    await see("Brought forward 1 message.");
    await see("Processed");
    await waitFor(() => handled.length === 2, { what: "the key's messages" });
    assert.deepEqual(handled, ["a1", "a2"]);
  });

  it("are listed from Failures, filtered, and requeued as filtered", async () => {
    await using shop = await openShop("postgres", []);
    const { errors, handled, receive } = crmOf(shop.outbox);
    for (const id of ["a1", "a2", "b1"]) errors.set(id, new PermanentFailure("refused"));
    await receive("ann", "a1", "a2");
    await receive("bob", "b1");
    errors.clear();
    await using _relay = await startRelay(shop.outbox);
    await using operator = await openDashboard(browser, shop.outbox);
    const { page, follow, press, see } = operator;

    await follow("Failures");
    await follow("3 messages");
    await page.getByLabel("Key", { exact: true }).fill(" ann ");
    await page.keyboard.press("Enter");
    await page.waitForURL(/key=/);
    await follow("Requeue all dead");
    await press("Requeue 2 messages");
    await see("Requeued 2 messages.");
    await see("No messages found");
    await waitFor(() => handled.length === 2, { what: "the requeued messages" });
    assert.deepEqual(handled, ["a1", "a2"]);

    await page.getByRole("searchbox").fill("crm");
    await page.keyboard.press("Enter");
    await see("Messages of crm");
    await follow("b1");
    await see("Why it died");
  });

  it("fit a phone, on which a key that waits for a gap is repaired", async () => {
    await using shop = await openShop("postgres", []);
    const { errors, handled, receive } = crmOf(shop.outbox);
    const gapId = crypto.randomUUID();
    await beginOutside(shop.outbox, rowOf(gapId, "gus"), 1);
    await receive("gus", "g2");
    errors.set("a1", new Error(`<b>${"long".repeat(80)}</b>`));
    await receive("ann".repeat(60), "a1");
    await using _relay = await startRelay(shop.outbox);
    await using operator = await openDashboard(browser, shop.outbox, PHONE);
    const { page, follow, press, see } = operator;
    async function assertFits(text: string): Promise<void> {
      await see(text);
      await page.waitForLoadState();
      const overflowing = await page.evaluate(`
        [...document.querySelectorAll("html, .scroll, .card")].filter((one) => one.scrollWidth > one.clientWidth).length
      `);
      assert.equal(overflowing, 0, text);
    }

    await assertFits("1 blocked key");
    await follow("See messages");
    await assertFits("<b>long");
    await follow(gapId, "Blocked keys");
    await assertFits("may or may not have been done");
    await follow("Discard");
    await assertFits("This cannot be undone");
    await press("Discard 1 message");
    await see("Discarded 1 message.");
    await waitFor(() => handled.length === 1, { what: "the waiting message" });
    assert.deepEqual(handled, ["g2"]);
  });
});
