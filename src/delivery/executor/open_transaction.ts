import type { Core } from "../../core.ts";
import { TxScope } from "../../firing/transaction.ts";
import { TooManyConnections } from "../../storage/shared/errors.ts";
import type { Acknowledgement, Storage, StorageTransaction } from "../../storage/storage.ts";
import type { Attempt, ReceiverTransaction } from "../attempt.ts";
import { defaultReservedSlots } from "../admission/slot_pool.ts";
import { pauseTimeout, resumeTimeout } from "./attempt_timeouts.ts";
import { type Release, TransactionSlots } from "./transaction_slots.ts";

/** Relays, eager deliveries and task workers of one storage share its connections. */
const slotsByStorage = new WeakMap<Storage, TransactionSlots>();

/**
 * Opens the transaction of one attempt or a batch as soon as the storage has a connection for it.
 *
 * @returns null if a claim was lost, or an attempt ended while waiting
 */
export async function openTransaction(
  attempts: readonly Attempt[],
  within: StorageTransaction | undefined,
  acknowledge: () => Promise<Acknowledgement | null> | null,
): Promise<ReceiverTransaction | null> {
  const first = attempts[0]!;
  const { core, ambient, receiverKey } = first.context!;
  const slots = slotsOf(core);
  // A savepoint needs no connection, and a delivery nested in a transaction could wait for its own caller's slot.
  const isNested = within !== undefined || ambient.transaction.outer?.open;
  const release = isNested
    ? () => {}
    : slots.tryAcquire(receiverKey, targetOf(first)) ?? await waitForSlot(slots, attempts);
  if (release === undefined) return null;
  let opened: Acknowledgement | null = null;
  try {
    for (;;) {
      const openedAt = performance.now();
      try {
        opened = await acknowledge();
        return opened && { acknowledgement: releasing(opened, release), scope: new TxScope(core, opened.tx), openedAt };
      } catch (error) {
        // Giving up would repeat what the handler has done so far. The storage paces these retries.
        if (!(error instanceof TooManyConnections) || first.outcome) throw error;
      }
    }
  } finally {
    if (opened === null) release();
  }
}

function targetOf({ receiver, delivery }: Attempt): string | undefined {
  return receiver?.policy.targets && delivery.target;
}

function slotsOf({ storage, settings, registry }: Core): TransactionSlots {
  let slots = slotsByStorage.get(storage);
  if (slots === undefined) {
    const { singleWriter, maxTransactions = singleWriter ? 1 : Infinity } = storage.capabilities;
    const capacity = Math.min(maxTransactions, Number.MAX_SAFE_INTEGER);
    const reserved = Math.min(settings.reservedSlots ?? defaultReservedSlots(capacity), Math.floor(capacity / 2));
    const receivers = [...registry.receivers.values()]
      .filter(({ policy }) => policy.mode === "durable" && policy.publishes === undefined);
    slotsByStorage.set(storage, slots = new TransactionSlots(capacity, reserved, receivers.length));
  }
  return slots;
}

/** The wait does not count toward the attempts' timeout; the slots' holders are bounded by their own. */
async function waitForSlot(slots: TransactionSlots, attempts: readonly Attempt[]): Promise<Release | undefined> {
  const { receiverKey, signal } = attempts[0]!.context!;
  attempts.forEach(pauseTimeout);
  const release = await slots.wait(receiverKey, signal, targetOf(attempts[0]!));
  attempts.forEach(resumeTimeout);
  return release;
}

/** Frees the slot when the transaction ends. After `finish` throws, the caller calls it again or abandons. */
function releasing(acknowledgement: Acknowledgement, release: Release): Acknowledgement {
  const ended = <R>(result: R): R => (release(), result);
  return {
    tx: acknowledgement.tx,
    finish: (settlement) => acknowledgement.finish(settlement).then(ended),
    finishAll: (settlements) => acknowledgement.finishAll(settlements).then(ended),
    abandon: () => acknowledgement.abandon().finally(release),
  };
}
