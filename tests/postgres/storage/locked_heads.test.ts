import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { aDelivery, anEvent, range, released } from "../../suite/storage/samples.ts";
import { postgresUrls } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { GivenSchema } from "./given.ts";

for (const { version, url } of postgresUrls()) {
  describe(`rows that receivers' transactions hold past their lease, Postgres ${version}`, () => {
    it("a claim for many receivers scans past the rows that a concurrent claim has locked", async () => {
      await using given = await GivenSchema.migrated(url, "postgres.js 4");
      const { storage } = given;
      const keys = range(150).map((n) => `r${n}`);
      const events = range(300).map(() => anEvent());
      const deliveries = events.map((event, n) => aDelivery(event, { receiverKey: keys[n % 150]! }));
      await storage.transaction((tx) => storage.append(tx, events, deliveries));
      await storage.transaction(async (tx) => {
        const receivers = keys.map((key) => ({ key, leaseMs: 60_000 }));
        await storage.claim({ worker: "other", receivers, limit: 100 }, tx);
        const claimed = await given.claim(100, 60_000, keys);
        assert.deepEqual(claimed.map(({ event }) => event.id), events.slice(100, 200).map(({ id }) => id));
      });
    });

    for (const others of [0, 1, 20, 70]) {
      it(`do not hide later rows from a single-row claim, with ${others + 1} receivers`, async () => {
        await using given = await GivenSchema.migrated(url, "postgres.js 4", 14);
        const { storage } = given;
        const keys = ["stock.reserve", ...Array.from({ length: others }, (_, n) => `other.${n}`)];
        await given.fire(8);
        const held = await given.claim(8, 1);
        const opened = await Promise.all(held.map(({ fence }) => storage.acknowledge(fence, { timeoutMs: 30_000 })));
        const expired = `select from ${given.table("deliveries")} where leased_until < now()`;
        await waitFor(async () => (await given.query(expired)).length === 8, { what: "the leases to expire" });

        assert.deepEqual(await given.claim(1, 60_000, keys), []);
        assert.equal(await storage.nextDue(keys), null, "nobody can have the rows that are locked");
        const [behind] = await given.fire();
        assert.equal(await storage.nextDue(keys), 0);
        const claimed = await given.claim(1, 60_000, keys);
        assert.deepEqual(claimed.map(({ event }) => event.id), [behind!.id]);

        await opened.pop()!.abandon();
        assert.equal(await storage.nextDue(keys), 0, "a row that has lapsed and is free is due");
        for (const one of opened) await one!.finish(released);
      });
    }
  });
}
