import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { deliverOne, deliverPending, deliverTask, pruneEvents, runConsumer, runRelay } from "../../../mod.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { postgresUrls } from "../../support/databases.ts";
import { change, consume, drivers, levelsOf, Shop, startAndStopRelay } from "./restored_shop.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const { url } = postgresUrls().at(-1)!;
const ENABLE = "alter table {}.events enable row level security";
const OWN = "alter table {}.events owner to {}_relay";
const TENANT = "scope->>'tenant' = current_setting('app.tenant', true)";

function policy(...definitions: string[]): string {
  return definitions.map((definition, n) => `create policy "Policy ${n}" on {}.events ${definition}`).join("; ");
}

const CASES: readonly [title: string, sql: string, level?: string][] = [
  ["a member of the owner", OWN],
  ["BYPASSRLS", "alter role {}_relay_login bypassrls"],
  ["an inherited policy beside a tenant filter", policy("to {}_relay using (true)", `using (${TENANT})`)],
  ["a policy that tests the role", policy("using ((select pg_has_role('{}_relay', 'member')))")],
  ["another role's restrictive policy", policy("using (true)", "as restrictive to {}_producer using (false)")],
  [
    "policies for only the needed commands",
    policy("for select using (true)", "for update using (true)", "for delete using (true)"),
    "info",
  ],
  ["a tenant filter that exempts the role", policy(`using (current_user = '{}_relay_login' or ${TENANT})`), "info"],
  [
    "a condition that every row meets",
    policy("using (id is not null and name <> '' and recorded_at <= now())"),
    "info",
  ],
  ["a tenant filter", policy(`using (${TENANT})`), "warning"],
  ["a filter on a setting that is not defined", policy("using (actor = current_setting('app.actor'))"), "warning"],
  ["forced security for the owner", `${OWN}; alter table {}.events force row level security`, "error"],
  ["a policy for another role", policy("to {}_producer using (true)"), "error"],
  ["a policy for signed-in users", policy("using (current_setting('app.user', true) is not null)"), "error"],
  ["a restrictive policy", policy("using (true)", "as restrictive using (false)"), "error"],
];

describe("row-level security", () => {
  for (const [title, sql, level] of CASES) {
    it(`with ${title}: ${level ?? "no finding"}`, async () => {
      await using shop = await Shop.migrated(url);
      await change(shop.open("owner"), "paid");
      await shop.run(`${ENABLE}; ${sql}`);
      const relay = shop.open("relay");
      assert.deepEqual(await levelsOf(relay, "P002"), level ? [level] : []);
      if (level === "error") await assert.rejects(startAndStopRelay(relay), /row-level security on \S+events denies/);
      else await startAndStopRelay(relay);
      if (level === "error" || level === "warning") await shop.repair(relay, "P002");
      assert.deepEqual(await deliverPending(relay), { succeeded: 1 });
    });
  }

  it("a hidden event's deliveries are neither cancelled nor pruned", async () => {
    await using shop = await Shop.migrated(url);
    const relay = shop.open("relay");
    await change(shop.open("owner"), "paid");
    await deliverPending(relay);
    await change(shop.open("owner"), "packed");
    await shop.run(`${ENABLE}; ${policy(`using (${TENANT})`)}`);
    const expired = { olderThan: { hours: 1 }, now: new Date(Date.now() + 2 * 3_600_000) };
    assert.deepEqual(await pruneEvents(relay, expired), { events: 0, deliveries: 0 });
    assert.equal((await deliverPending(relay)).cancelled, undefined);
    await shop.repair(relay, "P002");
    assert.deepEqual(await deliverPending(relay, { now: expired.now }), { succeeded: 1 });
    assert.deepEqual(shop.seen, ["paid", "packed"]);
  });

  for (const [name, connect] of Object.entries(drivers)) {
    it(`on every table stops every entry point until it is repaired, with ${name}`, async () => {
      await using shop = await Shop.migrated(url, connect);
      await change(shop.open("owner"), "paid");
      const tables = await shop.run("select tablename from pg_tables where schemaname = '{}'");
      for (const { tablename } of tables) await shop.run(`alter table {}.${tablename} enable row level security`);
      const relay = shop.open("relay");
      const billing = shop.consumerOn(relay);
      assert.equal((await backendOf(relay.storage).rowSecurity("consumer")).length, tables.length);
      for (
        const start of [
          () => startAndStopRelay(relay),
          () => deliverPending(relay),
          () => deliverOne(relay, "1"),
          () => deliverTask(relay, { v: 1, deliveryId: "1", claimedBy: "relay", claimedAt: "1" }),
          () => consume(billing, "early"),
          () => runConsumer(billing, inProcessBroker()),
        ]
      ) await assert.rejects(start, /row-level security.*create policy/s);
      await shop.repair(relay, "P002");
      await startAndStopRelay(relay);
      await deliverPending(relay);
      await consume(billing, "billed");
      assert.deepEqual(shop.seen, ["paid", "billed"]);
    });
  }

  it("on pauses alone is reported, but stops nothing", async () => {
    await using shop = await Shop.migrated(url);
    await shop.run("alter table {}.pauses enable row level security");
    const relay = shop.open("relay");
    await change(relay, "paid");
    assert.deepEqual(await levelsOf(relay, "P002"), ["error"]);
    assert.deepEqual(await deliverPending(relay), { succeeded: 1 });
  });

  it("makes a relay unready if it is enabled after startup", async () => {
    await using shop = await Shop.migrated(url);
    const relay = shop.open("relay");
    const stop = new AbortController();
    await runRelay(relay, {
      signal: stop.signal,
      onReady: async () => {
        await shop.run(ENABLE);
        const response = await patientHealthApp(relay).fetch(new Request("http://localhost/readyz"));
        assert.equal(response.status, 503);
        assert.match(await response.text(), /row-level security/);
        stop.abort();
      },
    });
  });
});
