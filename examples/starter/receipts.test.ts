// This receiver runs no SQL, so in-memory libSQL is enough. It starts in milliseconds.
import assert from "node:assert/strict";
import process from "node:process";
import { test } from "node:test";
import { createClient } from "@libsql/client";
import { fire } from "@owed/outbox";
import { drainOutbox, testOutbox } from "@owed/outbox/testing";
import { OrderPlaced } from "./events.ts";
import { sendReceipt } from "./receipts.ts";

async function placeAndDeliver(mailUrl = "https://mail.example/send") {
  process.env.MAIL_URL = mailUrl;
  await using outbox = testOutbox({
    client: createClient({ url: ":memory:" }),
    receivers: [sendReceipt],
    settings: { logErrorDetails: false }, // These tests expect failures.
  });
  await outbox.transaction((tx) => fire(tx, OrderPlaced({ id: 1, email: "ada@example.com", cents: 4200 })));
  return await drainOutbox(outbox);
}

test("a receipt is retried with the same idempotency key", async (t) => {
  const keys: (string | null)[] = [];
  t.mock.method(globalThis, "fetch", (_url: string, { headers }: RequestInit) => {
    keys.push(new Headers(headers).get("idempotency-key"));
    return Promise.resolve(new Response(null, { status: keys.length === 1 ? 503 : 202 }));
  });

  assert.deepEqual(await placeAndDeliver(), { failed: 1, succeeded: 1 });
  assert.ok(keys[0]);
  assert.equal(keys[1], keys[0]);
});

test("a rejected receipt is dead at once", async (t) => {
  t.mock.method(globalThis, "fetch", () => Promise.resolve(new Response(null, { status: 401 })));

  assert.deepEqual(await placeAndDeliver(), { dead: 1 });
});

test("no receipt counts as sent without MAIL_URL", async () => {
  assert.deepEqual(await placeAndDeliver(""), { failed: 19, dead: 1 });
});
