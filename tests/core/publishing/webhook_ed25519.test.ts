import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHmac, createPrivateKey, sign } from "node:crypto";
import { describe, it } from "node:test";
import { verifyWebhook, webhookBroker, WebhookRefused } from "../../../src/brokers/webhook/mod.ts";

// The key pair of test 1 in RFC 8032, section 7.1, and the public key of test 2.
const SEED = "9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60";
const PUBLIC = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a";
const OTHER_PUBLIC = "3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c";
const PKCS8_PREFIX = "302e020100300506032b657004220420";

const encode = (prefix: string, hex: string) => prefix + Buffer.from(hex, "hex").toString("base64");
const [publicKey, otherKey, secret] = [encode("whpk_", PUBLIC), encode("whpk_", OTHER_PUBLIC), encode("whsec_", SEED)];
const [id, body] = ["msg_1", '{"type":"contact.created","data":{"name":"Zoë"}}'];
const seconds = Math.floor(Date.now() / 1000);
const content = Buffer.from(`${id}.${seconds}.${body}`);
const privateKey = createPrivateKey({ key: Buffer.from(PKCS8_PREFIX + SEED, "hex"), format: "der", type: "pkcs8" });
const v1a = `v1a,${sign(null, content, privateKey).toString("base64")}`;
const v1 = (hex: string) => `v1,${createHmac("sha256", Buffer.from(hex, "hex")).update(content).digest("base64")}`;
const wrong = (byte: number) => `v1a,${Buffer.alloc(64, byte).toString("base64")}`;

function request(signature: string, changed: Record<string, string> = {}, sent = body): Request {
  const headers = { "webhook-id": id, "webhook-timestamp": `${seconds}`, "webhook-signature": signature, ...changed };
  return new Request("https://shop.example/hooks", { method: "POST", headers, body: sent });
}

function assertRefused(sent: Request, keys: string | string[], reason = /its signature is wrong/): Promise<void> {
  return assert.rejects(
    verifyWebhook(sent, keys),
    (error) => error instanceof WebhookRefused && error.status === 401 && reason.test(error.message),
  );
}

describe("a webhook with an ed25519 signature", () => {
  it("is verified with the sender's public key", async () => {
    const message = await verifyWebhook(request(v1a), publicKey);
    assert.deepEqual([message.id, new TextDecoder().decode(message.body)], [id, body]);
  });

  it("is accepted during a rotation, also between the two kinds of key", async () => {
    assert.equal((await verifyWebhook(request(`${wrong(1)} ${v1(SEED)} ${v1a}`), publicKey)).id, id);
    for (const signature of [v1a, v1(SEED)]) {
      assert.equal((await verifyWebhook(request(signature), [otherKey, secret, publicKey])).id, id);
    }
  });

  it("is refused if its key, id, timestamp, body or signature differs", async () => {
    await assertRefused(request(v1a), otherKey);
    await assertRefused(request(v1a, { "webhook-id": "msg_2" }), publicKey);
    await assertRefused(request(v1a, { "webhook-timestamp": `${seconds - 1}` }), publicKey);
    await assertRefused(request(v1a, {}, `${body} `), publicKey);
    for (const signature of [wrong(0), wrong(255), "v1a,AAAA", v1a.replace("v1a", "v1")]) {
      await assertRefused(request(signature), publicKey);
    }
    // These bytes are no point on the curve.
    await assertRefused(request(v1a), encode("whpk_", "02".padEnd(64, "0")));
  });

  it("never uses a public key as an HMAC secret", async () => {
    await assertRefused(request(v1(PUBLIC)), [publicKey, secret]);
  });

  it("has only its first 16 signatures checked", async () => {
    const after = (count: number) => request([...Array(count).fill(wrong(1)), v1a].join(" "));
    assert.equal((await verifyWebhook(after(15), publicKey)).id, id);
    await assertRefused(after(16), publicKey);
  });

  it("names the kind of key that a signature needs", async () => {
    await assertRefused(request(v1a), secret, /needs the sender's public key, "whpk_/);
    await assertRefused(request(v1(SEED)), publicKey, /needs the sender's secret, "whsec_/);
  });

  it("rejects a malformed or misplaced key without revealing it", async () => {
    const says = (key: string, reason: RegExp) => (error: unknown) =>
      error instanceof TypeError && reason.test(error.message) && !error.message.includes(key.slice(5));
    for (const key of ["whpk_s3cret", encode("whpk_", SEED + PUBLIC), encode("whpk_", "00".repeat(32))]) {
      await assert.rejects(verifyWebhook(request(v1a), key), says(key, /a public key must be "whpk_" and/));
    }
    const whsk = encode("whsk_", SEED + PUBLIC);
    await assert.rejects(verifyWebhook(request(v1a), whsk), says(whsk, /private key; pass its public key/));
    for (const key of [whsk, publicKey]) {
      const create = () => webhookBroker("https://partner.example", { secret: key });
      assert.throws(create, says(key, /does not sign with ed25519 keys; pass a secret of "whsec_"/));
    }
  });
});
