/** Checks owed's signatures against the reference library of Standard Webhooks, which recipients use. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { describe, it } from "node:test";
import { Webhook } from "standardwebhooks";
import { verifyWebhook } from "../../../src/brokers/webhook/mod.ts";
import { signWebhook, webhookKeys } from "../../../src/brokers/webhook/signature.ts";

const [OLD, NEW] = [1, 2].map((byte) => `whsec_${Buffer.alloc(32, byte).toString("base64")}`) as [string, string];
const BODY = '{"name":"Zoë"}';

function headersOf(sign: (seconds: number) => string): Record<string, string> {
  const seconds = Math.floor(Date.now() / 1000);
  return { "webhook-id": "msg_1", "webhook-timestamp": String(seconds), "webhook-signature": sign(seconds) };
}

describe("the reference library", () => {
  it("accepts owed's signature with either secret of a rotation", () => {
    const keys = webhookKeys([NEW, OLD], "sign");
    const headers = headersOf((seconds) => signWebhook(keys, "msg_1", String(seconds), Buffer.from(BODY)));
    for (const secret of [OLD, NEW]) assert.deepEqual(new Webhook(secret).verify(BODY, headers), { name: "Zoë" });
  });

  it("signs requests that owed accepts only with the same secret", async () => {
    const headers = headersOf((seconds) => new Webhook(NEW).sign("msg_1", new Date(seconds * 1000), BODY));
    const request = () => new Request("https://shop.example/hooks", { method: "POST", headers, body: BODY });
    assert.equal((await verifyWebhook(request(), NEW)).id, "msg_1");
    await assert.rejects(verifyWebhook(request(), OLD), /its signature is wrong/);
  });
});
