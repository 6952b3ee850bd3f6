import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { Hono } from "hono";
import type { Browser, Page } from "playwright-core";
import {
  attributed,
  causedBy,
  deliverPending,
  fire,
  fireAll,
  type Outbox,
  pause,
  PermanentFailure,
  receiver,
} from "../../mod.ts";
import { createDashboard } from "../../src/dashboard/mod.ts";
import { serveApp } from "../../src/http/serve.ts";
import { startRelay } from "../support/relay.ts";
import { HANG_LIMIT_MS, waitFor } from "../support/wait_for.ts";
import { launchChromium } from "../support/chromium.ts";
import { DISTANT_BACKOFF, openShop, Placed, TOKEN } from "../suite/dashboard/fixture.ts";
import { backendOf } from "../../src/storage/contract/backend.ts";

/** A line of an accessibility tree for a control that has no name. */
const UNNAMED_CONTROL = /^\s*- (button|link|checkbox|textbox|combobox|searchbox)(?! ")/m;

/** Opens a page whose waits end only at the hang limit. */
async function openPage(browser: Browser, options?: Parameters<Browser["newPage"]>[0]): Promise<Page> {
  const page = await browser.newPage(options);
  page.setDefaultTimeout(HANG_LIMIT_MS);
  return page;
}

/** Serves the dashboard behind a proxy that rewrites both host and path. */
async function serveBehindProxy(outbox: Outbox) {
  const dashboard = createDashboard(outbox, { token: TOKEN });
  const proxy = new Hono().all("/ops/outbox", async ({ req }) => {
    const init = { method: req.method, headers: req.header(), body: req.method === "POST" ? await req.text() : null };
    return await dashboard(new Request(`http://localhost/${new URL(req.url).search}`, init));
  });
  const server = await serveApp(proxy, "127.0.0.1", 0);
  return { url: `${server.url}/ops/outbox`, [Symbol.asyncDispose]: () => server.close() };
}

async function signIn(page: Page, url: string): Promise<void> {
  await page.goto(url);
  await page.getByLabel("Name").fill("on call");
  await page.getByLabel("Token").fill(TOKEN);
  await page.keyboard.press("Enter");
  await page.getByRole("navigation").waitFor();
  await page.waitForLoadState();
}

function controlsOf(page: Page) {
  return {
    follow: (name: string) => page.getByRole("link", { name, exact: true }).click(),
    press: (name: string) => page.getByRole("button", { name, exact: true }).click(),
    see: (text: string | RegExp) => page.getByText(text).filter({ visible: true }).first().waitFor(),
    seeStat: (name: string, value: string) =>
      page.getByRole("region", { name, exact: true }).getByText(value, { exact: true }).waitFor(),
  };
}

const PHONE = { width: 360, height: 740 };

describe("the dashboard in Chromium", () => {
  let browser: Browser;
  before(async () => void (browser = await launchChromium()));
  after(() => browser?.close());

  it("takes an operator through an incident", async () => {
    let isDown = true;
    const sent: string[] = [];
    const mail = receiver(Placed, "mail", ({ id }) => {
      if (isDown) throw new TypeError("fetch failed", { cause: new Error("<b>certificate</b> has expired") });
      sent.push(id);
    }, { maxAttempts: 2, backoff: { base: { milliseconds: 1 } } });
    await using shop = await openShop("postgres", [mail]);
    const place = (...ids: string[]) => fireAll(shop.outbox, ids.map((id) => Placed({ id })));
    await using relay = await startRelay(shop.outbox);
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser);
    const { follow, press, see, seeStat } = controlsOf(page);
    await signIn(page, server.url);
    const problems: string[] = [];
    page.on("pageerror", (error) => problems.push(error.message));
    page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
    await see("No receiver needs attention");

    await place("a", "b", "c");
    await seeStat("Dead", "3");
    await follow("Failures");
    await see("TypeError: fetch failed");
    await follow("Inspect");
    await see(/Attempt 2 failed/);
    await see("Caused by: Error: <b>certificate</b> has expired");

    await follow("mail");
    await follow("Pause");
    await page.getByLabel("Reason").fill("renewing the certificate");
    await press("Pause 1 receiver");
    await see(/paused by on call .*renewing the certificate/);
    await place("d", "e");

    isDown = false;
    await follow("Requeue");
    await press("Requeue 3 deliveries");
    await see("Requeued 3 deliveries.");
    await seeStat("Owed", "5");
    await follow("See why");
    await see(/Waiting: receiver "mail" is paused/);
    assert.equal(sent.length, 0);

    await follow("Overview");
    await follow("Resume");
    await press("Resume 1 receiver");
    await seeStat("Owed", "0");
    await see("Healthy");
    assert.deepEqual(sent.sort(), ["a", "b", "c", "d", "e"]);
    assert.deepEqual(problems, []);

    await press("Sign out");
    await page.getByLabel("Token").waitFor();
    await shop.outbox.close();
    assert.equal((await relay.stop()).succeeded, 5);
  });

  it("dismisses a failure group and restores it", async () => {
    const mail = receiver(Placed, "mail", ({ id }) => {
      throw new Error(id === "other" ? "HTTP 500" : "HTTP 410");
    }, { maxAttempts: 1 });
    await using shop = await openShop("postgres", [mail]);
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser);
    const { follow, press, see } = controlsOf(page);
    const statuses = async () => (await backendOf(shop.outbox.storage).findDeliveries({})).map(({ status }) => status);
    const group = page.getByRole("article").filter({ hasText: "HTTP 410" });
    const failAndDismiss = async (ids: string[], count: string) => {
      await fireAll(shop.outbox, ids.map((id) => Placed({ id })));
      await deliverPending(shop.outbox);
      await follow("Failures");
      await group.getByRole("link", { name: "Dismiss" }).click();
      await page.getByLabel("Reason").fill("<b>mailbox</b> closed");
      await press(`Dismiss ${count}`);
      await see(`Dismissed ${count}.`);
      assert.equal(await group.count(), 0);
    };
    await signIn(page, server.url);
    await failAndDismiss(["earlier", "other"], "1 delivery");
    await failAndDismiss(["a", "b"], "2 deliveries");
    assert.deepEqual(await statuses(), ["cancelled", "dead", "cancelled", "cancelled"]);

    await follow("Restore");
    await press("Restore 2 deliveries");
    await see("Restored 2 deliveries.");
    assert.deepEqual(await statuses(), ["cancelled", "dead", "pending", "pending"]);

    await page.goto(`${server.url}?page=deliveries&receiver=mail&status=cancelled`);
    assert.equal(await page.getByRole("link", { name: "Restore all" }).count(), 0, "Only a group can be restored");
    await page.locator("a[href*='page=delivery&']").first().click();
    await see("Dismissed: <b>mailbox</b> closed (on call)");
    await page.getByRole("link", { name: /^[0-9a-f]{8}$/ }).click();
    await follow("Restore all");
    await press("Restore 1 delivery");
    await see("Restored 1 delivery.");
    assert.deepEqual(await statuses(), ["pending", "dead", "pending", "pending"]);
  });

  it("repairs one customer of 500 without touching the others", async () => {
    const customers = Array.from({ length: 500 }, (_, n) => `customer-${n}`);
    const broken = "customer-317";
    let isDown = true;
    const received: string[] = [];
    const hooks = receiver(Placed, "hooks", ({ id }, { target }) => {
      if (target === broken && isDown) throw new Error("HTTP 502");
      if (target === broken) received.push(id);
      // Leaves another customer a retry, which an action on the whole receiver would bring forward.
      if (target === "customer-31" && id === "a") throw new Error("timed out");
    }, { targets: () => customers, backoff: DISTANT_BACKOFF });
    await using shop = await openShop("postgres", [hooks]);
    const rows = () => backendOf(shop.outbox.storage).findDeliveries({});
    const others = async () => (await rows()).filter(({ target }) => target !== broken);
    const attempted = (count: number) =>
      waitFor(async () => (await rows()).filter(({ attempts }) => attempts > 0).length === count, {
        what: `${count} deliveries to be attempted`,
        everyMs: 100,
      });
    await using relay = await startRelay(shop.outbox);
    await fireAll(shop.outbox, [Placed({ id: "a" }), Placed({ id: "b" })]);
    await attempted(1000);
    const beforePause = await others();

    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser);
    const { follow, press, see } = controlsOf(page);
    const customer = page.getByRole("article").first();
    const act = (name: string) => customer.getByRole("link", { name, exact: true }).click();
    await signIn(page, server.url);
    await see("1 receiver needs attention");
    await follow("Targets");
    await see("2 targets, worst first");
    assert.match(await customer.innerText(), /Failing\s+customer-317\s.*2 failed.*HTTP 502/s);

    await act("Pause");
    await page.getByLabel("Reason").fill("their gateway is down");
    await press("Pause 1 target");
    await see(/Paused by on call .*their gateway is down/);
    assert.deepEqual(await others(), beforePause);
    await fire(shop.outbox, Placed({ id: "c" }));
    await attempted(1499);
    const beforeResume = await others();

    isDown = false;
    assert.deepEqual(received, []);
    await act("Resume");
    await press("Resume 1 target");
    await attempted(1500);
    assert.deepEqual(received, ["c"]);
    await act("Retry now");
    await press("Retry 2 deliveries");
    await see("Brought forward 2 deliveries.");
    await waitFor(async () => (await rows()).filter(({ status }) => status === "succeeded").length === 1499, {
      what: "the retries to succeed",
      everyMs: 100,
    });
    assert.deepEqual(received.toSorted(), ["a", "b", "c"]);
    assert.deepEqual(await others(), beforeResume);
    assert.deepEqual(beforeResume.slice(0, 998), beforePause);
    await shop.outbox.close();
    await relay.stop();
  });

  it("keeps a selection and a half-typed filter while live", async () => {
    await using shop = await openShop("libsql", [receiver(Placed, "mail", () => {})]);
    await fireAll(shop.outbox, [Placed({ id: "a" }), Placed({ id: "b" })]);
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser);
    await page.clock.install();
    const { press, see } = controlsOf(page);
    await signIn(page, `${server.url}?page=deliveries&status=pending`);
    const live = page.getByRole("button", { name: "Live" });
    const refreshUntil = (isHeld: boolean) =>
      waitFor(async () => {
        // A refresh that is in flight during a jump seems slow, and delays the next by up to five minutes.
        await page.clock.fastForward(isHeld ? 300_000 : 3000);
        return (await live.getAttribute("title"))!.startsWith("Waiting") === isHeld;
      }, { what: "a refresh" });
    const key = page.getByLabel("Key");
    await key.fill("ord");
    await key.blur();
    await fire(shop.outbox, Placed({ id: "c" }));
    await refreshUntil(true);
    assert.equal(await key.inputValue(), "ord");
    await key.clear();
    await key.blur();
    await refreshUntil(false);
    await see("#3");

    await page.getByLabel("Select all shown").check();
    await page.getByLabel("Select delivery 2").uncheck();
    await refreshUntil(true);
    await press("Cancel");
    await page.getByLabel("Reason").fill("duplicates");
    await press("Cancel 2 deliveries");
    await see("Cancelled 2 deliveries.");
    assert.deepEqual(await page.locator("tbody tr a code").allTextContents(), ["#2"]);
  });

  it("waits ten times as long as a slow refresh took", async () => {
    await using shop = await openShop("libsql", [receiver(Placed, "mail", () => {})]);
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser);
    await page.clock.install({ time: 0 });
    await page.clock.pauseAt(3_600_000);
    await signIn(page, server.url);
    await page.evaluate(`{
      const original = fetch;
      globalThis.held = [];
      globalThis.fetch = (...args) => new Promise((resolve) => held.push(() => resolve(original(...args))));
    }`);
    const requestsAfter = (ms: number) => page.clock.runFor(ms).then(() => page.evaluate("held.length"));
    assert.equal(await requestsAfter(3000), 1);
    await fire(shop.outbox, Placed({ id: "a" }));
    await page.clock.runFor(2000);
    await page.evaluate("held[0]()");
    await controlsOf(page).seeStat("Owed", "1");
    assert.equal(await requestsAfter(19_900), 1);
    assert.equal(await requestsAfter(200), 2);
  });

  it("keeps keyboard focus across a refresh, and warns when refreshing fails", async () => {
    await using shop = await openShop("libsql", [receiver(Placed, "mail", () => {})]);
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser);
    const { see, seeStat } = controlsOf(page);
    await signIn(page, server.url);
    await page.getByRole("link", { name: "mail" }).focus();
    await fire(shop.outbox, Placed({ id: "a" }));
    await seeStat("Owed", "1");
    assert.equal(await page.locator(":focus").textContent(), "mail");
    await page.keyboard.type("/mail\n");
    await see("Next in line");
    await page.context().clearCookies();
    await see("out of date");
  });

  it("leads from a blocked key on the overview to its cause, and unblocks it", async () => {
    const ship = receiver(Placed, "ship", ({ card }) => {
      if (card) throw new PermanentFailure("card declined");
    }, { ordered: true, onDead: "block" });
    await using shop = await openShop("libsql", [ship]);
    await fireAll(shop.outbox, [Placed({ id: "order-7", card: "4111" }), Placed({ id: "order-7" })]);
    await deliverPending(shop.outbox);
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser);
    const { follow, press, see } = controlsOf(page);
    await signIn(page, server.url);
    assert.match(await page.locator("tbody tr").innerText(), /ship\s+Blocked/);
    await follow("dead delivery 1");
    await see("This delivery blocks the key order-7.");
    const payload = await page.getByRole("region", { name: "Payload" }).locator("pre").innerText();
    assert.deepEqual(JSON.parse(payload), { id: "order-7", card: "[private]" });
    await follow("See the key's owed deliveries");
    await follow("#2");
    await follow("Dead delivery 1");
    await follow("Unblock");
    await press("Unblock and skip 1 dead delivery");
    await see("Skipped 1 dead delivery.");
    assert.equal(await page.getByRole("heading", { level: 1 }).innerText(), "Delivery 1");
    assert.equal(await page.getByText("blocks the key").count(), 0);
    assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 1 });
  });

  it("collapses the filters on a phone, and opens them by keyboard without JavaScript", async () => {
    await using shop = await openShop("libsql", [receiver(Placed, "mail", () => {}, { targets: () => ["acme"] })]);
    await fireAll(shop.outbox, [Placed({ id: "a" }), Placed({ id: "b" })]);
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser, { viewport: PHONE, javaScriptEnabled: false });
    await signIn(page, server.url);
    const summary = page.locator("#filters summary");
    const lists = [["deliveries", "Key", "a"], ["events", "Key", "a"], ["targets", "Target", "acme"]] as const;
    for (const [list, label, value] of lists) {
      await page.setViewportSize(PHONE);
      await page.goto(`${server.url}?page=${list}`);
      const field = page.getByRole("form", { name: "Filters" }).getByRole("textbox", { name: label });
      const results = page.locator("tbody tr, article");
      assert.equal(await field.isVisible(), false, list);
      const { y } = (await results.first().boundingBox())!;
      assert.ok(y < PHONE.height - 100, `The first of the ${list} is ${y} pixels down`);

      await summary.press("Enter");
      await field.fill(value);
      await field.press("Enter");
      await summary.getByText(`${label}: ${value}`).waitFor();
      await page.waitForLoadState();
      assert.equal(await results.count(), 1, list);
      assert.equal(await field.isVisible(), false, list);

      await page.setViewportSize({ width: 1280, height: 740 });
      assert.deepEqual([await field.isVisible(), await summary.isVisible()], [true, false], list);
      await field.press("Shift+Tab");
      assert.equal(await page.locator(".filters :focus").count(), 1, list);
    }
    await page.setViewportSize(PHONE);
    await page.goto(`${server.url}?page=deliveries&since=soon`);
    assert.match(await page.getByRole("alert").innerText(), /"soon" is not a time/);
  });

  it("offers only the actions that apply to the selection, without JavaScript", async () => {
    const mail = receiver(Placed, "mail", ({ id }) => {
      if (id !== "sent") throw id === "dead" ? new PermanentFailure("HTTP 410") : new Error("HTTP 502");
    }, { backoff: DISTANT_BACKOFF });
    await using shop = await openShop("libsql", [mail]);
    await fireAll(shop.outbox, ["sent", "dead", "failed"].map((id) => Placed({ id })));
    await deliverPending(shop.outbox);
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser, { javaScriptEnabled: false });
    await signIn(page, `${server.url}?page=deliveries`);
    const buttons = page.getByRole("form", { name: "Selection" }).getByRole("button");
    const selections: [ids: number[], actions: string[]][] = [
      [[], []],
      [[1], ["Replay"]],
      [[2], ["Requeue", "Dismiss"]],
      [[3], ["Retry now", "Cancel"]],
      [[1, 2], ["Requeue", "Replay", "Dismiss"]],
    ];
    for (const viewport of [{ width: 1280, height: 740 }, PHONE]) {
      await page.setViewportSize(viewport);
      for (const [ids, actions] of selections) {
        for (const id of [1, 2, 3]) await page.getByLabel(`Select delivery ${id}`).setChecked(ids.includes(id));
        assert.deepEqual(await buttons.allInnerTexts(), actions, `${ids} at ${viewport.width} pixels`);
      }
    }
  });

  it("leads from a search to an erasure, says what remains, and erases that too", async () => {
    await using shop = await openShop("postgres", [receiver(Placed, "hooks", () => {}, { targets: ({ id }) => [id] })]);
    const place = (id: string) => fire(shop.outbox, Placed({ id }));
    await place("user-42");
    await attributed({ correlationId: "user-42" }, () => place("order-7"));
    await pause(shop.outbox, { receiver: "hooks", target: "user-42" });
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser);
    const { follow, press, see } = controlsOf(page);
    await signIn(page, server.url);
    await page.keyboard.type("/user-42\n");
    const set = (name: string) => page.getByRole("region", { name: `Events with this ${name}` });
    await set("key").getByText("user-42").waitFor();
    await set("correlation id").getByText("order-7").waitFor();

    await follow("Erase");
    await see("Would still be stored");
    await place("user-42");
    await press("Erase 2 records");
    await see("The erasure is incomplete");
    const remainders = () => page.getByRole("article").locator("p").allInnerTexts();
    assert.match(
      String(await remainders()),
      /^1 matching event .*,1 other event whose correlation id .*,1 paused target/,
    );
    for (const offer of ["Erase again", "Erase these"]) {
      await follow(offer);
      await press("Erase 2 records");
      await see("The erasure is incomplete");
    }
    assert.match(String(await remainders()), /^1 paused target/);
    assert.deepEqual((await backendOf(shop.outbox.storage).findEvents({})).map(({ key }) => key), [null, null, null]);
    await follow("Resume in hooks");
    await press("Resume 1 target");
    await see("Resumed 1 target.");
  });

  it("reloads an erasure's result without submitting it, and keeps the key out of every URL", async () => {
    await using shop = await openShop("libsql", [receiver(Placed, "mail", () => {})]);
    const cause = await fire(shop.outbox, Placed({ id: "user-42" }));
    await causedBy(cause!, () => fire(shop.outbox, Placed({ id: "order-7" })));
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser, { viewport: PHONE, javaScriptEnabled: false });
    const { follow, press, see } = controlsOf(page);
    await signIn(page, `${server.url}?page=events`);
    const requests: string[] = [];
    page.on("request", (request) => requests.push(`${request.method()} ${request.url()}`));
    await follow("Erase personal data");
    await page.getByLabel("Event key").fill(" user-42 ");
    await page.keyboard.press("Enter");
    await press("Erase 2 records");
    await see("1 caused event not erased");

    const beforeReload = requests.length;
    await page.reload();
    await see("Erased 2 records.");
    assert.deepEqual(requests.slice(beforeReload).filter((request) => request.startsWith("POST")), []);
    await follow("Erase these");
    await press("Erase 2 records");
    await see("found no other row");
    assert.equal(await page.getByText("caused event").count(), 0);
    assert.deepEqual(requests.filter((request) => request.includes("user-42")), []);
  });

  it("ignores Enter in a checkbox, and explains a blank reason and a mistyped id", async () => {
    await using shop = await openShop("libsql", [
      receiver(Placed, "mail", () => Promise.reject(new PermanentFailure("HTTP 410"))),
    ]);
    const id = await fire(shop.outbox, Placed({ id: "a" }));
    await deliverPending(shop.outbox);
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser);
    const { press, see } = controlsOf(page);
    await signIn(page, `${server.url}?page=deliveries`);
    const opened: unknown[] = [];
    page.on("request", (request) => {
      if (request.isNavigationRequest()) opened.push(new URL(request.url()).searchParams.get("page"));
    });
    await page.getByLabel("Select all shown").press("Enter");
    for (const key of ["Enter", "Space", "Enter"]) await page.getByLabel("Select delivery 1").press(key);
    await press("Dismiss");
    await page.getByLabel("Reason").fill("   ");
    assert.deepEqual(opened, ["dismiss"]);
    await page.keyboard.press("Enter");
    await see("Enter a reason.");
    await page.getByLabel("Reason").fill("gone");
    await page.keyboard.press("Enter");
    await see("Dismissed 1 delivery.");

    await page.getByLabel("Event id").fill(id!.slice(0, -1));
    await page.keyboard.press("Enter");
    await see("That is not an event id.");
  });

  it("shows the receivers on a phone's first screen, and counts what a resume starts", async () => {
    await using shop = await openShop("libsql", ["mail", "crm", "index"].map((key) => receiver(Placed, key, () => {})));
    await fire(shop.outbox, Placed({ id: "a" }));
    await pause(shop.outbox, { lane: "default" });
    await pause(shop.outbox, { receiver: "crm" });
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser, { viewport: PHONE });
    const { press, see } = controlsOf(page);
    await signIn(page, server.url);
    const bottom = await page.evaluate<number>(
      "document.querySelector('[aria-label=Receivers]').getBoundingClientRect().bottom",
    );
    assert.ok(bottom < PHONE.height, `The receivers end ${bottom} pixels down`);
    await page.locator(".banner", { hasText: "Lane default" }).getByRole("link", { name: "Resume" }).click();
    await press("Resume 2 receivers");
    await see("Resumed 2 receivers. Another pause still holds 1 receiver.");
    assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 2 });
  });

  it("fits a phone and works without JavaScript", async () => {
    const long = "x".repeat(200);
    await using shop = await openShop("libsql", [
      receiver(Placed, long, () => Promise.reject(new Error(long)), { maxAttempts: 1, targets: () => [long] }),
    ]);
    const id = await fire(shop.outbox, Placed({ id: long }));
    await deliverPending(shop.outbox);
    await using server = await serveBehindProxy(shop.outbox);
    await using page = await openPage(browser, { viewport: PHONE, javaScriptEnabled: false });
    await signIn(page, server.url);
    const queries = [
      ...["overview", "failures", "events", "deliveries", "deliveries&since=soon", "targets", "workers", "erase"],
      ...[`erase&key=${long}`, `retry&receiver=${long}`, `receiver&key=${long}`, "delivery&id=1"],
      `deliveries&key=${long}`,
      `search&q=${long}`,
      `erased&count=1&key=${long}`,
      ...[`flow&id=${id}`, `event&id=${id}`],
    ];
    for (const query of queries) {
      await page.goto(`${server.url}?page=${query}`);
      assert.equal(await page.evaluate("document.documentElement.scrollWidth"), 360, query);
      assert.doesNotMatch(await page.locator("body").ariaSnapshot(), UNNAMED_CONTROL, query);
    }
    const { follow, press, see } = controlsOf(page);
    await follow("Requeue");
    await press("Requeue 1 delivery");
    await see("Requeued 1 delivery.");
    await follow("Deliveries");
    await page.getByLabel("Select delivery 1").check();
    await press("Cancel");
    await page.getByLabel("Reason").fill("obsolete");
    await press("Cancel 1 delivery");
    await see("Cancelled 1 delivery.");
  });
});
