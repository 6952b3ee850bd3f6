import assert from "node:assert/strict";
import { it } from "node:test";
import { runConsumer, type Subscription } from "../../../mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { postgresUrls } from "../../support/databases.ts";
import { waitFor } from "../../support/wait_for.ts";
import { Shop } from "./restored_shop.ts";

it("a consumer logs a missing privilege as an error, and continues after the repair", async () => {
  await using shop = await Shop.migrated(postgresUrls().at(-1)!.url);
  await shop.run("revoke insert, update on {}.inbox from {}_relay");
  const logs = await recordLogs();
  const body = new TextEncoder().encode(JSON.stringify({ event_id: "1", version: 1, payload: { state: "paid" } }));
  const message = { topic: "orders", id: null, key: null, headers: {}, body };
  const subscription: Subscription = {
    name: "one message",
    async run(_queues, receive) {
      await assert.rejects(receive(message), /permission denied/);
      await waitFor(() => logs.everything.includes("could not claim"), { what: "a claim to fail" });
      await shop.run("grant insert, update on {}.inbox to {}_relay");
      await receive(message);
    },
  };
  await runConsumer(shop.consumerOn(shop.open("relay")), subscription);
  assert.match(logs.lines("error").join("\n"), /could not record a message.*42501.*needs a repair/);
  assert.match(logs.lines("error").join("\n"), /could not claim.*42501.*needs a repair/);
  assert.deepEqual(shop.seen, ["paid"]);
});
