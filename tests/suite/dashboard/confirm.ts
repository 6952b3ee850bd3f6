import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  cancelDeliveries,
  consumer,
  deadMessages,
  deliverPending,
  fire,
  fireAll,
  handle,
  type Outbox,
  PermanentFailure,
  receiveMessage,
  receiver,
  replayEvents,
  requeueDead,
} from "../../../mod.ts";
import { fingerprintOf } from "../../../src/operations/shared/fingerprint.ts";
import { Preview, scopeOf } from "../../../src/operations/shared/preview.ts";
import { ManualClock } from "../../../src/testing/mod.ts";
import type { Backend } from "./backends.ts";
import { openForm, openShop, Placed } from "./fixture.ts";
import { recordLogs } from "../outbox/logs.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const mail = receiver(Placed, "mail", () => {});
const place = (outbox: Outbox, length: number) => fireAll(outbox, Array.from({ length }, () => Placed({ id: "a" })));
const statuses = async ({ storage }: Outbox) =>
  (await backendOf(storage).findDeliveries({})).map(({ status }) => status);

function refuse(): never {
  throw new PermanentFailure("refused");
}

export function confirmTests(backend: Backend): void {
  describe(`a confirmed form on ${backend}`, () => {
    it("cancels no delivery that was fired or replayed after the preview", async () => {
      const clock = new ManualClock();
      await using shop = await openShop(backend, [mail], clock);
      const [first] = await place(shop.outbox, 3);
      const submit = await openForm(shop.outbox, "cancel&receiver=mail");
      await place(shop.outbox, 1);
      await deliverPending(shop.outbox, { limit: 2 });
      clock.advance({ seconds: 1 });
      await replayEvents(shop.outbox, [first!]);
      assert.match(await submit(), /Cancelled 1 delivery\. 2 deliveries had already changed/);
      assert.deepEqual(await statuses(shop.outbox), ["pending", "succeeded", "cancelled", "pending"]);
    });

    it("passes no undefined filter", async () => {
      await using shop = await openShop(backend, [mail]);
      await place(shop.outbox, 1);
      const logs = await recordLogs();
      for (const action of ["cancel", "restore", "pause", "resume"]) {
        const submit = await openForm(shop.outbox, `${action}&receiver=mail`);
        await submit();
      }
      for (const action of ["retry", "requeue"]) await shop.read(`${action}&receiver=mail`);
      assert.deepEqual(logs.problems(), []);
    });

    it("cancels the same rows when submitted twice at once", async () => {
      await using shop = await openShop(backend, [mail]);
      await place(shop.outbox, 600);
      const submit = await openForm(shop.outbox, "cancel&receiver=mail");
      await place(shop.outbox, 2);
      await Promise.all([submit(), submit()]);
      assert.deepEqual(await statuses(shop.outbox), [...Array(600).fill("cancelled"), "pending", "pending"]);
    });

    it("dismisses no delivery that died after the preview", async () => {
      const clock = new ManualClock();
      await using shop = await openShop(backend, [receiver(Placed, "mail", refuse)], clock);
      await place(shop.outbox, 2);
      await deliverPending(shop.outbox);
      const submit = await openForm(shop.outbox, "dismiss&receiver=mail");
      clock.advance({ seconds: 1 });
      await requeueDead(shop.outbox, { limit: 1 });
      await place(shop.outbox, 1);
      await deliverPending(shop.outbox);
      assert.match(await submit(), /Dismissed 1 delivery\. 1 delivery had already changed/);
      assert.deepEqual(await statuses(shop.outbox), ["dead", "cancelled", "dead"]);
    });

    it("requeues no delivery that died after the preview", async () => {
      const clock = new ManualClock();
      await using shop = await openShop(backend, [receiver(Placed, "mail", refuse)], clock);
      await place(shop.outbox, 2);
      await deliverPending(shop.outbox);
      await requeueDead(shop.outbox, { limit: 1 });
      const submit = await openForm(shop.outbox, "requeue&receiver=mail");
      await deliverPending(shop.outbox);
      await submit();
      assert.deepEqual(await statuses(shop.outbox), ["dead", "pending"]);
      clock.advance({ seconds: 1 });
      await deliverPending(shop.outbox);
      await submit();
      assert.deepEqual(await statuses(shop.outbox), ["dead", "dead"]);
    });

    it("does not unblock the key's next dead delivery", async () => {
      await using shop = await openShop(backend, [
        receiver(Placed, "ship", refuse, { ordered: true, onDead: "block" }),
      ]);
      await place(shop.outbox, 3);
      await deliverPending(shop.outbox);
      const submit = await openForm(shop.outbox, "unblock&receiver=ship&key=a");
      for (const expected of [/Skipped 1 dead delivery/, /Skipped 0 dead deliveries/]) {
        assert.match(await submit(), expected);
        await deliverPending(shop.outbox);
        assert.deepEqual(await statuses(shop.outbox), ["dead", "dead", "pending"]);
      }
    });

    for (const action of ["replay", "discard"]) {
      it(`does not ${action} later messages`, async () => {
        await using shop = await openShop(backend, []);
        const { storage } = shop.outbox;
        const billing = consumer("billing", { storage, handlers: { orders: handle(Placed, refuse) } });
        const receive = (id: string) => {
          const body = new TextEncoder().encode(JSON.stringify({ event_id: id, version: 1, payload: { id } }));
          return receiveMessage(billing, { topic: "orders", id, key: null, headers: {}, body });
        };
        await receive("previewed");
        const fingerprint = fingerprintOf("PermanentFailure: refused");
        const submit = await openForm(shop.outbox, `${action}&consumer=billing&fingerprint=${fingerprint}`);
        await receive("later");
        await submit();
        await submit();
        const groups = await deadMessages(shop.outbox);
        assert.deepEqual(groups.map(({ count, example }) => [count, example.messageId]), [[1, "later"]]);
      });
    }
  });

  it("a confirmed cancel spares a lower id that commits after the preview", {
    skip: backend === "libsql" && "SQLite has one writer, so ids commit in order",
  }, async () => {
    await using shop = await openShop(backend, [mail]);
    const [fired, commit] = [Promise.withResolvers<unknown>(), Promise.withResolvers<void>()];
    const late = shop.outbox.transaction(async (tx) => {
      // A dedupe key makes fire() wait for the insert, so this delivery gets the lower id.
      fired.resolve(await fire(tx, Placed({ id: "late" }), { dedupeKey: "late" }));
      await commit.promise;
    });
    await fired.promise;
    await place(shop.outbox, 1);
    const submit = await openForm(shop.outbox, "cancel&receiver=mail").finally(commit.resolve);
    await late;
    await submit();
    assert.deepEqual(await statuses(shop.outbox), ["pending", "cancelled"]);
  });

  it("a form carries 100,000 scattered ids, and changes nothing if they are damaged", async () => {
    await using shop = await openShop("libsql", [mail]);
    await place(shop.outbox, 2);
    const { preview } = await Preview.take(shop.outbox, (options) => {
      for (let n = 1; n < 100_000; n++) scopeOf(options).record!(String(n * 1000 + Math.floor(Math.random() * 1000)));
      return cancelDeliveries(shop.outbox, { receivers: ["mail"], reason: "x", limit: 1, ...options });
    });
    const text = preview.encode();
    assert.ok(text.length < 300_000, `${text.length} bytes`);
    const post = (value: string) => shop.post("cancel&receiver=mail", `count=100000&preview=${value}&reason=x`);
    for (const damaged of [text.slice(0, -100), "x", "1.AAAA", "", `99999${text}`, `-${text}`]) {
      assert.equal((await post(damaged)).status, 400);
    }
    assert.deepEqual(await statuses(shop.outbox), ["pending", "pending"]);
    await post(text);
    assert.deepEqual(await statuses(shop.outbox), ["cancelled", "pending"]);
  });
}
