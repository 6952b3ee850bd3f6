import { Share, SlotPool } from "../admission/slot_pool.ts";
import { TargetShares } from "../admission/target_shares.ts";

/** Frees a slot. Idempotent. */
export type Release = () => void;

interface Owner {
  readonly share: Share;
  readonly targets: TargetShares | undefined;
}

interface Waiters {
  readonly receiver: string;
  readonly target: string | undefined;
  readonly grants: ((release: Release) => void)[];
}

/**
 * Limits how many receivers' transactions are open on one storage. The rest wait here rather than in the driver, where
 * claims, renewals and settlements would queue behind them. Connections are divided as a relay's slots are.
 */
export class TransactionSlots {
  readonly #pool: SlotPool;
  readonly #owners = new Map<string, Owner>();
  /** By receiver and target. Those served least recently come first. */
  readonly #waiting = new Map<string, Waiters>();

  /** Keeps one slot for each of the `receivers` that has none, up to `reserved`. */
  constructor(capacity: number, reserved: number, receivers: number) {
    this.#pool = new SlotPool(capacity, reserved, receivers);
  }

  /** Takes a slot if the receiver, and its target if it has targets, may have one now. */
  tryAcquire(receiver: string, target?: string): Release | undefined {
    if (this.#rankOf(receiver, target) === Infinity) return undefined;
    const { share, targets } = this.#ownerOf(receiver, target);
    this.#pool.acquire(share);
    const slot = targets?.acquire(targets.get(target ?? ""));
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      this.#pool.release(share);
      targets?.release(slot!);
      this.#grant();
    };
  }

  /** Waits for a slot after `tryAcquire` has failed. Resolves to undefined if the signal aborts first. */
  wait(receiver: string, signal: AbortSignal, target?: string): Promise<Release | undefined> {
    if (signal.aborted) return Promise.resolve(undefined);
    const key = `${receiver}\0${target ?? ""}`;
    if (!this.#waiting.has(key)) this.#waiting.set(key, { receiver, target, grants: [] });
    const { grants } = this.#waiting.get(key)!;
    return new Promise((resolve) => {
      const grant = (release: Release): void => {
        signal.removeEventListener("abort", cancel);
        resolve(release);
      };
      const cancel = (): void => {
        grants.splice(grants.indexOf(grant), 1);
        if (grants.length === 0) this.#waiting.delete(key);
        resolve(undefined);
      };
      signal.addEventListener("abort", cancel, { once: true });
      grants.push(grant);
    });
  }

  #grant(): void {
    while (this.#pool.free > 0) {
      let next: string | undefined;
      let lowest = Infinity;
      for (const [key, { receiver, target }] of this.#waiting) {
        const rank = this.#rankOf(receiver, target);
        if (rank < lowest) [next, lowest] = [key, rank];
      }
      if (next === undefined) return;
      const waiters = this.#waiting.get(next)!;
      const release = this.tryAcquire(waiters.receiver, waiters.target);
      // The target has just turned slow.
      if (release === undefined) continue;
      waiters.grants.shift()!(release);
      this.#waiting.delete(next);
      if (waiters.grants.length > 0) this.#waiting.set(next, waiters);
    }
  }

  /** Infinity if no slot may be taken. */
  #rankOf(receiver: string, name: string | undefined): number {
    const { share, targets } = this.#ownerOf(receiver, name);
    if (targets === undefined) return this.#pool.availableTo(share) > 0 ? share.running : Infinity;
    const target = targets.peek(name ?? "");
    return targets.mayStart(target) ? targets.rankOf(target) : Infinity;
  }

  #ownerOf(receiver: string, target: string | undefined): Owner {
    let owner = this.#owners.get(receiver);
    if (owner !== undefined) return owner;
    const share = new Share(Infinity, target !== undefined);
    const targets = share.hasTargets ? new TargetShares(this.#pool, share, () => performance.now()) : undefined;
    this.#owners.set(receiver, owner = { share, targets });
    return owner;
  }
}
