import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { attributed, causedBy, event, fire, fireAll, listEvents, type Outbox, pause, receiver } from "../../../mod.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import type { Backend } from "./backends.ts";
import { clientOf, openShop, Placed } from "./fixture.ts";
import { Visitor } from "./visitor.ts";

const KEY = "user-42";
const hooks = receiver(Placed, "hooks", () => {}, { targets: ({ id }) => [id] });
const place = async (outbox: Outbox, id: string) => (await fire(outbox, Placed({ id })))!;
const keysOf = async ({ storage }: Outbox) => (await backendOf(storage).findEvents({})).map(({ key }) => key);

/** Types the key into the form, and arrives at its preview. */
async function preview(outbox: Outbox, key = KEY): Promise<Visitor> {
  const visitor = new Visitor(outbox);
  await visitor.open("erase");
  await visitor.submit({ key });
  return visitor;
}

export function erasureTests(backend: Backend): void {
  describe(`an erasure in the dashboard on ${backend}`, () => {
    it("says what remains, offers to erase it, and never puts the key in a URL", async () => {
      await using shop = await openShop(backend, [hooks]);
      await place(shop.outbox, KEY);
      await attributed({ correlationId: KEY }, () => place(shop.outbox, "order-7"));
      await place(shop.outbox, "order-8");
      await pause(shop.outbox, { receiver: "hooks", target: KEY });
      const visitor = await preview(shop.outbox);
      assert.match(visitor.text, /key user-42 .* Would still be stored 1 other event whose correlation .* 1 paused/);
      await place(shop.outbox, KEY);
      assert.match(
        await visitor.submit(),
        /incomplete Erased 2 records.* 1 matching event .* 1 other event .* 1 paused/,
      );

      await visitor.follow("Erase again");
      assert.match(await visitor.submit(), /Erased 2 records\. More is still stored\. Still stored 1 other event/);
      assert.match(await visitor.follow("Erase these"), /Erase 2 records\? .* To be erased 1 other event whose/);
      assert.match(visitor.text, /may be other people/);
      assert.match(await visitor.submit(), /incomplete .* Still stored 1 paused target/);
      assert.deepEqual(await keysOf(shop.outbox), [null, null, "order-8", null]);
      assert.deepEqual(visitor.history.filter((url) => url.includes(KEY)), []);
    });

    it("offers to resume a target only once its held deliveries are erased", async () => {
      await using shop = await openShop(backend, [hooks]);
      await pause(shop.outbox, { receiver: "hooks", target: KEY });
      await place(shop.outbox, KEY);
      const visitor = await preview(shop.outbox);
      assert.match(visitor.text, /1 paused target .* After the erasure, resume it/);
      assert.doesNotMatch(visitor.text, /Resume in hooks/);
      assert.match(await visitor.submit(), /1 paused target .* Resume in hooks/);
    });

    it("reports a running attempt until its rows are erased", async () => {
      await using shop = await openShop(backend, [hooks]);
      const storage = backendOf(shop.outbox.storage);
      await place(shop.outbox, KEY);
      const visitor = await preview(shop.outbox);
      const [claim] = await storage.claim({ worker: "a", receivers: [{ key: "hooks", leaseMs: 600_000 }], limit: 1 });
      assert.match(await visitor.submit(), /incomplete .* Still stored 1 row that a running attempt was using/);
      await storage.settle([{ fence: claim!.fence, settlement: { kind: "succeeded" } }]);
      assert.match(await visitor.reload(), /incomplete/);
      await visitor.follow("Erase again");
      assert.match(await visitor.submit(), /Erased 2 records\. A search for the erased value found no other row/);
    });

    it("keeps finding the caused events, also after a second submission and in another browser", async () => {
      await using shop = await openShop(backend, [receiver(event("unrelated"), "unrelated", () => {})]);
      const cause = await place(shop.outbox, KEY);
      const effects = Array.from({ length: 300 }, (_, n) => Placed({ id: `effect-${n}` }));
      await causedBy(cause, () => fireAll(shop.outbox, effects));
      const visitor = await preview(shop.outbox);
      assert.match(visitor.text, /left out\. Include them 300 caused events not erased .* and 288 more/);
      await causedBy(cause, () => place(shop.outbox, "late"));
      const submit = visitor.form();
      assert.match(await submit(), /Erased 1 record\..* 301 caused events not erased/);
      assert.match(await submit(), /Erased 0 records\..* 301 caused events not erased/);
      assert.ok(visitor.history.at(-1)!.length < 300);

      const colleague = new Visitor(shop.outbox);
      await colleague.open(visitor.history.at(-1)!);
      await colleague.follow("Erase these");
      assert.doesNotMatch(await colleague.submit(), /caused events? not erased/);
      assert.equal((await listEvents(shop.outbox, { name: "order.placed" })).events.length, 0);
    });

    it("erases the caused events with their cause on request", async () => {
      await using shop = await openShop(backend, [hooks]);
      await causedBy(await place(shop.outbox, KEY), () => place(shop.outbox, "effect"));
      const visitor = await preview(shop.outbox);
      assert.match(await visitor.follow("Include them"), /Events 2 .*are included.* Leave them out/);
      assert.match(await visitor.submit(), /Erased 4 records\. A search/);
      assert.deepEqual(await keysOf(shop.outbox), [null, null]);
    });

    it("shows another browser what remained, but not the key", async () => {
      await using shop = await openShop(backend, [hooks]);
      await attributed({ correlationId: KEY }, () => fireAll(shop.outbox, [Placed({ id: KEY }), Placed({ id: "a" })]));
      const visitor = await preview(shop.outbox);
      const previewUrl = visitor.history.at(-1)!;
      await visitor.submit();
      const colleague = await preview(shop.outbox, "someone else");
      const result = await colleague.open(visitor.history.at(-1)!);
      assert.match(result, /incomplete .* when the erasure ended 1 other event .* Enter it again/);
      assert.match(await colleague.open(previewUrl, 400), /This link has expired/);
      const reader = clientOf(shop.outbox, { authorize: () => ({ actor: "ops", readOnly: true }) });
      await reader.read(`erased&count=1&key=${KEY}`, 403);
    });

    it("offers to erase the new events of a masked key, without revealing it", async () => {
      const Joined = event<{ email: string }>("joined", { key: ({ email }) => email, private: ["email"] });
      await using shop = await openShop(backend, [receiver(Joined, "crm", () => {})]);
      const join = () => fire(shop.outbox, Joined({ email: "ann@mail.example" }));
      await join();
      const visitor = await preview(shop.outbox, (await listEvents(shop.outbox)).events[0]!.key!);
      await join();
      assert.match(await visitor.submit(), /incomplete .* 1 matching event/);
      assert.doesNotMatch(await visitor.follow("Erase again"), /mail\.example/);
      assert.match(await visitor.submit(), /Erased 2 records\. A search .* Copies may remain in .* backups/);
      assert.deepEqual(await keysOf(shop.outbox), [null, null]);
    });
  });
}
