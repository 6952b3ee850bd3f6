import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { type Broker, deadDeliveries, deliverPending, event, fire, publish } from "../../../mod.ts";
import { customerWebhookBroker, verifyWebhook, webhookBroker } from "../../../src/brokers/webhook/mod.ts";
import { decodeEnvelope } from "../../../src/messaging/decode_envelope.ts";
import type { EnvelopeFormat } from "../../../src/messaging/encode_envelope.ts";
import { testOutbox } from "../../../src/testing/mod.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { hookServer } from "../../support/hook_server.ts";
import { HANG_LIMIT_MS } from "../../support/wait_for.ts";
import { secret } from "./customer_webhooks/send.ts";

type Fields = Record<string, string>;

const CLOUD_EVENT = "application/cloudevents+json";
const PLAIN = "application/json";
const Paid = event<{ total: number }>("invoice.paid", { key: () => "invoice-1", version: 2 });
const timeout = { seconds: HANG_LIMIT_MS / 1000 };

/** Each broker, with the fingerprint that 0.7.0 gives its 415. */
const BROKERS: [string, string, (url: string, headers: Fields) => Broker][] = [
  ["webhookBroker", "03661c22", (url, headers) => webhookBroker(url, { secret, headers, timeout })],
  ["customerWebhookBroker", "4d1cca10", (url, headers) =>
    customerWebhookBroker(() => ({ url, secret, headers }), {
      timeout,
      allowAddress: ({ address }) => address === "127.0.0.1",
    })],
];

for (const [name, fingerprint, brokerTo] of BROKERS) {
  const sendTwo = async (format: EnvelopeFormat, headers: Fields, status = 204) => {
    await using server = await hookServer(() => ({ status }));
    const broker = brokerTo(server.url, headers);
    const targets = broker.sendsToTargets ? { targets: () => ["acme"] } : {};
    await using outbox = testOutbox({
      client: createClient({ url: ":memory:" }),
      receivers: [publish(broker, Paid, { format, maxAttempts: 1, ordered: false, ...targets })],
    });
    const logs = await recordLogs();
    for (let count = 0; count < 2; count++) await outbox.transaction((tx) => fire(tx, Paid({ total: 49 })));
    await deliverPending(outbox);
    assert.equal(server.hooked.length, 2);
    assert.doesNotMatch(logs.everything, /s3cret/);
    const request = server.hooked[0]!;
    const warnings = logs.lines("warning", "publishing");
    return { request, type: request.headers["content-type"], warnings, dead: await deadDeliveries(outbox) };
  };

  describe(`the content type of ${name}`, () => {
    it("is the JSON type in headers, in any letter case", async () => {
      const cases: [Fields, string][] = [
        [{}, CLOUD_EVENT],
        [{ "content-type": "" }, CLOUD_EVENT],
        [{ "content-type": PLAIN }, PLAIN],
        [{ "Content-Type": "Application/JSON; charset=utf-8" }, "Application/JSON; charset=utf-8"],
        [{ "content-type": PLAIN, "CONTENT-TYPE": "application/vnd.acme+json" }, "application/vnd.acme+json"],
      ];
      for (const [headers, expected] of cases) {
        const { type, warnings } = await sendTwo("cloudevents", headers);
        assert.deepEqual([type, warnings], [expected, []]);
      }
    });

    it("is not needed by a consumer", async () => {
      const { headers, body } = (await sendTwo("cloudevents", { "content-type": PLAIN })).request;
      const init = { method: "POST", headers: headers as Fields, body: String(body) };
      const message = await verifyWebhook(new Request("http://127.0.0.1/", init), secret);
      const read = decodeEnvelope(message, { maxBytes: 1000, maxDepth: 5 });
      assert.ok("payload" in read);
      assert.deepEqual([read.topic, read.version, read.key, read.payload], [Paid.name, 2, "invoice-1", { total: 49 }]);
    });

    it("stays, with one warning, if a reader could misread the body", async () => {
      const cases: [EnvelopeFormat, string, string][] = [
        ["cloudevents", "text/s3cret", CLOUD_EVENT],
        ["envelope", CLOUD_EVENT, PLAIN],
        ["envelope", "application/vnd.acme+json", PLAIN],
        ["cloudevents-binary", CLOUD_EVENT, PLAIN],
      ];
      for (const [format, wanted, expected] of cases) {
        const { type, warnings } = await sendTwo(format, { "content-type": wanted });
        assert.deepEqual([type, warnings.length], [expected, 1]);
        assert.match(warnings[0]!, /ignores the content-type in headers/);
      }
      assert.deepEqual((await sendTwo("envelope", { "content-type": PLAIN })).warnings, []);
    });

    it("is explained after a 415, in the log and in an error with the same fingerprint", async () => {
      const cases: [EnvelopeFormat, Fields, RegExp][] = [
        ["cloudevents", {}, /set headers: \{ "content-type": "application\/json" \}/],
        ["cloudevents", { "content-type": "application/s3cret+json" }, /remove content-type from headers/],
        ["envelope", {}, /use format: "cloudevents"/],
      ];
      for (const [format, headers, remedy] of cases) {
        const { warnings, dead } = await sendTwo(format, headers, 415);
        assert.deepEqual([warnings.length, dead.map((group) => group.fingerprint)], [1, [fingerprint]]);
        assert.match(warnings[0]!, remedy);
        assert.match(dead[0]!.example.error!, remedy);
      }
    });
  });
}
