import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { deliverPending, fireAll, outboxHealth, PermanentFailure, receiver, unblockKey } from "../../../mod.ts";
import type { Backend } from "./backends.ts";
import { openShop, Placed } from "./fixture.ts";

const BLOCKING = { ordered: true, onDead: "block" } as const;
const orders = (...ids: string[]) => ids.map((id) => Placed({ id }));

function refuse(): never {
  throw new PermanentFailure("refused");
}

/** The keys in the card on a receiver's page. */
function keysOn(page: string): string[] {
  return Array.from(page.matchAll(/ (\w) #\d+ (?:, #\d+ )*Unblock/g), ([, key]) => key!);
}

export function blockedCountTests(backend: Backend): void {
  describe(`the count of a receiver's blocked keys on ${backend}`, () => {
    it("leaves out a key behind which nothing waits, on every page", async () => {
      await using shop = await openShop(backend, [receiver(Placed, "ship", refuse, BLOCKING)]);
      await fireAll(shop.outbox, orders("a", "b", "c", "b", "c"));
      await deliverPending(shop.outbox);
      assert.equal((await outboxHealth(shop.outbox)).blockedKeys, 2);
      assert.match(await shop.read("overview"), /ship has 2 blocked keys: b /);
      const page = await shop.read("receiver&key=ship");
      assert.match(page, /Blocked keys 2 blocked keys Key/);
      assert.deepEqual(keysOn(page), ["b", "c"]);
    });

    it("has each key of a fan-out once, and names only the dead deliveries that still block it", async () => {
      const targets = () => ["eu", "us"];
      await using shop = await openShop(backend, [receiver(Placed, "ship", refuse, { ...BLOCKING, targets })]);
      await fireAll(shop.outbox, orders("a", "a", "a"));
      await deliverPending(shop.outbox);
      await unblockKey(shop.outbox, "ship", "a");
      await deliverPending(shop.outbox);
      const count = String.raw`1 blocked key \(2 counting each target\)`;
      const banner = new RegExp(String.raw`has ${count}: a is blocked by 2 dead deliveries \( #[34] , #[34] \)\.`);
      assert.match(await shop.read("overview"), banner);
      const page = await shop.read("receiver&key=ship");
      assert.match(page, new RegExp(`Blocked keys ${count}`));
      assert.deepEqual(keysOn(page), ["a"]);
    });
  });
}
