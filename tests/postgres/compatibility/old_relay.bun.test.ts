import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import postgres from "postgres";
import { deliverPending, event, receiver } from "@owed/outbox";
import { openShop } from "../firing/from_sql/shop.ts";
import { commits, isSince, releases } from "../../suite/compatibility/releases.ts";
import { releasedSource, skipWithout } from "../../support/released_source.ts";
import { waitFor } from "../../support/wait_for.ts";

for (const release of releases.filter((release) => isSince(release, "0.3.0"))) {
  it(`a relay of ${release} starts after the migration, and leaves events fired from SQL to one with the intake`, {
    skip: skipWithout(commits[release]),
  }, () => runOldRelay(commits[release]));
}

async function runOldRelay(commit: string): Promise<void> {
  using source = releasedSource(commit);
  const { folder } = source;
  const old = await import(join(folder, "mod.ts"));
  const { postgresStorage } = await import(join(folder, "src/storage/postgres/mod.ts"));
  const { drainOutbox } = await import(join(folder, "src/testing/mod.ts"));

  const seen: unknown[] = [];
  await using shop = await openShop([receiver(event("orders.placed"), "see", () => assert.fail("the old relay's"))]);
  const { schema, sql, url } = shop;
  await using oldOutbox = old.createOutbox({
    storage: postgresStorage((options: object) => postgres(url, options), { schema }),
    receivers: [old.receiver(old.event("orders.placed"), "see", (payload: unknown) => void seen.push(payload))],
  });
  const eventId = await shop.fireSql(`'orders.placed', '1'`);
  // A delivery that nobody announces shows that the search for orphans ran.
  await sql.unsafe(`insert into ${schema}.deliveries (event_id, receiver_key, max_attempts, available_at, owed_since)
    values ('${eventId}', 'unlisted', 1, now(), now())`);
  // A drain runs a relay's search for orphans without its grace period.
  await drainOutbox(oldOutbox);
  const statusOf = async (key: string) =>
    (await shop.outbox.storage.findDeliveries({ eventId })).find(({ receiverKey }) => receiverKey === key)?.status;
  assert.equal(await statusOf("unlisted"), "orphaned");
  assert.equal(await statusOf("owed.fire"), "pending");
  assert.deepEqual((await old.checkOutbox(oldOutbox)).filter(({ level }: { level: string }) => level === "error"), []);

  assert.deepEqual(await deliverPending(shop.outbox, { limit: 1 }), { succeeded: 1 });
  const relay = old.runRelay(oldOutbox);
  await waitFor(async () => await statusOf("see") === "succeeded", { what: "the delivery" });
  assert.deepEqual(seen, [1]);
  await oldOutbox.close();
  await relay;
}
