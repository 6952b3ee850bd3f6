import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  consumer,
  deliverPending,
  event,
  handle,
  type Outbox,
  PermanentFailure,
  receiveMessage,
  receiver,
  replayMessages,
  retryParked,
  showMessage,
} from "../../../mod.ts";
import { inboxQueries } from "../../../src/operations/messages/inbox_queries.ts";
import { listMessages, MAX_SEARCHED_MESSAGES } from "../../../src/operations/messages/list_messages.ts";
import { discardOwedMessages, retryMessages } from "../../../src/operations/messages/owed_messages.ts";
import { fingerprintOf } from "../../../src/operations/shared/fingerprint.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { ManualClock, testOutbox } from "../../../src/testing/mod.ts";
import { backgroundWork } from "../../support/relay.ts";
import { type Backend, openBackend } from "./backends.ts";
import { beginOutside, crmOf, EMAIL, rowOf } from "./consumer_fixture.ts";
import { clientOf, openForm, openShop, Placed } from "./fixture.ts";
import { Visitor } from "./visitor.ts";

const DOWN = new Error("the CRM is down");
const REFUSED = new PermanentFailure("refused");

/** A shop with the consumer `crm`. Message `a1` has failed, and `a2` and `a3` wait for it. */
async function openBlockedShop(backend: Backend, key = "ann") {
  const clock = new ManualClock();
  const shop = await openShop(backend, [], clock);
  const crm = crmOf(shop.outbox);
  crm.errors.set("a1", DOWN);
  await crm.receive(key, "a1", "a2", "a3");
  const confirm = async (query: string) => await (await openForm(shop.outbox, query))();
  return { ...shop, ...crm, clock, confirm, inbox: backendOf(shop.outbox.storage).queries(inboxQueries) };
}

type Client = ReturnType<typeof clientOf>;

/** The query of the first link on a page whose text matches. */
async function linkOn({ get }: Client, query: string, text: RegExp): Promise<string> {
  const links = (await (await get(query)).text()).matchAll(/<a [^>]*href="\?page=([^"]*)"[^>]*>(.*?)<\/a>/gs);
  const found = links.find(([, , label]) => text.test(label!.replaceAll(/<[^>]*>/g, "").trim()));
  assert.ok(found, `${query} has no link that matches ${text}`);
  return found[1]!.replaceAll("&amp;", "&");
}

