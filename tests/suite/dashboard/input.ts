import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  attributed,
  cancelDeliveries,
  deliverPending,
  dismissDeliveries,
  fire,
  fireAll,
  listPauses,
  outboxHealth,
  pause,
  PermanentFailure,
  receiver,
} from "../../../mod.ts";
import { fingerprintOf } from "../../../src/operations/shared/fingerprint.ts";
import type { Backend } from "./backends.ts";
import { clientOf, openShop, Placed } from "./fixture.ts";
import { Visitor } from "./visitor.ts";

const mail = receiver(Placed, "mail", () => {});
const refusing = receiver(Placed, "mail", () => Promise.reject(new PermanentFailure("refused")));

export function inputTests(backend: Backend): void {
  describe(`the dashboard's search on ${backend}`, () => {
    it("shows every set that a text names, and offers to erase a key or actor", async () => {
      await using shop = await openShop(backend, [receiver(Placed, "1", () => {}, { targets: () => ["1"] })]);
      const ids = [
        await fire(shop.outbox, Placed({ id: "1" })),
        await attributed({ correlationId: "1" }, () => fire(shop.outbox, Placed({ id: "correlated" }))),
        await attributed({ actor: "1" }, () => fire(shop.outbox, Placed({ id: "acted" }))),
      ];
      const visitor = new Visitor(shop.outbox);
      const sets = [
        `Events with this key Open Erase .*${ids[0]}`,
        `Events with this correlation id Open .*${ids[1]}`,
        `Events with this actor Erase .*${ids[2]}`,
        "The target with this name Open Delivery 1 Open The receiver with this name Open",
      ];
      assert.match(await visitor.open("search&q=1"), new RegExp(sets.join(".*")));
      assert.match(await visitor.follow("Erase"), /Erase 2 records\? .* key 1 /);
      const reader = clientOf(shop.outbox, { authorize: () => ({ actor: "ops", readOnly: true }) });
      assert.doesNotMatch(await reader.read("search&q=1"), /Erase/);
    });

    it("shows an event beside those that have its id as their key, and says when a set is cut short", async () => {
      await using shop = await openShop(backend, [mail]);
      const id = (await fire(shop.outbox, Placed({ id: "first" })))!;
      await fireAll(shop.outbox, Array.from({ length: 11 }, () => Placed({ id })));
      assert.match(await shop.read(`search&q=${id}`), /event with this id .* with this key .* newest 10 are shown/);
    });

    it("says that it found nothing, and when an id looks cut short", async () => {
      await using shop = await openShop(backend, [mail]);
      const id = (await fire(shop.outbox, Placed({ id: "a" })))!;
      assert.match(await shop.read("search&q=absent"), /Erase personal data Nothing found Matches are exact/);
      assert.match(await shop.read(`search&q=${id.slice(0, -1)}`), /Results Nothing found That is not an event id/);
    });
  });

  describe(`the dashboard's input on ${backend}`, () => {
    it("accepts ids as they are pasted", async () => {
      await using shop = await openShop(backend, [refusing]);
      const id = (await fire(shop.outbox, Placed({ id: "a" })))!;
      await deliverPending(shop.outbox);
      const open = (query: string, text: string) => new Visitor(shop.outbox).open(query + encodeURIComponent(text));
      for (const text of [` ${id.toUpperCase()}\n`, `"${id}",`, `eventId=${id}`, `{${id}}`, id.replaceAll("-", "")]) {
        for (const query of ["event&id=", "search&q="]) {
          assert.match(await open(query, text), /order\.placed .* Payload/, text);
        }
        assert.match(await open("deliveries&event=", text), /#1 mail/, text);
        assert.match(await open("erase&event=", text), /Erase 2 records\?/, text);
      }
      for (const text of ["#1", " 1 ", "Delivery 1", '"1"']) {
        for (const query of ["delivery&id=", "search&q="]) {
          assert.match(await open(query, text), /Delivery 1 All/, text);
        }
        assert.match(await open("requeue&delivery=", text), /Requeue 1 delivery\?/, text);
      }
      const fingerprint = `fingerprint ${fingerprintOf("PermanentFailure: refused").toUpperCase()}`;
      assert.match(await open("deliveries&fingerprint=", fingerprint), /#1 mail/);
    });

    it("explains a mistyped id in plain words", async () => {
      await using shop = await openShop(backend, [mail]);
      const [id, other] = await fireAll(shop.outbox, [Placed({ id: "a" }), Placed({ id: "b" })]);
      const cases = [
        [`event&id=${id!.slice(1)}`, 404, /not an event id/],
        [`deliveries&event=${id}0`, 400, /not an event id/],
        ["erase&event=order-7", 400, /not an event id/],
        [`erase&event=${id}+${other}`, 400, /Paste one whole id/],
        ["delivery&id=1x", 404, /not a delivery id/],
        ["cancel&delivery=1,x", 400, /not a delivery id/],
        ["deliveries&fingerprint=3f2a", 400, /not a fingerprint/],
        ["requeue&receiver=mail&fingerprint=3f2a", 400, /not a fingerprint/],
        ["events&after=0199", 400, /link to a later page is damaged/],
        ["deliveries&after=x", 400, /link to a later page is damaged/],
      ] as const;
      for (const [query, status, message] of cases) assert.match(await shop.read(query, status), message);
    });

    it("refuses a blank reason, as the operations do", async () => {
      await using shop = await openShop(backend, [refusing]);
      await fire(shop.outbox, Placed({ id: "a" }));
      await deliverPending(shop.outbox);
      for (const reason of ["", " \t ", "\u00a0", "\u200b"]) {
        for (const action of ["dismiss", "cancel"]) {
          const response = await shop.post(`${action}&receiver=mail`, `count=1&reason=${encodeURIComponent(reason)}`);
          assert.deepEqual([response.status, (await response.text()).includes("Enter a reason.")], [400, true]);
        }
        for (const operation of [dismissDeliveries, cancelDeliveries]) {
          await assert.rejects(operation(shop.outbox, { receivers: ["mail"], reason }), /reason must be a non-empty/);
        }
      }
      assert.equal((await outboxHealth(shop.outbox)).dead, 1);
    });

    it("counts as resumed only what no other pause holds", async () => {
      const hooks = receiver(Placed, "hooks", () => {}, { targets: () => ["acme"] });
      await using shop = await openShop(backend, [mail, hooks, receiver(Placed, "crm", () => {})]);
      const acme = { receiver: "hooks", target: "acme" };
      for (const target of [{ lane: "default" }, { receiver: "mail" }, { receiver: "crm" }, acme]) {
        await pause(shop.outbox, target);
      }
      const visitor = new Visitor(shop.outbox);
      assert.match(await visitor.open("resume&receiver=crm"), /End this pause\? .* still holds 1 receiver/);
      assert.match(await visitor.submit(), /Ended the pause\. Another pause still holds 1 receiver\./);
      assert.match(await visitor.open("resume&lane=default"), /Resume 2 receivers\?/);
      assert.match(await visitor.submit(), /Resumed 2 receivers\. Another pause still holds 1 receiver\./);
      await pause(shop.outbox, { receiver: "hooks" });
      await visitor.open("resumeTarget&receiver=hooks&target=acme");
      assert.match(await visitor.submit(), /Ended the pause\. Another pause still holds 1 target\./);
      await visitor.open("resume&receiver=hooks");
      assert.match(await visitor.submit(), /Resumed 1 receiver\. hooks/);
      assert.deepEqual((await listPauses(shop.outbox)).map(({ name }) => name), ["mail"]);
    });
  });
}
