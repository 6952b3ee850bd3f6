import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  causedBy,
  consumer,
  createOutbox,
  deliverPending,
  fire,
  fireAll,
  handle,
  listPauses,
  outboxHealth,
  pause,
  PermanentFailure,
  publish,
  receiveMessage,
  receiver,
  RetryAfter,
} from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import { fingerprintOf } from "../../../src/operations/shared/fingerprint.ts";
import { messageErrors } from "../../../src/operations/summaries/errors.ts";
import { type ErrorCounts, summaryQueries } from "../../../src/operations/summaries/queries.ts";
import { ManualClock } from "../../../src/testing/mod.ts";
import type { Backend } from "./backends.ts";
import { clientOf, DISTANT_BACKOFF, openForm, openShop, Placed } from "./fixture.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";

const mail = receiver(Placed, "mail", () => {});
const orders = (...ids: string[]) => ids.map((id) => Placed({ id }));
const numbered = (length: number) => Array.from({ length }, (_, n) => Placed({ id: `order-${n}` }));

function failById({ id }: { id: string }): void {
  if (id === "later") throw new RetryAfter({ minutes: 5 });
  if (id !== "fine") throw new PermanentFailure(id);
}

export function pageTests(backend: Backend): void {
  describe(`dashboard pages on ${backend}`, () => {
    it("show every limit of a receiver", async () => {
      const limits = (n: number) => ({
        concurrency: n,
        globalConcurrency: n + 1,
        rateLimit: { max: n + 2, per: { seconds: 1 } },
      });
      const options = { ...limits(20), targets: () => ["a"], perTarget: limits(10), due: { minutes: 5 } };
      const broker = { name: "bus", defaults: { batch: 64 }, send: () => Promise.resolve() };
      await using shop = await openShop(backend, [
        receiver(Placed, "hooks", () => {}, options),
        receiver(Placed, "index", () => {}, { batch: { max: 50, linger: { seconds: 2 } } }),
        publish(broker, Placed, { receiverKey: "out" }),
      ]);
      const hooks = await shop.read("receiver&key=hooks");
      assert.match(hooks, /Due after 5m .* Concurrency 20 Global concurrency 21 Rate limit 22 per 1s/);
      assert.match(hooks, /Concurrency per target 10 Global concurrency per target 11 Rate limit per target 12 per 1s/);
      assert.match(await shop.read("receiver&key=index"), /Batch size up to 50 Linger 2s/);
      assert.match(await shop.read("receiver&key=out"), /Broker bus Messages in flight up to 64/);
    });

    it("describe an empty outbox and reject bad input", async () => {
      await using shop = await openShop(backend, [mail]);
      assert.match(await shop.read(""), /Oldest waiting delivery None .* mail Healthy/);
      assert.match(await shop.read("receiver&key=mail"), /No failures .* Nothing is owed .* Lane default/);
      assert.match(await shop.read("events"), /No events found/);
      for (const query of ["constructor", "event&id=1", "flow&id=x", "message&id=x", "receiver&key=x"]) {
        await shop.read(query, 404);
      }
      for (
        const query of [
          "event",
          "events&since=soon",
          "events&after=x",
          "overview&period=week",
          "search&q=%00",
          "cancel",
          "pause&receiver=x",
          "pause&receiver=mail&minutes=x",
        ]
      ) {
        await shop.read(query, 400);
      }
      for (const body of ["count=1", "reason=x", "reason=x&count=-1"]) {
        assert.equal((await shop.post("cancel&receiver=mail", body)).status, 400);
      }
      assert.equal((await shop.post("cancel&receiver=mail", "x".repeat(20_000))).status, 413);
    });

    it("lead with the oldest due delivery and chart latency", async () => {
      const clock = new ManualClock();
      await using shop = await openShop(
        backend,
        [mail, receiver(Placed, "remind", () => {}, { due: { days: 1 } })],
        clock,
      );
      const oldest = await fire(shop.outbox, Placed({ id: "a" }));
      const [delivery] = await backendOf(shop.outbox.storage).findDeliveries({ eventId: oldest!, receiverKey: "mail" });
      clock.advance({ seconds: 90 });
      await fire(shop.outbox, Placed({ id: "b" }));
      assert.match(
        await shop.read(""),
        /delivery 1m 30s mail .* Owed 2 .* Scheduled 2 .* mail Behind .* remind Healthy/,
      );
      assert.ok((await (await shop.get("")).text()).includes(`delivery&amp;id=${delivery!.id}">See why`));
      assert.match(await shop.read(`event&id=${oldest}`), /no relay is serving .* scheduled for/);
      await deliverPending(shop.outbox);
      assert.match(
        await shop.read("receiver&key=mail"),
        /Owed 0 .* 2 1 0 .* 2 deliveries, 1 min per bar now .* 1m 30s 0 .* mean 45s, peak 1m 30s/,
      );
      clock.advance({ hours: 2 });
      assert.match(await shop.read("receiver&key=mail"), /last success 2h ago .* No stored successes in the last hour/);
      assert.match(await shop.read("receiver&key=mail&period=day"), /2 succeeded .* 1 day ago 2 deliveries/);
      await backendOf(shop.outbox.storage).queries(successQueries).rememberSuccess(
        "mail",
        BigInt(+clock.date - 5000) * 1000n,
      );
      assert.match(await shop.read("receiver&key=mail&period=day"), /last success 5s ago .* 2 succeeded /);
    });

    it("count a long queue exactly, and find a retry in its middle", async () => {
      const clock = new ManualClock();
      await using shop = await openShop(backend, [receiver(Placed, "mail", failById)], clock);
      await fire(shop.outbox, Placed({ id: "later" }));
      await deliverPending(shop.outbox);
      await fireAll(shop.outbox, numbered(600));
      clock.advance({ hours: 1 });
      await fireAll(shop.outbox, numbered(600));
      assert.match(await shop.read(""), /delivery 1h mail .* Owed 1,201 0 claimed Failed 1 .* mail Failing/);
      assert.match(await shop.read("failures"), /Failed mail 1 delivery Inspect Retry now/);
      assert.match(await shop.read("receiver&key=mail&exact=1"), /Owed 1,201 .* the first 10 of 1,201/);
      assert.match(await shop.read("cancel&receiver=mail"), /Cancel 1,201 deliveries\?/);
    });

    it("name the failing targets of a fan-out, and say what is left out", async () => {
      const names = [..."abcdefghijkl"].map((letter) => `shop-${letter}`);
      const hooks = receiver(
        Placed,
        "hooks",
        (_, { target }) => failById({ id: target === "fine" ? target : "later" }),
        {
          targets: ({ id }) => id === "all" ? [...names, "fine"] : ["shop-l"],
        },
      );
      await using shop = await openShop(backend, [hooks]);
      await fireAll(shop.outbox, orders("all", "shop-a"));
      await deliverPending(shop.outbox);
      assert.match(await shop.read("failures"), /13 deliveries .* 12 targets: shop-l \(2\) shop-a \(1\) .* and 7 more/);
      assert.match(
        await shop.read("receiver&key=hooks"),
        /Retry now .* shop-l Failing 2 2 0 .* worst 10 of 12 targets/,
      );
      const search = async (text: string) => (await shop.get(`search&q=${text}`)).headers.get("location")!.slice(6);
      assert.equal(await search("shop-b"), "targets&target=shop-b");
      assert.match(await shop.read("search&q=shop-a"), /with this key .* order.placed shop-a .* target with this name/);
      assert.equal(await search("fine"), "deliveries&target=fine");
    });

    it("count the error groups that they leave out", async () => {
      await using shop = await openShop(backend, [receiver(Placed, "mail", failById)]);
      const causes = Array.from({ length: 52 }, (_, n) => "z".repeat(n + 1));
      await fireAll(shop.outbox, orders("oldest", "oldest", ...causes));
      await deliverPending(shop.outbox);
      assert.match(
        await shop.read("failures"),
        /Receivers Dead mail 2 deliveries .* Not shown: 3 more groups with 3 deliveries in all/,
      );
    });

    it("report a lost worker on the overview", async () => {
      const clock = new ManualClock();
      await using shop = await openShop(backend, [mail], clock);
      const report = JSON.stringify({ kind: "consumer" });
      await backendOf(shop.outbox.storage).queries(heartbeatQueries).write(
        "worker",
        report,
        3_600_000,
        BigInt(+clock.date) * 1000n,
      );
      assert.doesNotMatch(await shop.read(""), /lost/);
      clock.advance({ seconds: 30 });
      assert.match(await shop.read(""), /1 worker is lost/);
    });

    it("trim the filters of events, accept ages, and keep the form after an error", async () => {
      await using shop = await openShop(backend, [mail]);
      await fireAll(shop.outbox, orders("a", "b"));
      assert.match(await shop.read("events&key=+a+&since=2h"), /Erase personal data .* order.placed a /);
      assert.match(await shop.read("events&until=2h"), /No events found/);
      const response = await shop.get("events&key=a&since=soon");
      assert.equal(response.status, 400);
      assert.match(await response.text(), /name="key" value="a".*name="since" value="soon"/s);
    });

    it("group failures by error and requeue one group", async () => {
      await using shop = await openShop(backend, [receiver(Placed, "mail", failById)]);
      await fireAll(shop.outbox, orders("timeout 1", "timeout 2", "bounced", "fine"));
      await deliverPending(shop.outbox);
      assert.match(await shop.read("failures"), /Dead mail 2 deliveries .*timeout .* Dead mail 1 delivery .*bounced/);
      const group = `requeue&receiver=mail&fingerprint=${fingerprintOf("PermanentFailure: timeout 1")}`;
      assert.match(await shop.read(group), /Requeue 2 deliveries\?/);
      assert.equal((await outboxHealth(shop.outbox)).dead, 3);
      await shop.post(group, "count=2");
      assert.match(await shop.read(""), /Owed 2 .* Dead 1 /);
    });

    it("cancel no more than was previewed", async () => {
      await using shop = await openShop(backend, [mail]);
      const [first] = await fireAll(shop.outbox, numbered(3));
      await shop.post("cancel&receiver=mail", "count=2&reason=duplicates");
      assert.equal((await outboxHealth(shop.outbox)).owed, 1);
      assert.match(await shop.read(`event&id=${first}`), /Cancelled .* duplicates \(ops\)/);
    });

    it("show and cancel the backlog of an undeclared receiver, without payloads", async () => {
      await using shop = await openShop(backend, [mail]);
      const id = await fire(shop.outbox, Placed({ id: "a" }));
      await using other = createOutbox({ storage: shop.outbox.storage, receivers: [] });
      const client = clientOf(other, { authorize: () => ({ actor: "ops" }) });
      assert.match(await client.read("receiver&key=mail"), /Owed 1 .* Not declared here/);
      assert.match(await client.read(`event&id=${id}`), /Payload Withheld/);
      const response = await client.post("cancel&receiver=mail", "count=1&reason=retired");
      assert.equal(response.headers.get("location"), "?page=overview&done=cancel&count=1");
    });

    it("offer to retry and requeue the deliveries of an undeclared receiver, but not to replay them", async () => {
      const ship = receiver(Placed, "ship", ({ id }) => {
        if (id !== "sent") throw id === "dead" ? new PermanentFailure("HTTP 410") : new Error("HTTP 502");
      }, { backoff: DISTANT_BACKOFF });
      await using shop = await openShop(backend, [ship]);
      await fireAll(shop.outbox, ["sent", "dead", "failed"].map((id) => Placed({ id })));
      await deliverPending(shop.outbox);
      await using other = createOutbox({ storage: shop.outbox.storage, receivers: [] });
      const { get, read } = clientOf(other, { authorize: () => ({ actor: "ops" }) });
      assert.match(await read("deliveries"), / Results Retry now Requeue Cancel Dismiss Select deliveries/);
      for (const [id, action, result] of [[2, "requeue", /Requeued 1 /], [3, "retry", /Brought forward 1 /]] as const) {
        const [, query] = new RegExp(`page=(${action}&[^"]*)`).exec(await (await get(`delivery&id=${id}`)).text())!;
        const submit = await openForm(other, query!.replaceAll("&amp;", "&"));
        assert.match(await submit(), result);
      }
    });

    it("do not offer to restore a dismissed delivery of an undeclared receiver", async () => {
      const ship = receiver(Placed, "ship", () => Promise.reject(new PermanentFailure("HTTP 410")));
      await using shop = await openShop(backend, [ship]);
      await fireAll(shop.outbox, orders("a"));
      await deliverPending(shop.outbox);
      await using other = createOutbox({ storage: shop.outbox.storage, receivers: [] });
      const { get } = clientOf(other, { authorize: () => ({ actor: "ops" }) });
      const [, query] = /page=(dismiss&[^"]*)/.exec(await (await get("delivery&id=1")).text())!;
      const submit = await openForm(other, query!.replaceAll("&amp;", "&"));
      const page = await submit();
      assert.match(page, /Dismissed 1 /);
      assert.doesNotMatch(page, /Restore/);
    });

    it("pause and resume a lane", async () => {
      await using shop = await openShop(backend, [mail], new ManualClock());
      await shop.post("pause&lane=default", "count=1&minutes=15&reason=upgrade");
      assert.match(await shop.read(""), /Lane default was paused by ops now and resumes in 15m : upgrade/);
      await shop.post("resume&lane=default", "count=1");
      assert.deepEqual(await listPauses(shop.outbox), []);
    });

    it("show the latest paused targets, and act on one target alone", async () => {
      const names = ["a&b #1", ..."bcdefg"];
      const clock = new ManualClock();
      await using shop = await openShop(
        backend,
        [receiver(Placed, "hooks", () => {}, { targets: () => names })],
        clock,
      );
      await fireAll(shop.outbox, orders("1"));
      for (const target of names.toReversed()) {
        await pause(shop.outbox, { receiver: "hooks", target });
        clock.advance({ seconds: 1 });
      }
      assert.match(
        await shop.read("receiver&key=hooks"),
        /Target a\S+b #1 of hooks was paused .* 2 more paused targets/,
      );
      const selection = `receiver=hooks&target=${encodeURIComponent(names[0]!)}`;
      await shop.read(`pause&${selection}`, 400);
      assert.match(await shop.read(`cancel&${selection}`), /Cancel 1 delivery\?/);
      await shop.post(`resumeTarget&${selection}`, "count=1");
      assert.deepEqual(await deliverPending(shop.outbox), { succeeded: 1 });
    });

    it("list and unblock the keys of a fan-out", async () => {
      await using shop = await openShop(backend, [
        receiver(Placed, "ship", failById, { ordered: true, onDead: "block", targets: () => ["eu"] }),
      ]);
      const [, second] = await fireAll(shop.outbox, orders("a#1", "a#1"));
      await deliverPending(shop.outbox);
      assert.match(await shop.read("receiver&key=ship"), /Blocked keys .* a#1 \S+ Unblock/);
      assert.match(await shop.read(`event&id=${second}`), /blocked by dead delivery/);
      await shop.post("unblock&receiver=ship&key=a%231", "count=1");
      assert.doesNotMatch(await shop.read("receiver&key=ship"), /Blocked keys/);
      assert.equal((await outboxHealth(shop.outbox)).blockedKeys, 0);
    });

    it("group, requeue and discard consumers' messages", async () => {
      await using shop = await openShop(backend, []);
      const billing = consumer("billing", {
        storage: shop.outbox.storage,
        handlers: { orders: handle(Placed, failById) },
      });
      for (const id of ["closed1", "closed2", "invalid", "later"]) {
        const body = new TextEncoder().encode(JSON.stringify({ event_id: id, version: 1, payload: { id } }));
        await receiveMessage(billing, { topic: "orders", id, key: null, headers: {}, body });
      }
      {
        // The overview counts the messages without reading their errors.
        using restore = new DisposableStack();
        restore.adopt(
          backendOf(shop.outbox.storage).queries(summaryQueries).messageErrors,
          (original) => backendOf(shop.outbox.storage).queries(summaryQueries).messageErrors = original,
        );
        backendOf(shop.outbox.storage).queries(summaryQueries).messageErrors = () => assert.fail("read the errors");
        assert.match(await shop.read(""), /4 parked or dead messages/);
      }
      assert.match(await shop.read("failures"), /Dead billing 2 messages .* Parked billing 1 message/);
      const core = coreOf(shop.outbox, "group");
      const totalOf = async (maxRows: number) => {
        const { groups, isPartial } = await messageErrors(core.storage, maxRows);
        return [groups.reduce((sum, { count }) => sum + count, 0), isPartial];
      };
      assert.deepEqual([await totalOf(2), await totalOf(4)], [[3, true], [4, false]]);
      assert.match(await shop.read("message&id=invalid"), /billing Dead .* Attempt 1 failed/);
      for (const [action, error, count] of [["discard", "invalid", 1], ["replay", "closed1", 2]]) {
        const response = await shop.post(
          `${action}&consumer=billing&fingerprint=${fingerprintOf(`PermanentFailure: ${error}`)}`,
          "count=9",
        );
        assert.equal(response.headers.get("location"), `?page=failures&done=${action}&count=${count}`);
      }
      assert.doesNotMatch(await shop.read("failures"), /Dead billing/);
    });

    it("say when a list of failures is partial", async () => {
      await using shop = await openShop(backend, [mail]);
      const dead = (owner: string, count: number): Promise<ErrorCounts[]> =>
        Promise.resolve([{
          owner,
          status: "dead",
          errors: [{ error: "Error: refused", target: "", count, firstMs: 0, lastMs: 0, exampleId: "1" }],
        }]);
      backendOf(shop.outbox.storage).queries(summaryQueries).deliveryErrors = (_, size) => dead("mail", size!);
      backendOf(shop.outbox.storage).queries(summaryQueries).messageErrors = (size) => dead("billing", size! - 1);
      const partial = /This list is partial: .* run owed failed .*owed dead.* Dead mail at least 50,000 deliveries/;
      assert.match(await shop.read("receiver&key=mail"), partial);
      const page = await shop.read("failures");
      assert.match(page, partial);
      assert.match(page, /Consumers Dead billing 49,999 messages/);

      backendOf(shop.outbox.storage).queries(summaryQueries).messageErrors = (size) => dead("billing", size!);
      assert.match(await shop.read("failures"), /Consumers This list is partial: .* billing at least 50,000 messages/);
    });

    it("nest events by cause", async () => {
      await using shop = await openShop(backend, [mail]);
      const root = (await fire(shop.outbox, Placed({ id: "root" })))!;
      const [child] = await causedBy(root, () => fireAll(shop.outbox, orders("child", "sibling")));
      await causedBy(child!, () => fire(shop.outbox, Placed({ id: "grandchild" })), root);
      await deliverPending(shop.outbox);
      assert.match(
        await shop.read(`flow&id=${root}`),
        /4 events.* root .* child .* grandchild .* sibling .* mail: succeeded/,
      );
    });

    it("search and page through events", async () => {
      await using shop = await openShop(backend, [mail]);
      const ids = await fireAll(shop.outbox, numbered(26));
      assert.ok((await (await shop.get("events")).text()).includes(`after=${ids[1]}`));
      assert.deepEqual((await shop.read(`events&after=${ids[1]}`)).match(/order-\d+/g), ["order-0"]);
      await causedBy(ids[0]!, () => fire(shop.outbox, Placed({ id: "effect" })), "Checkout");
      const destinations = {
        [` ${ids[0]!.toUpperCase()} `]: `event&id=${ids[0]}`,
        "#1": "delivery&id=1",
        "Order.Placed": "events&name=order.placed",
        MAIL: "receiver&key=mail",
        Checkout: "flow&id=Checkout",
        "order-3": "events&key=order-3",
      };
      for (const [text, page] of Object.entries(destinations)) {
        assert.equal((await shop.get(`search&q=${encodeURIComponent(text)}`)).headers.get("location"), `?page=${page}`);
      }
    });

    it("escape stored text and redact private fields", async () => {
      const text = `"><blink>'&`;
      await using shop = await openShop(backend, [
        receiver(Placed, text, failById, { ordered: true, onDead: "block", targets: () => [text] }),
      ]);
      const id = await fire(shop.outbox, Placed({ id: text, card: "secret card" }));
      await deliverPending(shop.outbox);
      const name = encodeURIComponent(text);
      await shop.post(`pause&receiver=${name}`, `count=1&reason=${name}`);
      for (
        const query of [
          "",
          "failures",
          `receiver&key=${name}`,
          `event&id=${id}`,
          `flow&id=${id}`,
          `events&key=${name}`,
          `requeue&receiver=${name}`,
          `events&since=${name}`,
        ]
      ) {
        const markup = await (await shop.get(query)).text();
        assert.match(markup, /&quot;&gt;&lt;blink&gt;&#39;&amp;/, query);
        assert.doesNotMatch(markup, /<blink|secret card/, query);
      }
      assert.match(await shop.read(`event&id=${id}`), /\[private]/);
    });
  });
}
