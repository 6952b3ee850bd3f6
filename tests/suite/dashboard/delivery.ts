import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  anyEvent,
  deliverPending,
  erase,
  event,
  fire,
  fireAll,
  pause,
  PermanentFailure,
  type Receiver,
  receiver,
} from "../../../mod.ts";
import { ManualClock, testOutbox } from "../../../src/testing/mod.ts";
import { type Backend, openBackend } from "./backends.ts";
import { clientOf, DISTANT_BACKOFF, openForm, openShop, Placed } from "./fixture.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const BLOCKING = { ordered: true, onDead: "block" } as const;
const orders = (...ids: string[]) => ids.map((id) => Placed({ id }));
const payloadOn = (page: string) => / Payload (.*) $/.exec(page)?.[1]?.replaceAll("&quot;", '"');

function refuse(): never {
  throw new PermanentFailure("refused");
}

export function singleDeliveryTests(backend: Backend): void {
  describe(`a delivery's payload on ${backend}`, () => {
    it("is shown as on its event's page, to every user who may see that", async () => {
      await using shop = await openShop(backend, [receiver(Placed, "ship", refuse)]);
      const id = await fire(shop.outbox, Placed({ id: "a", card: "4111" }));
      await deliverPending(shop.outbox);
      await using undeclared = testOutbox({ storage: shop.outbox.storage, receivers: [] });
      const viewers = [
        [shop.outbox, false, '{ "id": "a", "card": "[private]" }'],
        [shop.outbox, true, '{ "id": "a", "card": "[private]" }'],
        [undeclared, false, 'Withheld: event "order.placed" is not declared here, so its private fields are unknown.'],
      ] as const;
      for (const [outbox, readOnly, expected] of viewers) {
        const { read } = clientOf(outbox, { authorize: () => ({ actor: "ops", readOnly }) });
        assert.equal(payloadOn(await read("delivery&id=1")), expected);
        assert.equal(payloadOn(await read(`event&id=${id}`)), expected);
      }
      await clientOf(shop.outbox, { authorize: () => false }).read("delivery&id=1", 403);
    });

    it("stays in its stored form, although the schema would decrypt it", async () => {
      const validate = () => ({ value: { iban: "plain text" } });
      const Sealed = event("iban.changed", { schema: { "~standard": { version: 1, vendor: "test", validate } } });
      const Stored = event<{ iban: string }>("iban.changed");
      await using shop = await openShop(backend, [receiver(Stored, "bank", refuse)]);
      await fire(shop.outbox, Stored({ iban: "ciphertext" }));
      await using outbox = testOutbox({ storage: shop.outbox.storage, receivers: [receiver(Sealed, "bank", refuse)] });
      const { read } = clientOf(outbox, { authorize: () => ({ actor: "ops" }) });
      assert.equal(payloadOn(await read("delivery&id=1")), '{ "iban": "ciphertext" }');
    });

    it("is withheld with its key once the event is erased, even while the delivery runs", async () => {
      await using shop = await openShop(backend, [receiver(Placed, "ship", refuse, BLOCKING)]);
      const id = await fire(shop.outbox, Placed({ id: "personal-key" }));
      const receivers = [{ key: "ship", leaseMs: 3_600_000, blocksOnDead: true }];
      await backendOf(shop.outbox.storage).claimOrdered({ worker: "w", receivers, limit: 1, window: 10 });
      assert.equal((await erase(shop.outbox, { eventIds: [id!] })).running, 1);
      const page = await shop.read("delivery&id=1");
      assert.equal(payloadOn(page), "Withheld: the event was erased.");
      assert.match(page, /Event order\.placed \(erased\) Owed since/);
      assert.doesNotMatch(page, /personal-key/);
    });
  });

  describe(`a blocked key on ${backend}`, () => {
    it("is named on the overview and on the pages of its deliveries, until it is unblocked", async () => {
      const clock = new ManualClock();
      await using shop = await openShop(backend, [receiver(Placed, "ship", refuse, BLOCKING)], clock);
      await fireAll(shop.outbox, orders("a"));
      await deliverPending(shop.outbox);
      assert.match(await shop.read("overview"), /ship Undelivered/, "Nothing waits yet");
      assert.match(await shop.read("delivery&id=1"), /This delivery blocks the key a \. .* Unblock/);

      await fireAll(shop.outbox, orders("a", "a"));
      clock.advance({ minutes: 5 });
      const banner = /ship has 1 blocked key: a waits behind dead delivery 1 \./;
      assert.match(await shop.read("overview"), new RegExp(`${banner.source} .* ship Blocked 5m`));
      assert.match(await shop.read("receiver&key=ship"), new RegExp(`Receiver Blocked .* ${banner.source}`));
      for (const id of [2, 3]) assert.match(await shop.read(`delivery&id=${id}`), /Dead delivery 1 blocks the key a /);
      const { read } = clientOf(shop.outbox, { authorize: () => ({ actor: "guest", readOnly: true }) });
      assert.match(await read("delivery&id=1"), /This delivery blocks the key a .* owed deliveries Attempts/);

      await (await openForm(shop.outbox, "unblock&receiver=ship&key=a"))();
      assert.match(await shop.read("overview"), /ship Behind/);
      for (const id of [1, 2, 3]) assert.doesNotMatch(await shop.read(`delivery&id=${id}`), /blocks the key/);
    });

    it("is still named while its receiver is paused", async () => {
      await using shop = await openShop(backend, [receiver(Placed, "ship", refuse, BLOCKING)]);
      await fireAll(shop.outbox, orders("a", "a"));
      await deliverPending(shop.outbox);
      await pause(shop.outbox, { receiver: "ship" });
      assert.match(await shop.read("overview"), /ship has 1 blocked key.* ship Paused/);
      assert.match(await shop.read("delivery&id=2"), /Dead delivery 1 blocks the key a .* Waiting: .* is paused/);
    });

    it("is one of three that the overview names, out of more", async () => {
      await using shop = await openShop(backend, [receiver(Placed, "ship", refuse, BLOCKING)]);
      // Nothing waits behind the first key.
      await fireAll(shop.outbox, orders("a", "b", "c", "d", "e", "b", "c", "d", "e"));
      await deliverPending(shop.outbox);
      const named = "b waits behind dead delivery 2 , c waits behind dead delivery 3 , d waits behind dead delivery 4";
      assert.match(await shop.read("overview"), new RegExp(`has 4 blocked keys: ${named} , and more\\. See receiver`));
    });

    it("is followed by the others, although it has many targets", async () => {
      const targets = () => Array.from({ length: 12 }, (_, n) => `store-${n}`);
      await using shop = await openShop(backend, [receiver(Placed, "ship", refuse, { ...BLOCKING, targets })]);
      await fireAll(shop.outbox, orders("a", "b", "a", "b"));
      await deliverPending(shop.outbox);
      const banner =
        /2 blocked keys \(24 counting each target\): a is blocked by 12 dead .* and 9 more\), b is blocked/;
      assert.match(await shop.read("overview"), banner);
    });

    it("is counted for each of its targets, with no promise of other keys", async () => {
      const targets = () => ["eu", "us"];
      await using shop = await openShop(backend, [receiver(Placed, "ship", refuse, { ...BLOCKING, targets })]);
      await fireAll(shop.outbox, orders("a", "a"));
      await deliverPending(shop.outbox);
      const overview = await shop.read("overview");
      assert.match(overview, /has 1 blocked key \(2 counting each target\): a is blocked by 2 dead deliveries/);
      assert.doesNotMatch(overview, /and (possibly )?more/);
    });

    it("is counted for each of its targets when the overview names only some keys", async () => {
      const targets = () => ["eu", "us"];
      await using shop = await openShop(backend, [receiver(Placed, "ship", refuse, { ...BLOCKING, targets })]);
      await fireAll(shop.outbox, orders("a", "b", "c", "d", "a", "b", "c", "d"));
      await deliverPending(shop.outbox);
      assert.match(await shop.read("overview"), /has 4 blocked keys \(8 counting each target\): a is .* and more\./);
    });

    it("is blocked only for the target whose delivery died", async () => {
      const ship = receiver(Placed, "ship", (_order, { target }) => target === "eu" ? refuse() : undefined, {
        ...BLOCKING,
        targets: () => ["eu", "us"],
      });
      await using shop = await openShop(backend, [ship]);
      await fireAll(shop.outbox, orders("a#1"));
      await deliverPending(shop.outbox);
      await fireAll(shop.outbox, orders("a#1"));
      // MySQL may skip ids between fires.
      const [eu, us] = (await backendOf(shop.outbox.storage).findDeliveries({})).slice(2).map(({ id }) => id);
      const dead = await shop.read("delivery&id=1");
      assert.match(dead, /This delivery blocks the key a#1 for target eu/);
      assert.match(dead, /or unblock the key for all targets\./);
      assert.match(await shop.read(`delivery&id=${eu}`), /Dead delivery 1 blocks the key a#1 for target eu/);
      assert.doesNotMatch(await shop.read(`delivery&id=${us}`), /blocks/);
      const [, query] = /page=([^"]*)">See the key/.exec(await (await shop.get("delivery&id=1")).text())!;
      assert.deepEqual((await shop.read(query!.replaceAll("&amp;", "&"))).match(/ #\d+ /g), [` #${eu} `]);
    });

    it("is still reported when the dead delivery's event was deleted", async () => {
      await using database = await openBackend(backend);
      const receivers = [receiver(Placed, "ship", refuse, BLOCKING)];
      await using outbox = testOutbox({ storage: database.storage, receivers });
      await fireAll(outbox, orders("a"));
      await deliverPending(outbox);
      await database.query(`delete from ${database.table("events")}`);
      const page = await clientOf(outbox, { authorize: () => ({ actor: "ops" }) }).read("delivery&id=1");
      assert.match(page, /This delivery blocks its key\. Later deliveries wait until you dismiss it\./);
      assert.equal(payloadOn(page), "Withheld: the event was deleted.");
    });

    it("differs from a key that waits for a retry or a due time", async () => {
      await using shop = await openShop(backend, [
        receiver(Placed, "retried", () => Promise.reject(new Error("busy")), {
          ordered: true,
          backoff: DISTANT_BACKOFF,
        }),
        receiver(Placed, "later", () => {}, { ordered: true, due: { days: 1 } }),
      ]);
      await fireAll(shop.outbox, orders("a", "a"));
      await deliverPending(shop.outbox);
      const holdsUp = /Until this delivery ends, it holds up later deliveries of the key a /;
      for (const id of [1, 2]) assert.match(await shop.read(`delivery&id=${id}`), holdsUp);
      for (const id of [3, 4]) assert.doesNotMatch(await shop.read(`delivery&id=${id}`), holdsUp);
      assert.doesNotMatch(await shop.read("overview"), /blocked/i);
    });

    it("is not reported for a dead delivery that nothing can wait behind", async () => {
      const Keyless = event<null>("keyless");
      const receivers: Receiver[] = [
        receiver(Placed, "unordered", refuse),
        receiver(Placed, "continues", refuse, { ordered: true }),
        receiver(Keyless, "declares", () => {}),
        receiver(anyEvent, "keyless", (payload) => payload === null && refuse(), BLOCKING),
      ];
      await using shop = await openShop(backend, receivers);
      await fireAll(shop.outbox, [Placed({ id: "a" }), Keyless(null)]);
      assert.deepEqual(await deliverPending(shop.outbox), { dead: 3, succeeded: 2 });
      await fireAll(shop.outbox, [Placed({ id: "a" }), Keyless(null)]);
      for (const query of ["overview", "delivery&id=1", "delivery&id=2", "delivery&id=5"]) {
        assert.doesNotMatch(await shop.read(query), /block(s|ed) /i, query);
      }
    });
  });
}
