import { orderKeyOf } from "../../storage/contract/keys.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";

/**
 * Keeps two handlers with the same ordering key from overlapping in this process. A timeout or a lost lease ends an
 * attempt, so the database lets the key be claimed again, but the handler's code may still be running. The scheduler
 * postpones the key's rows until it has ended.
 *
 * The block is time-limited, or a promise that never settles would stop the key forever.
 */
export class OrderingKeyGuard {
  readonly #blocks = new Map<string, Set<{ readonly until: number }>>();

  /** Blocks the delivery's key until the handler ends, for at most `maxMs`. */
  block(delivery: ClaimedDelivery, handler: Promise<unknown>, maxMs: number): void {
    const key = keyOf(delivery);
    const block = { until: performance.now() + maxMs };
    const blocks = this.#blocks.get(key) ?? new Set();
    this.#blocks.set(key, blocks.add(block));
    const unblock = (): void => {
      blocks.delete(block);
      if (blocks.size === 0) this.#blocks.delete(key);
    };
    handler.then(unblock, unblock);
  }

  /** Whether the delivery would overlap with a handler of the same key. */
  isBlocked(delivery: ClaimedDelivery): boolean {
    if (this.#blocks.size === 0) return false;
    const now = performance.now();
    return [...this.#blocks.get(keyOf(delivery)) ?? []].some(({ until }) => now < until);
  }
}

function keyOf({ receiverKey, event, target }: ClaimedDelivery): string {
  return JSON.stringify([receiverKey, orderKeyOf(event, target)]);
}
