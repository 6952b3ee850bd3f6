import assert from "node:assert/strict";
import type { IncomingMessage } from "../../../mod.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";

/** Stores a message of `billing` as parked and due, without an attempt. */
export async function parkDue(storage: Backend, { topic, headers, body }: IncomingMessage): Promise<void> {
  const { event_id: messageId, aggregate_id: key = null, version = 1 } = JSON.parse(new TextDecoder().decode(body));
  const row = { consumer: "billing", messageId, topic, version, key, headers, body };
  assert.ok(await storage.inbox.park(row, { attempts: 0, maxAttempts: 20, wait: { ms: 0 }, error: null }));
}
