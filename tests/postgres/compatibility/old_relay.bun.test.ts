import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import postgres from "postgres";
import { deliverPending, event, receiver } from "@owed/outbox";
import { openShop } from "../firing/from_sql/shop.ts";
import { waitFor } from "../../support/wait_for.ts";

const RELEASE = "926c299";
const root = fileURLToPath(new URL("../../../", import.meta.url));
const hasRelease = spawnSync("git", ["cat-file", "-e", RELEASE], { cwd: root }).status === 0;

it("a relay of 0.3.0 starts after the migration, and leaves events fired from SQL for a newer one", {
  skip: !hasRelease && "this clone lacks the release's commit",
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), "owed-release-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  execFileSync("git", ["archive", "-o", join(folder, "source.tar"), RELEASE, "mod.ts", "src"], { cwd: root });
  execFileSync("tar", ["xf", "source.tar"], { cwd: folder });
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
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
});
