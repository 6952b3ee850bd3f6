import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  attributed,
  cancelDeliveries,
  deliverPending,
  erase,
  fire,
  fireAll,
  type Outbox,
  type OutgoingMessage,
  PermanentFailure,
  publish,
  receiver,
  RetryAfter,
  runRelay,
} from "../../../mod.ts";
import { ManualClock } from "../../../src/testing/mod.ts";
import { findWebhook } from "../../../src/operations/inspect/find_webhook.ts";
import { countDeliveries } from "../../../src/operations/inspect/list_deliveries.ts";
import { waitFor } from "../../support/wait_for.ts";
import { assertEscaped, ERROR, NAME, TEXT } from "../../support/control_characters.ts";
import type { Backend } from "./backends.ts";
import { DISTANT_BACKOFF, openForm, openShop, Placed } from "./fixture.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const orders = (...ids: string[]) => ids.map((id) => Placed({ id }));
const idsIn = (text: string) => Array.from(text.matchAll(/ #(\d+) /g), ([, id]) => Number(id));

/** Fails for targets named "down…", and gives up for "gone…". */
function hooks(...targets: string[]) {
  return receiver(Placed, "hooks", (_order, { target }) => {
    if (target.startsWith("down")) throw new Error("HTTP 502");
    if (target.startsWith("gone")) throw new PermanentFailure("HTTP 410");
  }, { targets: () => targets, backoff: DISTANT_BACKOFF });
}

async function statuses({ storage }: Outbox): Promise<Record<string, string>> {
  const rows = Map.groupBy(await backendOf(storage).findDeliveries({}), ({ target }) => target);
  return Object.fromEntries([...rows].map(([target, own]) => [target, own.map(({ status }) => status).join(" ")]));
}

export function deliveryPageTests(backend: Backend): void {
  describe(`the dashboard's deliveries and targets on ${backend}`, () => {
    it("filters deliveries, trimming what is typed", async () => {
      const clock = new ManualClock();
      await using shop = await openShop(backend, [hooks("up", "down", "gone")], clock);
      const [first] = await fireAll(shop.outbox, orders("a"));
      await deliverPending(shop.outbox);
      clock.advance({ hours: 3 });
      await fireAll(shop.outbox, orders("b"));
      const cases = {
        "": [6, 5, 4, 3, 2, 1],
        "status=Dead": [3],
        "status=owed": [6, 5, 4, 2],
        "receiver=+hooks&target=down%09": [5, 2],
        "receiver=mail": [],
        "key=+b+&target=+": [6, 5, 4],
        "error=http+5": [2],
        "since=2h": [6, 5, 4],
        "until=2+hours+ago": [3, 2, 1],
        [`event=${first!.toUpperCase()}`]: [3, 2, 1],
      };
      for (const [query, ids] of Object.entries(cases)) {
        assert.deepEqual(idsIn(await shop.read(`deliveries&${query}`)), ids, query);
      }
    });

    it("counts each status under the other filters, and marks a partial count", async () => {
      const remind = receiver(Placed, "remind", () => {}, { due: { days: 1 } });
      await using shop = await openShop(backend, [hooks("up", "down", "gone"), remind]);
      const [first] = await fireAll(shop.outbox, orders("a", "b"));
      await deliverPending(shop.outbox);
      await fireAll(shop.outbox, orders("c"));
      const counts = async (query: string) =>
        / All (Scheduled .* Cancelled \S+)/.exec(await shop.read(`deliveries&${query}`))?.[1];
      const all = "Scheduled 3 Pending 3 Claimed 0 Failed 2 Succeeded 2 Dead 2 Orphaned 0 Cancelled 0";
      assert.equal(await counts(""), all);
      assert.equal(await counts("status=dead&after=4"), all);
      const cases = {
        "receiver=remind": "3 0 0 0 0 0 0 0",
        "target=down": "0 1 0 2 0 0 0 0",
        [`event=${first}`]: "1 0 0 1 1 1 0 0",
        "error=http+4": undefined,
      };
      for (const [query, expected] of Object.entries(cases)) {
        assert.equal((await counts(query))?.match(/\d+/g)?.join(" "), expected, query);
      }
      const { succeeded, dead } = (await countDeliveries(shop.outbox, {}, 4))!;
      assert.deepEqual([succeeded, dead], [{ count: 0, isPartial: true }, { count: 2, isPartial: false }]);
    });

    it("finds a delivery by the webhook-id that a customer quotes", async () => {
      const sent: OutgoingMessage[] = [];
      const broker = { name: "hooks", send: (message: OutgoingMessage) => Promise.resolve(void sent.push(message)) };
      await using shop = await openShop(backend, [
        publish({ ...broker, sendsToTargets: true }, Placed, {
          receiverKey: "customers",
          targets: () => ["acme", "globex"],
        }),
        publish(broker, Placed, { receiverKey: "partner" }),
      ]);
      const [event] = await fireAll(shop.outbox, orders("a", "b", "c"));
      await deliverPending(shop.outbox);
      const { id } = sent.find(({ target, key }) => target === "globex" && key === "a")!;
      const search = async (text: string) => {
        const response = await shop.get(`search&q=${encodeURIComponent(text)}`);
        return idsIn(await shop.read(response.headers.get("location")!.replace("?page=", "")));
      };
      const pasted = [
        ` ${id.toUpperCase()}.`,
        `Webhook-Id: ${id}`,
        `${id} is the webhook id`,
        `{"x-request-id": "${event}", "webhook-id": "${id}"}`,
        `HTTP_WEBHOOK_ID=${id.replaceAll("-", "")}`,
      ];
      for (const text of pasted) assert.deepEqual(await search(text), [2], text);
      assert.deepEqual(await search(`webhook-id: ${event}`), [3, 2, 1]);
      assert.match(await shop.read(`deliveries&webhook=${id}&target=acme`), /No deliveries found/);
      assert.match(await shop.read("deliveries&webhook=msg_1", 400), /not a webhook id/);
      assert.deepEqual(await findWebhook(shop.outbox, id, {}, 5), { deliveries: [], next: "5" });
      assert.equal((await findWebhook(shop.outbox, id, { after: "5" }, 5)).deliveries[0]!.id, "2");
    });

    it("says until when a relay suspends a target", async () => {
      const throttled = receiver(Placed, "hooks", () => {
        throw new RetryAfter({ hours: 2 }, { counts: false, pauses: "target" });
      }, { targets: () => ["acme"], giveUpAfter: { days: 1 } });
      const clock = new ManualClock();
      await using shop = await openShop(backend, [throttled], clock);
      await fireAll(shop.outbox, orders("a"));
      const stop = new AbortController();
      const relay = runRelay(shop.outbox, { signal: stop.signal });
      try {
        await waitFor(async () => {
          clock.advance({ seconds: 1 });
          return /Suspended until \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC \( in [12]h/.test(await shop.read("targets"));
        }, { what: "the relay's heartbeat" });
      } finally {
        stop.abort();
        await relay;
      }
    });

    it("pages through a large fan-out, and reaches each delivery's attempts", async () => {
      const targets = Array.from({ length: 110 }, (_, n) => `gone-${n}`);
      await using shop = await openShop(backend, [hooks(...targets)]);
      const event = await fire(shop.outbox, Placed({ id: "a" }));
      await deliverPending(shop.outbox);
      assert.match(await shop.read(`event&id=${event}`), /10 more deliveries not shown\. List all 110 deliveries/);
      const seen: number[] = [];
      for (let query: string | undefined = `deliveries&event=${event}`; query;) {
        seen.push(...idsIn(await shop.read(query)));
        query = /page=([^"]*)">Older/.exec(await (await shop.get(query)).text())?.[1]?.replaceAll("&amp;", "&");
      }
      assert.deepEqual(seen, targets.map((_, n) => 110 - n));
      assert.match(await shop.read("delivery&id=110"), /Delivery 110 · gone-109 .* Attempt 1 failed .* HTTP 410/);
      for (const id of ["111", "x", "9".repeat(30)]) await shop.read(`delivery&id=${id}`, 404);
    });

    it("acts on the selected rows alone, and returns to the list", async () => {
      await using shop = await openShop(backend, [hooks("up", "down", "gone")]);
      await fireAll(shop.outbox, orders("a", "b"));
      await deliverPending(shop.outbox);
      const selection = `delivery=1&delivery=2&delivery=3&back=${encodeURIComponent("?page=deliveries&key=a")}`;
      assert.match(await shop.read(`requeue&${selection}`), /Requeue 1 delivery\? .* does not apply to 2 of those/);
      const steps = [
        ["retry", /Brought forward 1 delivery/, "succeeded", "failed", "dead"],
        ["requeue", /Requeued 1 delivery/, "succeeded", "failed", "pending"],
        ["cancel", /Cancelled 2 deliveries/, "succeeded", "cancelled", "cancelled"],
        ["replayDeliveries", /Replayed 3 deliveries/, "pending", "pending", "pending"],
      ] as const;
      for (const [action, notice, up, down, gone] of steps) {
        const result = await (await openForm(shop.outbox, `${action}&${selection}`))();
        assert.match(result, notice);
        assert.deepEqual(idsIn(result), [3, 2, 1]);
        const expected = { up: `${up} succeeded`, down: `${down} failed`, gone: `${gone} dead` };
        assert.deepEqual(await statuses(shop.outbox), expected, action);
        assert.match(await shop.read(`${action}&back=x`, 400), /Select at least one delivery/);
      }
    });

    it("offers each listed delivery the actions that apply to it", async () => {
      const remind = receiver(Placed, "remind", () => {}, { due: { days: 1 } });
      await using shop = await openShop(backend, [hooks("up", "down", "gone"), remind]);
      const [, erased] = await fireAll(shop.outbox, orders("a", "b"));
      await deliverPending(shop.outbox);
      await erase(shop.outbox, { eventIds: [erased!] });
      await fireAll(shop.outbox, orders("c"));
      const [pending, cancelled] = (await backendOf(shop.outbox.storage).findDeliveries({})).slice(8).map(({ id }) =>
        id
      );
      await cancelDeliveries(shop.outbox, { deliveryIds: [cancelled!], reason: "obsolete" });
      const markup = await (await shop.get("deliveries")).text();
      assert.deepEqual(Array.from(markup.matchAll(/data-actions="([^"]*)"/g), ([, actions]) => actions).reverse(), [
        ...["replayDeliveries", "retry cancel", "requeue dismiss", "retry cancel"],
        ...["", "", "", ""],
        ...["cancel", "restore", "cancel", "retry cancel"],
      ]);
      assert.match(await shop.read("deliveries&status=dead"), / Results Requeue Dismiss Select deliveries/);
      assert.match(await shop.read(`deliveries&event=${erased}`), / Results Select all shown/);
      const restore = await openForm(shop.outbox, `restore&delivery=${pending}&delivery=${cancelled}`);
      assert.match(await restore(), /Restored 1 delivery/);
    });

    it("lists targets worst first, and cancels, restores and requeues one of them", async () => {
      await using shop = await openShop(backend, [hooks("up", "gone-1", "gone-2", "down-1", "down-2")]);
      await fireAll(shop.outbox, orders("a"));
      await deliverPending(shop.outbox);
      assert.match(await shop.read("targets"), /4 targets, worst first Failing down-1 .* 502 .* Undelivered gone-2/);
      assert.match(await shop.read("targets&condition=failing"), /2 targets/);
      assert.match(await shop.read("targets&receiver=hooks&target=up"), /Pause No targets found/);
      const run = async (query: string) => await (await openForm(shop.outbox, `${query}&receiver=hooks`))();
      for (const target of ["down-1", "down-2", "gone-2"]) await run(`cancel&target=${target}`);
      await run("restore&target=down-2");
      await run("requeue&target=gone-1");
      assert.deepEqual(await statuses(shop.outbox), {
        up: "succeeded",
        "gone-1": "pending",
        "gone-2": "cancelled",
        "down-1": "cancelled",
        "down-2": "pending",
      });
      await run("pauseTarget&target=gone-1");
      assert.match(await shop.read("targets"), /worst first Paused gone-1 .* Resume Cancel Paused by ops .*: a test/);
      assert.deepEqual(await deliverPending(shop.outbox), { failed: 1 });
    });

    it("retries scheduled deliveries only when they are included", async () => {
      await using shop = await openShop(backend, [receiver(Placed, "remind", () => {}, { due: { days: 1 } })]);
      await fire(shop.outbox, Placed({ id: "a" }));
      assert.match(await shop.read("retry&receiver=remind"), /Nothing to change .* left out\. Include them/);
      await (await openForm(shop.outbox, "retry&receiver=remind&scheduled=1"))();
      assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 1 });
    });

    it("calls a postponed delivery waiting, on its own page as in the list", async () => {
      await using shop = await openShop(backend, [
        receiver(Placed, "remind", () => {}, { due: { days: 1 } }),
        receiver(Placed, "mail", () => {}),
      ]);
      await fire(shop.outbox, Placed({ id: "a" }));
      const { storage } = shop.outbox;
      const [claimed] = await backendOf(storage).claim({
        worker: "w",
        receivers: [{ key: "mail", leaseMs: 60_000 }],
        limit: 1,
      });
      await backendOf(storage).settle([{
        fence: claimed!.fence,
        settlement: { kind: "postponed", delayMs: 3_600_000 },
      }]);
      for (const [status, shown] of [["pending", "mail Pending"], ["scheduled", "remind Scheduled"]] as const) {
        const [id] = idsIn(await shop.read(`deliveries&status=${status}`));
        assert.match(await shop.read(`delivery&id=${id}`), new RegExp(`Attempts ${shown} `));
      }
    });

    it("previews an erasure, and marks the erased event", async () => {
      await using shop = await openShop(backend, [hooks("up", "down")]);
      const [id, kept] = await fireAll(shop.outbox, orders("a", "b"));
      await attributed({ actor: "user:7" }, () => fireAll(shop.outbox, orders("c", "d")));
      await deliverPending(shop.outbox);
      assert.match(await shop.read("erase"), /Fill in one field/);
      assert.match(await shop.read("erase&key=a&actor=user:7", 400), /Fill in exactly one field/);
      assert.match(
        await shop.read("erase&actor=+user:7"),
        /Events 2 .* to be cancelled 2 .* Copies may remain .*backups/,
      );
      assert.equal((await shop.post("erase&actor=user:7", "count=1")).status, 400);
      assert.match(
        await (await openForm(shop.outbox, `erase&event=${id}`))(),
        /Erased 3 records\. Nothing of the event/,
      );
      const result = await shop.read(`event&id=${id}`);
      assert.match(result, /This event was erased.* Withheld/);
      assert.doesNotMatch(result, /HTTP 502|Restore|Replay/);
      assert.match(await shop.read(`event&id=${kept}`), /HTTP 502/);
      assert.deepEqual(await statuses(shop.outbox), {
        "[erased]": "succeeded cancelled",
        up: "succeeded succeeded succeeded",
        down: "failed failed failed",
      });
    });
  });

  describe("the dashboard's forms", () => {
    it("keep their input after an error", async () => {
      await using shop = await openShop("libsql", [hooks("down")]);
      await fireAll(shop.outbox, Array.from({ length: 21 }, () => Placed({ id: "a" })));
      await deliverPending(shop.outbox);
      const cases: [Response, RegExp][] = [
        [await shop.get("deliveries&key=a&since=soon"), /value="a".*value="soon"[^>]*aria-invalid.*is not a time/s],
        [await shop.get("deliveries&since=1h&until=2h"), /value="1h".*value="2h".*Swap them/s],
        [await shop.get("deliveries&status=dead&event=x"), /"dead" selected.*value="x".*role="alert">That is not/s],
        [await shop.get("events&key=a&until=soon"), /value="a".*value="soon".*is not a time/s],
        [await shop.get("targets&target=a&condition=sad"), /value="a".*is not a condition/s],
        [await shop.post("pause&receiver=hooks", "count=1&reason=why&minutes=x"), /value="why".*role="alert">Cannot/s],
        [await shop.post("cancel&receiver=hooks", "count=21"), /Cancel 21 deliveries.*Enter a reason/s],
        [await shop.post("retry&receiver=hooks", "count=21&rate=fast"), /value="fast".*is not a rate/s],
        [
          await shop.post("retry&receiver=hooks", "count=21&rate=1"),
          /value="1".*at least 2, or run .*owed retry \S+ --receiver hooks --rate 1/s,
        ],
      ];
      for (const [response, expected] of cases) {
        assert.equal(response.status, 400);
        assert.match(await response.text(), expected);
      }
      assert.deepEqual(await deliverPending(shop.outbox), {});
      await shop.post("retry&receiver=hooks", "count=21&rate=+1,000/s");
      assert.deepEqual(await deliverPending(shop.outbox), { failed: 21 });
    });

    it("link to targets that have outer spaces or quotes", async () => {
      const targets = ["gone", "gone ", '"gone "', '"gone"'];
      await using shop = await openShop("libsql", [hooks(...targets)]);
      await fire(shop.outbox, Placed({ id: "a" }));
      const markup = await (await shop.get("targets")).text();
      const found = [];
      for (const [, query] of markup.matchAll(/page=([^"]*)">All deliveries/g)) {
        found.push(idsIn(await shop.read(query!.replaceAll("&amp;", "&"))));
      }
      assert.deepEqual(found.sort(), [[1], [2], [3], [4]]);
      assert.match(await (await shop.get("deliveries&target=%22gone+%22")).text(), /value="&quot;gone &quot;"/);
    });

    it("show no filter in a preview that the action does not apply", async () => {
      await using shop = await openShop("libsql", [hooks("down")]);
      await fireAll(shop.outbox, orders("order-a", "order-b"));
      const preview = await shop.read("cancel&receiver=hooks&key=order-a&lane=slow");
      assert.match(preview, /Cancel 2 deliveries\? .* receiver hooks Reason/);
      assert.doesNotMatch(preview, /order-a|slow/);
    });

    it("return only to the dashboard", async () => {
      await using shop = await openShop("libsql", [hooks("up")]);
      const response = await shop.post("pause&receiver=hooks&back=//other.test", "count=1");
      assert.match(response.headers.get("location")!, /^\?/);
    });
  });

  it("the dashboard and the metrics escape control characters, and forms submit them unchanged", async () => {
    await using shop = await openShop("libsql", [
      receiver(Placed, NAME, () => Promise.reject(new PermanentFailure(ERROR)), { targets: () => [TEXT] }),
    ]);
    const id = await fire(shop.outbox, Placed({ id: NAME }));
    await deliverPending(shop.outbox);
    const [key, text] = [NAME, TEXT].map(encodeURIComponent);
    const requeue = `requeue&receiver=${key}&target=${text}`;
    const lists = ["overview", "failures", "events", "deliveries", "targets"];
    for (const query of [...lists, `receiver&key=${key}`, "delivery&id=1", `event&id=${id}`, requeue]) {
      assertEscaped((await (await shop.get(query)).text()).replaceAll(/ value="[^"]*"/g, ""), query);
    }
    assertEscaped(
      await (await patientHealthApp(shop.outbox).fetch(new Request("http://localhost/metrics"))).text(),
      "metrics",
    );
    assert.ok((await (await shop.get(`deliveries&target=${text}`)).text()).includes(`value="${TEXT}"`));
    assert.match(await (await openForm(shop.outbox, requeue))(), /Requeued 1 delivery/);
  });
}
