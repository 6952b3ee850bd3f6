import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import { deadDeliveries, deliverPending, event, fire, publish, type Receiver, receiver } from "../../../mod.ts";
import { customerWebhookBroker, webhookBroker } from "../../../src/brokers/webhook/mod.ts";
import { httpTasks } from "../../../src/tasks/http.ts";
import { testOutbox } from "../../../src/testing/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { hookServer } from "../../support/hook_server.ts";

const secret = `whsec_${btoa("0123456789abcdefghijklmnopqrstuv")}`;
const Paid = event<null>("invoice.paid");

const PUBLISHERS: Record<string, (url: string) => Receiver> = {
  webhookBroker: (url) => publish(webhookBroker(url, { secret }), Paid, { maxAttempts: 1 }),
  customerWebhookBroker: (url) => {
    const broker = customerWebhookBroker(() => ({ url, secret }), {
      allowAddress: ({ address }) => address === "127.0.0.1",
    });
    return publish(broker, Paid, { maxAttempts: 1, targets: () => ["acme"] });
  },
};

for (const [name, publisherTo] of Object.entries(PUBLISHERS)) {
  for (const status of [301, 401, 410, 429, 500, 502, 503]) {
    it(`the log and last_error name the status ${status}: ${name}`, async () => {
      await using server = await hookServer(() => ({ status, body: "s3cret" }));
      const client = createClient({ url: ":memory:" });
      await using outbox = testOutbox({ client, receivers: [publisherTo(`${server.url}/s3cret`)] });
      const logs = await recordLogs();
      await outbox.transaction((tx) => fire(tx, Paid(null)));
      await deliverPending(outbox);
      assert.match(logs.problems().join("\n"), new RegExp(`HTTP ${status}`));
      assert.doesNotMatch(logs.everything, /s3cret/);
      assert.doesNotMatch(logs.records.map(({ properties }) => properties.cause).join(), /HTTP/);
      const { rows } = await client.execute("select last_error from owed_deliveries");
      assert.match(String(rows[0]!.last_error), new RegExp(`answered ${status}`));
    });
  }

  it(`dead deliveries are grouped by status: ${name}`, async () => {
    const statuses = [401, 500, 500];
    await using server = await hookServer(() => ({ status: statuses.shift()! }));
    await using outbox = testOutbox({
      client: createClient({ url: ":memory:" }),
      receivers: [publisherTo(server.url)],
    });
    for (let count = 0; count < 3; count++) await outbox.transaction((tx) => fire(tx, Paid(null)));
    await deliverPending(outbox);
    const groups = (await deadDeliveries(outbox)).map(({ count, example }) => [count, example.error?.slice(-12)]);
    assert.deepEqual(groups, [[2, "answered 500"], [1, "answered 401"]]);
  });
}

for (const status of [308, 401]) {
  it(`the log names a task worker's status ${status}`, async () => {
    await using server = await hookServer(() => ({ status, headers: { location: "/elsewhere" } }));
    await using outbox = testOutbox({
      client: createClient({ url: ":memory:" }),
      receivers: [receiver(Paid, "render", () => {}, { site: "task" })],
      tasks: httpTasks({ url: server.url, secret }),
    });
    const logs = await recordLogs();
    await outbox.transaction((tx) => fire(tx, Paid(null)));
    await deliverPending(outbox);
    assert.match(logs.lines("warning").join("\n"), new RegExp(`task backend .*HTTP ${status}`));
    assert.deepEqual(server.hooked.map(({ path }) => path), ["/"]);
  });
}