/** The ids of the messages in a list's results. */
async function idsOn({ get }: Client, query: string): Promise<string[]> {
  const [, results = ""] = (await (await get(query)).text()).split("<tbody>");
  return Array.from(results.matchAll(/href="\?page=message&amp;id=(\w+)/g), ([, id]) => id!);
}

function statesOf(outbox: Outbox, ...ids: string[]): Promise<string[]> {
  return Array.fromAsync(ids, async (id) => (await showMessage(outbox, id))[0]!.state);
}

export function owedMessageTests(backend: Backend): void {
  describe(`an owed message's page on ${backend}`, () => {
    it("shows a parked one's payload, error and next attempt, and retries it now", async () => {
      await using shop = await openBlockedShop(backend);
      const page = await shop.read("message&id=a1");
      assert.match(page, /This message blocks the key ann \. 2 later messages wait/);
      assert.match(page, /crm Parked 1 of 5 attempts Retry now Unblock Discard .* Error: the CRM is down/);
      assert.match(page, /not due yet Next attempt due in \d.* Payload .*a1.*\[private]/);
      assert.doesNotMatch(page, /ada@/);

      shop.errors.clear();
      assert.deepEqual(await retryParked(shop.crm), []);
      const after = await shop.confirm(await linkOn(shop, "message&id=a1", /Retry now/));
      assert.match(
        after,
        /Brought forward 1 message\. .* 1 of 5 attempts Unblock Discard .* no worker .* has taken it/,
      );
      await retryParked(shop.crm);
      assert.deepEqual(shop.handled, ["a1", "a2", "a3"]);
      assert.match(await shop.read("message&id=a1"), /crm Processed 2 attempts Attempt 1 failed/);
    });

    it("leads from a waiting one to its cause, and does not let it jump the queue", async () => {
      await using shop = await openBlockedShop(backend);
      const page = await shop.read("message&id=a3");
      assert.match(page, /crm Waiting 0 of 5 attempts Discard Waiting: an earlier message of its key is parked/);
      assert.match(page, /Payload .*a3.*\[private]/);
      assert.doesNotMatch(page, /Next attempt|9999/);
      assert.equal(await linkOn(shop, "message&id=a3", /Show it/), "message&id=a1&consumer=crm");
      assert.equal(await retryMessages(shop.outbox, { messageIds: ["a2", "a3"] }), 0);
    });

    it("offers nothing for a running one, or to a user who may only read", async () => {
      await using shop = await openBlockedShop(backend);
      await beginOutside(shop.outbox, rowOf("b1", "bob"), 60);
      assert.match(await shop.read("message&id=b1"), /crm Claimed 0 of 5 attempts Claimed 10m ago on worker-1/);
      const guest = clientOf(shop.outbox, { authorize: () => ({ actor: "guest", readOnly: true }) });
      for (const query of ["message&id=a1", "messages&consumer=crm", "messages&status=parked", "failures"]) {
        assert.doesNotMatch(await guest.read(query), /Retry|Unblock|Discard/);
      }
      assert.equal((await guest.post("retryMessages&consumer=crm", "count=1")).status, 403);
    });

    it("keeps apart the consumers that have it", async () => {
      await using shop = await openBlockedShop(backend);
      const audit = crmOf(shop.outbox, "audit");
      audit.errors.set("a1", DOWN);
      await audit.receive("ann", "a1");
      assert.match(await shop.read("message&id=a1"), /audit Parked .* crm Parked/);
      assert.doesNotMatch(await shop.read("message&id=a1&consumer=audit"), /crm Parked/);
      await shop.read("message&id=a1&consumer=other", 404);
      await shop.confirm(await linkOn(shop, "message&id=a1&consumer=audit", /Discard/));
      assert.deepEqual((await showMessage(shop.outbox, "a1")).map(({ state }) => state), ["discarded", "parked"]);
    });

    it("hides private values, whatever this process declares", async () => {
      await using shop = await openBlockedShop(backend, `user-${EMAIL}`);
      shop.errors.set("d1", new PermanentFailure(`no account for ${EMAIL}`));
      await shop.receive(EMAIL, "d1");
      const { storage } = shop.outbox;
      await using undeclared = testOutbox({ storage, receivers: [] });
      // The publisher's declaration lacks the consumer's private field.
      const Published = event("user.changed", { topic: "users" });
      await using publisher = testOutbox({ storage, receivers: [receiver(Published, "log", () => {})] });
      for (const outbox of [shop.outbox, undeclared, publisher]) {
        const client = clientOf(outbox, { authorize: () => ({ actor: "ops" }) });
        const messages = ["a1", "a2", "d1"].map((id) => `message&id=${id}`);
        const previews = ["discardOwed", "discard"].map((action) => `${action}&consumer=crm`);
        for (const query of [...messages, ...previews, "messages", "failures", "overview"]) {
          const response = await client.get(query);
          assert.equal(response.status, 200);
          assert.doesNotMatch(await response.text(), /ada(@|%40)/, query);
        }
        assert.equal(/Payload Withheld/.test(await client.read("message&id=a2")), outbox !== shop.outbox);
        const sameKey = await linkOn(client, "message&id=a2", /^user-\[private]#key:/);
        assert.deepEqual(await idsOn(client, sameKey), ["a3", "a2", "a1"]);
      }
    });

    it("withholds a payload whose consumer has other private fields, or decodes it itself", async () => {
      await using shop = await openShop(backend, []);
      const Paid = event<{ card: string }>("order.paid", { private: ["card"] });
      const Signed = event<{ card: string; name: string }>("order.signed", { private: ["card", "name"] });
      const fail = () => Promise.reject(DOWN);
      const renames = consumer("renames", {
        outbox: shop.outbox,
        handlers: { "order.paid": handle(Paid, fail) },
        decode: ({ body }) => ({ payload: { card: JSON.parse(new TextDecoder().decode(body)).payload.name } }),
      });
      const hides = consumer("hides", { outbox: shop.outbox, handlers: { "order.signed": handle(Signed, fail) } });
      const events = [Paid, event("order.signed", { private: ["card"] })];
      await using publisher = testOutbox({ storage: shop.outbox.storage, receivers: [], events });
      const cases = [[renames, "order.paid", /Key \[private]/], [
        hides,
        "order.signed",
        /Key user-\[private]/,
      ]] as const;
      for (const [one, topic, shownKey] of cases) {
        const body = new TextEncoder().encode(JSON.stringify({ event_id: topic, payload: { name: "secret" } }));
        await receiveMessage(one, { topic, id: topic, key: "user-secret", headers: {}, body });
        const page = await shop.read(`message&id=${topic}`);
        assert.match(page, shownKey);
        assert.match(page, / Payload .*\[private]/);
        for (const outbox of [shop.outbox, publisher]) {
          assert.doesNotMatch(JSON.stringify(await showMessage(outbox, topic, { payload: true })), /secret/, topic);
        }
      }
    });

    it("withholds a payload whose consumer's decode may have moved or dropped a publisher's private field", async () => {
      await using shop = await openShop(backend, []);
      const Copied = event<{ reference?: string }>("order.copied");
      const body = new TextEncoder().encode(JSON.stringify({ payload: { card: "secret" } }));
      for (const [name, payload] of Object.entries({ renames: { reference: "secret" }, drops: {} })) {
        const handlers = { [Placed.name]: handle(Copied, () => Promise.reject(DOWN)) };
        const one = consumer(name, { outbox: shop.outbox, handlers, decode: () => ({ payload }) });
        await receiveMessage(one, { topic: Placed.name, id: name, key: "user-secret", headers: {}, body });
        const page = await shop.read(`message&id=${name}`);
        assert.match(page, /Parked .* Key \[private].* Payload Withheld: .*decode/, name);
        assert.doesNotMatch(page, /secret/, name);
      }
    });

    it("hides a key whose private value the consumer's decode may have dropped or changed", async () => {
      await using shop = await openShop(backend, []);
      const Paid = event<{ user?: string | null }>("order.paid", { private: ["user"] });
      await using publisher = testOutbox({ storage: shop.outbox.storage, receivers: [], events: [Paid] });
      const handlers = { [Paid.name]: handle(Paid, () => Promise.reject(DOWN)) };
      const user = crypto.randomUUID();
      const body = new TextEncoder().encode(JSON.stringify({ payload: { Message: JSON.stringify({ user }) } }));
      const payloads = { keeps: { user }, drops: {}, blanks: { user: null }, shortens: { user: user.slice(-4) } };
      for (const [id, payload] of Object.entries(payloads)) {
        const one = consumer(id, { outbox: shop.outbox, handlers, decode: () => ({ payload }) });
        await receiveMessage(one, { topic: Paid.name, id, key: user, headers: {}, body });
        for (const outbox of [shop.outbox, publisher]) {
          assert.match((await showMessage(outbox, id))[0]!.key!, /^\[private]#key:/, id);
        }
      }
    });

    it("hides the key of a message whose handler a consumer with a decode has removed", async () => {
      await using shop = await openShop(backend, []);
      const decode = () => ({ payload: {} });
      const handlers = { [Placed.name]: handle(event("order.copied"), () => Promise.reject(DOWN)) };
      const earlier = consumer("crm", { outbox: shop.outbox, handlers, decode });
      const body = new TextEncoder().encode(JSON.stringify({ payload: { card: "secret" } }));
      await receiveMessage(earlier, { topic: Placed.name, id: "m1", key: "user-secret", headers: {}, body });
      await using outbox = testOutbox({ storage: shop.outbox.storage, receivers: [], events: [Placed] });
      consumer("crm", { outbox, handlers: { other: handle(event("other"), () => {}) }, decode });
      assert.match((await showMessage(outbox, "m1"))[0]!.key!, /^\[private]#key:/);
    });

    it("hides a key that is a UUID if the body cannot be read", async () => {
      await using shop = await openShop(backend, []);
      const Paid = event<{ user: string }>("order.paid", { private: ["user"] });
      const one = consumer("billing", { outbox: shop.outbox, handlers: { [Paid.name]: handle(Paid, () => {}) } });
      const user = crypto.randomUUID();
      const body = new TextEncoder().encode(`user=${user}`);
      await receiveMessage(one, { topic: Paid.name, id: "m1", key: user, headers: {}, body });
      const { messages } = await listMessages(shop.outbox, { statuses: ["dead"] });
      assert.deepEqual(messages.map(({ key }) => key?.split("#key:")[0]), ["[private]"]);
    });

    it("shows a payload again after a named application has changed its event's private fields", async () => {
      await using shop = await openShop(backend, []);
      const options = { storage: shop.outbox.storage, app: "billing" };
      const Earlier = event<{ card: string }>("order.paid", { private: ["card"] });
      await using earlier = testOutbox({ ...options, receivers: [receiver(Earlier, "log", () => {})] });
      await deliverPending(earlier);
      await backgroundWork(earlier);
      await using outbox = testOutbox({ ...options, receivers: [] });
      const Paid = event<{ token: string; total: number }>(Earlier.name, { private: ["token"] });
      const handlers = { [Paid.name]: handle(Paid, () => Promise.reject(DOWN)) };
      const body = new TextEncoder().encode(JSON.stringify({ event_id: "m1", payload: { token: "secret", total: 5 } }));
      const message = { topic: Paid.name, id: "m1", key: "user-secret", headers: {}, body };
      await receiveMessage(consumer("audit", { outbox, handlers }), message);
      const [shown] = await showMessage(outbox, "m1", { payload: true });
      assert.deepEqual(shown!.payload, { value: { token: "[private]", total: 5 } });
    });

    for (const [own, paths] of [["no private fields", []], ["other private fields", ["email"]]] as const) {
      it(`withholds a publisher's private fields, which another process declares, from a consumer with ${own}`, async () => {
        await using shop = await openShop(backend, []);
        const Paid = event<{ card: string }>("order.paid", { private: ["card"] });
        await using publisher = testOutbox({
          storage: shop.outbox.storage,
          receivers: [receiver(Paid, "log", () => {})],
        });
        await deliverPending(publisher);
        await backgroundWork(publisher);
        const handlers = {
          [Paid.name]: handle(event<{ email: string }>(Paid.name, { private: paths }), () => Promise.reject(DOWN)),
        };
        const body = new TextEncoder().encode(JSON.stringify({ event_id: "m1", payload: { card: "secret" } }));
        const message = { topic: Paid.name, id: "m1", key: "user-secret", headers: {}, body };
        await receiveMessage(consumer("audit", { outbox: shop.outbox, handlers }), message);
        const page = await shop.read("message&id=m1");
        assert.match(page, /Payload Withheld: another process/);
        assert.doesNotMatch(page, /secret/);
      });
    }
  });

  describe(`the list of messages on ${backend}`, () => {
    for (
      const [kind, key] of [["in plain text", "ann"], ["as it is masked", EMAIL], ["with a tab", "ann\t17"]] as const
    ) {
      it(`is found by a search for a key ${kind}, and offers to erase it`, async () => {
        await using shop = await openBlockedShop(backend, key);
        const visitor = new Visitor(shop.outbox);
        const shownKey = (await showMessage(shop.outbox, "a1"))[0]!.key!;
        assert.match(await visitor.open(`search&q=${encodeURIComponent(shownKey)}`), /Parked 1 Waiting 2/);
        assert.match(await visitor.follow("Erase personal data"), /Erase 3 records\?/);
      });
    }

    it("is reached from the overview, Failures and search, and agrees with their counts", async () => {
      await using shop = await openBlockedShop(backend);
      shop.errors.set("d1", REFUSED);
      await shop.receive("dan", "d1", "done");
      await beginOutside(shop.outbox, rowOf("g1", "gus"), 1);
      const overview = await shop.read("overview");
      assert.match(overview, /2 parked or dead messages 1 gap .* Consumer crm has 1 blocked key: ann \./);
      assert.match(overview, /Consumer Parked Waiting Gaps Dead crm 1 2 1 1/);
      const all = await linkOn(shop, "overview", /^crm$/);
      assert.match(await shop.read(all), /Parked 1 Waiting 2 Claimed 0 Gap 1 Dead 1 Blocked keys 1 blocked key ann/);
      assert.deepEqual(await idsOn(shop, all), ["d1", "g1", "a3", "a2", "a1"]);
      assert.deepEqual(await idsOn(shop, await linkOn(shop, all, /^2 messages$/)), ["a3", "a2"]);
      assert.deepEqual(await idsOn(shop, await linkOn(shop, "failures", /^1 message$/)), ["d1"]);
      const foundBy = async (text: string) => (await shop.get(`search&q=${text}`)).headers.get("location");
      assert.deepEqual([await foundBy("crm"), await foundBy("ann")], [`?page=${all}`, "?page=messages&key=ann"]);
    });

    it("keeps a failing message among the parked ones while its retry runs", async () => {
      await using shop = await openBlockedShop(backend);
      await retryMessages(shop.outbox);
      const claim = { consumer: "crm", worker: "w", leaseMs: 60_000, limit: 1, outside: false };
      await backendOf(shop.outbox.storage).inbox.claim(claim, shop.clock.now());
      assert.deepEqual(await idsOn(shop, await linkOn(shop, "failures", /^1 message$/)), ["a1"]);
      assert.equal(await discardOwedMessages(shop.outbox, { statuses: ["parked"], dryRun: true }), 0);
    });

    it("does not count a message that has lost its turn as one that awaits a retry", async () => {
      await using shop = await openBlockedShop(backend);
      shop.errors.set("d1", REFUSED).set("d2", new Error("d1 is missing"));
      await shop.receive("dan", "d1", "d2");
      await replayMessages(shop.outbox);
      assert.deepEqual(await statesOf(shop.outbox, "d1", "d2"), ["parked", "waiting"]);
      assert.doesNotMatch(await shop.read("failures"), /d1 is missing/);
    });

    it("applies each filter, and explains bad input", async () => {
      await using shop = await openBlockedShop(backend);
      shop.clock.advance({ hours: 2 });
      shop.errors.set("d1", new PermanentFailure("Größe 100% refused"));
      await shop.receive("dan", "d1");
      const found = {
        "status=waiting": ["a3", "a2"],
        "status=dead": ["d1"],
        "consumer=CRM": [],
        "topic=users&key=+ann+": ["a3", "a2", "a1"],
        "topic=orders": [],
        "error=GRÖ": ["d1"],
        "error=%25": ["d1"],
        [`fingerprint=${fingerprintOf(String(DOWN))}`]: ["a1"],
        "message=a2": ["a2"],
        "since=1h": ["d1"],
        "until=1h": ["a3", "a2", "a1"],
      };
      for (const [filter, ids] of Object.entries(found)) {
        assert.deepEqual(await idsOn(shop, `messages&${filter}`), ids, filter);
      }
      const refused = {
        "status=done": /is not a status/,
        "fingerprint=xyz": /not a fingerprint/,
        "since=soon": /is not a time/,
        "after=17": /cursor of an earlier page/,
      };
      for (const [filter, text] of Object.entries(refused)) {
        assert.match(await shop.read(`messages&${filter}`, 400), text);
      }
    });

    it("pages through dead and owed messages without a gap or a repeat", async () => {
      await using shop = await openShop(backend, []);
      const { inbox } = backendOf(shop.outbox.storage);
      const idsOf = (prefix: string) => Array.from({ length: 51 }, (_, n) => `${prefix}${n}`);
      const failure = { attempts: 1, maxAttempts: 5, error: "Error: no" };
      for (const id of idsOf("d")) await inbox.deadLetter(rowOf(id, null), { ...failure, reason: "permanent" });
      for (const id of idsOf("p")) await inbox.park(rowOf(id, null), { ...failure, wait: { ms: 86_400_000 } });
      for (const first of ["messages", "messages&error=no"]) {
        const second = await linkOn(shop, first, /More messages/);
        const third = await linkOn(shop, second, /More messages/);
        const pages = await Array.fromAsync([first, second, third], (query) => idsOn(shop, query));
        assert.deepEqual(pages.map(({ length }) => length), [50, 50, 2]);
        assert.deepEqual(pages.flat(), [...idsOf("d").reverse(), ...idsOf("p").reverse()]);
        assert.doesNotMatch(await shop.read(third), /More messages/);
      }
    });

    it("stops a search by error after a bounded number of messages, and continues from there", async () => {
      await using database = await openBackend(backend);
      await using outbox = testOutbox({ storage: database.storage, receivers: [] });
      const { inbox } = backendOf(database.storage);
      const parking = { attempts: 1, maxAttempts: 5, wait: { ms: 86_400_000 } };
      await inbox.park(rowOf("oldest", null), { ...parking, error: "Error: rare" });
      const table = database.table("inbox");
      const digits = (name: string, length = 10) =>
        `(${Array.from({ length }, (_, n) => `select ${n} as digit`).join(" union all ")}) ${name}`;
      await database.query(`
        insert into ${table} (consumer, message_id, status, max_attempts, received_at, available_at, last_error)
        select consumer, a.digit * 10000 + b.digit * 1000 + c.digit * 100 + d.digit * 10 + e.digit,
          status, max_attempts, received_at, available_at, 'Error: common'
        from ${table}, ${digits("a", MAX_SEARCHED_MESSAGES / 10_000)}, ${
        ["b", "c", "d", "e"].map((name) => digits(name))
      }`);
      const client = clientOf(outbox, { authorize: () => ({ actor: "ops" }) });
      assert.match(await client.read("messages&error=rare"), /Not among these 50,000 messages/);
      assert.deepEqual(await idsOn(client, await linkOn(client, "messages&error=rare", /More messages/)), ["oldest"]);
      assert.equal((await listMessages(outbox)).messages.length, 20);
      assert.equal(await retryMessages(outbox, { dryRun: true }), MAX_SEARCHED_MESSAGES + 1);
      assert.equal(await retryMessages(outbox, { limit: 1200 }), 1200);
    });

    it("acts on all that match its filters, and on no others", async () => {
      await using shop = await openBlockedShop(backend);
      shop.errors.set("b1", new Error("a timeout")).set("d1", REFUSED).set("e1", REFUSED);
      for (const [key, id] of [["bob", "b1"], ["dan", "d1"], ["eve", "e1"]] as const) await shop.receive(key, id);
      shop.errors.clear();
      const act = async (filters: string, button: RegExp) =>
        await shop.confirm(await linkOn(shop, `messages&consumer=crm&${filters}`, button));
      assert.doesNotMatch(await shop.read("messages&consumer=crm"), /Discard all/);
      assert.match(await act("error=timeout", /Retry all parked/), /Brought forward 1 message\./);
      assert.match(await act("key=dan", /Requeue all dead/), /Requeued 1 message\./);
      assert.match(await act("status=waiting", /Discard all/), /Discarded 2 messages\./);
      await retryParked(shop.crm);
      assert.deepEqual(shop.handled.sort(), ["b1", "d1"]);
      assert.deepEqual(await statesOf(shop.outbox, "a1", "a2", "e1"), ["parked", "discarded", "dead"]);
      assert.match(await shop.read("discardOwed&key=ann", 400), /consumer.* is required/);
    });
  });

  describe(`a consumer's blocked key on ${backend}`, () => {
    it("goes on when it is unblocked, and keeps the message that blocked it", async () => {
      await using shop = await openBlockedShop(backend);
      const unblock = await linkOn(shop, "messages&consumer=crm", /^Unblock$/);
      assert.match(await shop.read(unblock), /Unblock 1 key\?.* Waiting messages 2/);
      const after = await shop.confirm(unblock);
      assert.match(after, /Unblocked 1 key\./);
      assert.doesNotMatch(after, /Blocked keys/);
      await retryParked(shop.crm);
      assert.deepEqual([shop.handled, await statesOf(shop.outbox, "a1")], [["a2", "a3"], ["parked"]]);
    });

    it("goes on when its parked message is discarded, whose copies stay duplicates", async () => {
      await using shop = await openBlockedShop(backend);
      const { id } = (await shop.inbox.ofMessage("a1"))[0]!;
      const discard = await linkOn(shop, "messages&consumer=crm", /^Discard$/);
      assert.match(await shop.read(discard), /Discard 1 message\?.* cannot be undone.*\[private]/);
      await shop.confirm(discard);
      shop.errors.clear();
      await shop.receive("ann", "a1");
      await retryParked(shop.crm);
      assert.deepEqual([shop.handled, await shop.inbox.content(id)], [["a2", "a3"], null]);
    });

    for (const [button, handled] of [["Rerun", ["g1", "g2"]], ["Discard", ["g2"]], ["Unblock", ["g2"]]] as const) {
      it(`goes on after a gap with ${button}`, async () => {
        await using shop = await openBlockedShop(backend);
        await beginOutside(shop.outbox, rowOf("g1", "gus"), 1);
        await shop.receive("gus", "g2");
        assert.match(await shop.read("message&id=g2"), /an earlier message of its key is a gap/);
        assert.match(await shop.read("message&id=g1"), /crm Gap .* may or may not have been done/);
        assert.match(await shop.read("messages&key=gus"), /1 message waits behind g1 Gap Rerun Unblock Discard/);
        await shop.confirm(await linkOn(shop, "message&id=g1", new RegExp(`^${button}$`)));
        await retryParked(shop.crm);
        assert.deepEqual(shop.handled, handled);
      });
    }

    it("is among the oldest ten, or is found by its key", async () => {
      await using shop = await openBlockedShop(backend);
      for (let n = 0; n < 10; n++) {
        shop.errors.set(`first${n}`, DOWN);
        await shop.receive(`key${n}`, `first${n}`, `second${n}`);
      }
      assert.match(await shop.read("overview"), /has more than 10 blocked keys: ann , key0 , key1 , and more\./);
      assert.match(await shop.read("messages"), /more than 10 blocked keys .* behind first8 .* the oldest 10\./);
      assert.match(await shop.read("messages&key=key9"), /1 blocked key key9 crm 1 message waits behind first9/);
    });
  });

  describe(`a confirmed action on owed messages on ${backend}`, () => {
    for (const action of ["retryMessages", "discardOwed"]) {
      it(`${action} leaves out the messages that came after its preview`, async () => {
        await using shop = await openBlockedShop(backend);
        const submit = await openForm(shop.outbox, `${action}&consumer=crm&status=parked`);
        shop.errors.set("b1", DOWN);
        await shop.receive("bob", "b1");
        // This leaves room in the count for the later message.
        await discardOwedMessages(shop.outbox, { key: "ann" });
        assert.match(await submit(), /0 messages\. 1 message had already changed/);
        assert.deepEqual([await retryParked(shop.crm), await statesOf(shop.outbox, "b1")], [[], ["parked"]]);
      });
    }

    it("does not retry a message that has failed again since", async () => {
      await using shop = await openBlockedShop(backend);
      const submit = await openForm(shop.outbox, "retryMessages&consumer=crm");
      await submit();
      shop.clock.advance({ seconds: 1 });
      assert.deepEqual(await retryParked(shop.crm), ["parked"]);
      assert.match(await submit(), /Brought forward 0 messages\./);
    });

    it("does not discard a message that has died and been requeued since", async () => {
      await using shop = await openBlockedShop(backend);
      const submit = await openForm(shop.outbox, "discardOwed&consumer=crm&message=a1");
      shop.clock.advance({ seconds: 1 });
      shop.errors.set("a1", REFUSED);
      await retryMessages(shop.outbox);
      await retryParked(shop.crm);
      await replayMessages(shop.outbox);
      assert.match(await submit(), /Discarded 0 messages\./);
    });

    it("does not rerun a gap that has become one again since", async () => {
      await using shop = await openBlockedShop(backend);
      await beginOutside(shop.outbox, rowOf("g1", "gus"), 1);
      const submit = await openForm(shop.outbox, "reconcile&consumer=crm");
      await submit();
      shop.clock.advance({ seconds: 1 });
      const claim = { consumer: "crm", worker: "w", leaseMs: 1000, limit: 1, outside: true };
      await backendOf(shop.outbox.storage).inbox.claim(claim, shop.clock.now());
      shop.clock.advance({ seconds: 2 });
      assert.deepEqual(await statesOf(shop.outbox, "g1"), ["gap"]);
      assert.match(await submit(), /Requeued 0 messages\./);
    });

    it("does not unblock the key's next blocking message", async () => {
      await using shop = await openBlockedShop(backend);
      const submit = await openForm(shop.outbox, "unblockMessages&consumer=crm&message=a1");
      await submit();
      shop.errors.set("a2", DOWN);
      await retryParked(shop.crm);
      assert.match(await submit(), /Unblocked 0 keys\./);
      assert.deepEqual(await statesOf(shop.outbox, "a2", "a3"), ["parked", "waiting"]);
    });

    it("does not retry a row whose due time changed after it was read", async () => {
      await using shop = await openBlockedShop(backend);
      const read = await shop.inbox.ofMessage("a1");
      await retryMessages(shop.outbox);
      await retryParked(shop.crm);
      assert.equal(await shop.inbox.retry(read, shop.clock.now()), 0);
      assert.equal(await shop.inbox.retry(await shop.inbox.ofMessage("a2"), shop.clock.now()), 0, "It waits");
    });

    it("does not find a discarded message on a later page", async () => {
      await using shop = await openBlockedShop(backend);
      await discardOwedMessages(shop.outbox, { messageIds: ["a2"] });
      const { id: after } = (await shop.inbox.ofMessage("a1"))[0]!;
      const page = await shop.inbox.owed({ states: ["waiting"], after, limit: 9 });
      assert.deepEqual(page.map(({ messageId }) => messageId), ["a3"]);
    });

    it("does not discard a row that started or ended after it was read", async () => {
      await using shop = await openBlockedShop(backend);
      const { inbox } = backendOf(shop.outbox.storage);
      const fence = await beginOutside(shop.outbox, rowOf("b1", "bob"), 60);
      assert.equal(await shop.inbox.discard([fence.id], shop.clock.now()), 0);
      await inbox.settle(fence, { kind: "processed" }, shop.clock.now());
      assert.equal(await shop.inbox.discard([fence.id], shop.clock.now()), 0);
    });

    it("ends the claim of a discarded gap, so that its worker cannot park it again", async () => {
      await using shop = await openBlockedShop(backend);
      const fence = await beginOutside(shop.outbox, rowOf("g1", "gus"), 1);
      await discardOwedMessages(shop.outbox, { statuses: ["gap"] });
      const parked = { kind: "parked", counted: true, wait: { ms: 0 }, error: "late" } as const;
      assert.equal(await backendOf(shop.outbox.storage).inbox.settle(fence, parked, shop.clock.now()), false);
      assert.deepEqual(await statesOf(shop.outbox, "g1", "a1"), ["discarded", "parked"]);
    });
  });
}
