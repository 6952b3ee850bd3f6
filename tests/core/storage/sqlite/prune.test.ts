import assert from "node:assert/strict";
import { it } from "node:test";
import type { PruneRule } from "../../../../src/storage/sql/dialect.ts";
import { firedInVain, ofArm, request } from "../../../suite/storage/prune.ts";
import { aDelivery, anEvent, succeeded } from "../../../suite/storage/samples.ts";
import { pruneAmong } from "../../../suite/storage/stale_prune.ts";
import { GivenFile } from "./given.ts";
import { choose, pruneQueries } from "../../../../src/operations/prune/queries.ts";
import { replayQueries } from "../../../../src/operations/replay/queries.ts";

const arms = Object.keys(ofArm) as PruneRule[];
const later = () => BigInt(Date.now() + 100 * 86_400_000) * 1000n;

it("keeps an event reopened after selection, libSQL", async () => {
  await using given = await GivenFile.migrated();
  const storage = given.storage();
  const keys = ["a", "b", "c", "d", "e"];
  for (const rule of arms) {
    for (const maxRows of [100, 3]) {
      const event = anEvent(ofArm[rule]);
      const newDeliveries = keys.map((receiverKey) => aDelivery(event, { receiverKey }));
      await storage.transaction((tx) => storage.append(tx, [event], newDeliveries));
      const receivers = keys.map((key) => ({ key, leaseMs: 60_000 }));
      const claimed = await storage.claim({ worker: "w", limit: 100, receivers });
      await storage.settle(claimed.map(({ fence }) => ({ fence, settlement: succeeded })));
      const asked = request(rule, { maxRows });
      const candidates = await storage.queries(pruneQueries).candidates(asked, later());
      const choice = choose(candidates, asked);
      assert.deepEqual([choice.ids, choice.part], [[event.id], maxRows === 3 ? 3 : null]);
      await storage.queries(replayQueries).reopen([{
        eventId: event.id,
        deliveries: [aDelivery(event, { receiverKey: "c" })],
      }]);
      const batch = await pruneAmong(storage, candidates, asked, later());
      assert.deepEqual([batch.events, batch.deliveries], [0, 0], `${rule}, ${maxRows} rows`);
      assert.equal((await storage.findDeliveries({ eventId: event.id })).length, 5);
      assert.notEqual(batch.next, "");
      const client = given.client();
      await client.executeMultiple("delete from owed_events; delete from owed_deliveries");
    }
  }
});

it("rechecks for a blocked key before deleting an event, libSQL", async () => {
  await using given = await GivenFile.migrated();
  const storage = given.storage();
  const id = await firedInVain(storage);
  for (const maxRows of [100, 2]) {
    const asked = request("ordinary", { maxRows });
    const candidates = await storage.queries(pruneQueries).candidates(asked, later());
    const choice = choose(candidates, asked);
    assert.deepEqual(choice.ids, [id]);
    const { events, deliveries } = await pruneAmong(
      storage,
      candidates,
      { ...asked, blockingReceivers: ["b"] },
      later(),
    );
    assert.deepEqual([events, deliveries], [0, 0], `${maxRows} rows`);
  }
});
