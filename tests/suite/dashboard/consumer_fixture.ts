import { type Consumer, consumer, event, handle, type Outbox, receiveMessage } from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import type { KeptMessage } from "../../../src/storage/contract/inbox.ts";
import type { Fence } from "../../../src/storage/contract/settlement.ts";
import { DISTANT_BACKOFF } from "./fixture.ts";

export const EMAIL = "ada@example.com";
export const Changed = event<{ step: string; email: string }>("user.changed", { private: ["email"] });

/** An ordered consumer of the topic `users`. Its handler throws the error that `errors` has for a message. */
export function crmOf(outbox: Outbox, name = "crm") {
  const handled: string[] = [];
  const errors = new Map<string, Error>();
  const users = handle(Changed, ({ step }) => {
    if (errors.has(step)) throw errors.get(step);
    handled.push(step);
  });
  const crm: Consumer = consumer(name, {
    outbox,
    ordered: true,
    retry: { maxAttempts: 5, backoff: DISTANT_BACKOFF },
    handlers: { users },
  });
  async function receive(key: string, ...ids: string[]): Promise<void> {
    for (const id of ids) await receiveMessage(crm, { topic: "users", id, key, headers: {}, body: bodyOf(id) });
  }
  return { crm, handled, errors, receive };
}

/** A message of `crm`, as the inbox stores it. */
export function rowOf(messageId: string, key: string | null): KeptMessage {
  return { consumer: "crm", messageId, topic: "users", version: 1, key, headers: {}, body: bodyOf(messageId) };
}

/** Stores a message whose external work began ten minutes ago, and whose lease lasts this long from then. */
export async function beginOutside(outbox: Outbox, row: KeptMessage, leaseMinutes: number): Promise<Fence> {
  const { storage, clock } = coreOf(outbox, "test");
  const startedAt = (clock.now() ?? BigInt(Date.now()) * 1000n) - 600_000_000n;
  const lease = { worker: "worker-1", leaseMs: leaseMinutes * 60_000, maxAttempts: 5, blocksKey: true };
  return (await storage.transaction((tx) => storage.inbox.hold(tx, row, lease, startedAt)))!;
}

function bodyOf(id: string): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ event_id: id, version: 1, payload: { step: id, email: EMAIL } }));
}
