// Passes the turn among the messages of a key; `storage/sql/queries/message_order.ts` describes how it is stored.
//
// Whatever ends a blocking message or adds a waiting one calls `advanceKey` after its commit. Of two that race, the later
// sees both changes. If a process dies in between, `advanceStalledKeys` finds the key.

import type { Core } from "../../core.ts";
import {
  type MessageKey,
  messageOrderQueries,
  type QueuedMessage,
  WAITS_FOR_KEY,
} from "../../storage/sql/queries/message_order.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";

/** An outbox or a consumer. */
type Owner = Pick<Core, "storage" | "clock">;

/** Keeps other transactions from adding a message to the key's queue or passing its turn, until `tx` ends. */
export function lockKey({ storage }: Owner, tx: StorageTransaction, { consumer, key }: MessageKey): Promise<void> {
  return storage.serialize(tx, [JSON.stringify(["inbox", consumer, key])]);
}

/** Makes the key's oldest waiting message due, if it is that message's turn. Returns whether it did. */
export async function advanceKey(owner: Owner, key: MessageKey): Promise<boolean> {
  const { storage, clock } = owner;
  // Usually nothing waits, which needs no transaction.
  if (nextTurn(await storage.queries(messageOrderQueries).first(key)) === undefined) return false;
  return await storage.transaction(async (tx) => {
    await lockKey(owner, tx, key);
    const turn = nextTurn(await storage.queries(messageOrderQueries).first(key, tx));
    if (turn === undefined) return false;
    if (
      turn.from && !await storage.queries(messageOrderQueries).reschedule(turn.from, WAITS_FOR_KEY, clock.now(), tx)
    ) return false;
    return await storage.queries(messageOrderQueries).reschedule(turn.to, null, clock.now(), tx);
  });
}

/** Advances every key whose oldest message is waiting, of one consumer or of all. Returns whether any became due. */
export async function advanceStalledKeys(owner: Owner, consumer?: string): Promise<boolean> {
  let hasAdvanced = false;
  for (const key of await owner.storage.queries(messageOrderQueries).stalledKeys(consumer)) {
    if (await advanceKey(owner, key)) hasAdvanced = true;
  }
  return hasAdvanced;
}

/**
 * Decides whose turn is next, from a key's first two messages. A replayed message takes the turn from a later one that
 * is between two attempts, because that one may be failing for lack of it.
 */
function nextTurn([first, second]: readonly QueuedMessage[]): { from?: QueuedMessage; to: QueuedMessage } | undefined {
  if (first === undefined) return undefined;
  if (first.availableAt === WAITS_FOR_KEY) return { to: first };
  const isSecondOlder = second?.availableAt === WAITS_FOR_KEY && BigInt(second.id) < BigInt(first.id);
  return isSecondOlder && !first.isClaimed ? { from: first, to: second } : undefined;
}
