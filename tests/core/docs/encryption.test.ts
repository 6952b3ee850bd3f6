/** Runs the code of docs/guides/encryption.md. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { createClient } from "@libsql/client";
import { createOutbox, deliverPending, requeueDead } from "../../../mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { temporaryFile } from "../../support/databases.ts";
import { writeExample } from "../../support/doc_module.ts";

const ANN = "änn.private@example.com";
const BOB = "bob.private@example.com";
const newKey = (): string => randomBytes(32).toString("base64");

async function openApplication() {
  using example = writeExample("docs/guides/encryption.md");
  const guide = await import(example.path);
  const keys: Map<string, string> = guide.keys.set("first", newKey());
  const cleanup = new AsyncDisposableStack();
  const file = cleanup.use(temporaryFile());
  const client = cleanup.adopt(createClient({ url: file.url }), (client) => client.close());
  const mail = { sent: [] as string[], bounces: false };
  const invitations = guide.invitations((address: string) => {
    if (mail.bounces) return Promise.reject(new Error(`${address} bounced`));
    mail.sent.push(address);
    return Promise.resolve();
  });
  const outbox = cleanup.use(createOutbox({ storage: libsqlStorage(client), receivers: [invitations] }));
  await outbox.storage.migrate();
  const folder = dirname(file.path);
  let days = 0;
  return {
    guide,
    keys,
    mail,
    outbox,
    invite: (userId: string, email: string, keyId = "first") =>
      outbox.transaction((tx) => guide.invite(tx, userId, email, keyId)),
    /** Makes one attempt at each delivery, after any backoff. */
    deliver: () => deliverPending(outbox, { limit: 10, now: new Date(Date.now() + ++days * 86_400_000) }),
    /** Searches the bytes of the database and of its write-ahead log. */
    stores: (text: string) => readdirSync(folder).some((name) => readFileSync(join(folder, name)).includes(text)),
    [Symbol.asyncDispose]: () => cleanup.disposeAsync(),
  };
}

describe("the encryption guide", () => {
  it("stores the plaintext nowhere, even if an error quotes it", async () => {
    await using app = await openApplication();
    await app.invite("ann", ANN);
    app.mail.bounces = true;
    assert.deepEqual(await app.deliver(), { failed: 1 });
    app.mail.bounces = false;
    await app.deliver();
    assert.deepEqual(app.mail.sent, [ANN]);
    assert.ok(app.stores('"userId":"ann"'));
    assert.ok(app.stores("Cannot send the invitation"));
    assert.ok(!app.stores("private@example.com"));
    assert.ok(!app.stores(app.keys.get("first")!));
  });

  it("delivers events from before and after a rotation", async () => {
    await using app = await openApplication();
    await app.invite("ann", ANN);
    app.keys.set("second", newKey());
    await app.invite("bob", BOB, "second");
    await app.deliver();
    assert.deepEqual(app.mail.sent, [ANN, BOB]);
  });

  it("retries a delivery, and refuses to fire, while a deploy lacks the key", async () => {
    await using app = await openApplication();
    await app.invite("ann", ANN);
    const key = app.keys.get("first")!;
    app.keys.clear();
    assert.deepEqual(await app.deliver(), { failed: 1 });
    await assert.rejects(app.invite("bob", BOB), /Key first is missing/);
    app.keys.set("first", key);
    await app.deliver();
    assert.deepEqual(app.mail.sent, [ANN]);
  });

  for (const [fault, value] of [["missing", ""], ["wrong", newKey()]] as const) {
    it(`requeues a delivery that died of a ${fault} key`, async () => {
      await using app = await openApplication();
      await app.invite("ann", ANN);
      const key = app.keys.get("first")!;
      app.keys.set("first", value);
      for (let attempt = 1; attempt < 20; attempt++) assert.deepEqual(await app.deliver(), { failed: 1 });
      assert.deepEqual(await app.deliver(), { dead: 1 });
      app.keys.set("first", key);
      await requeueDead(app.outbox, { receivers: ["email.invitation"] });
      await app.deliver();
      assert.deepEqual(app.mail.sent, [ANN]);
    });
  }

  it("cancels only the deliveries whose key was destroyed", async () => {
    await using app = await openApplication();
    app.keys.set("ann", newKey());
    await app.invite("ann", ANN, "ann");
    await app.invite("bob", BOB);
    app.keys.set("ann", "destroyed");
    assert.deepEqual(await app.deliver(), { cancelled: 1, succeeded: 1 });
    assert.deepEqual(app.mail.sent, [BOB]);
  });

  it("encrypts a value differently each time, and for one user only", async () => {
    await using app = await openApplication();
    const { encrypt, decrypt } = app.guide;
    const encrypted = await encrypt(ANN, "ann", "first");
    assert.notEqual((await encrypt(ANN, "ann", "first")).data, encrypted.data);
    await assert.rejects(decrypt(encrypted, "bob"), { name: "OperationError" });
  });
});
