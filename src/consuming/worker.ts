import { NOT_IN_SET } from "../delivery/attempt.ts";
import { LeaseRenewer } from "../delivery/lease_renewer.ts";
import type { Fence } from "../storage/settlement.ts";
import { latestClaims } from "../storage/shared/settle.ts";
import type { BoundConsumer } from "./consumer.ts";

/** The state of one call to `runConsumer`, `receiveMessage` or `retryParked`. */
export interface Worker {
  /** The worker id plus a nonce that distinguishes restarts. */
  readonly name: string;
  readonly claims: InboxClaims;
  /** Aborts when the shutdown grace period ends. Running handlers are interrupted and their messages retried. */
  readonly stop: AbortSignal | undefined;
}

/** The messages that a worker has claimed. */
export class InboxClaims {
  readonly #leaseMs: number;
  readonly #renewer: LeaseRenewer;

  constructor({ storage, clock, policy: { leaseMs } }: BoundConsumer) {
    this.#leaseMs = leaseMs;
    this.#renewer = new LeaseRenewer((all) =>
      storage.inbox.renew(latestClaims(all).map(({ fence }) => fence), leaseMs, clock.now())
    );
  }

  /** Renews a claim until the result is disposed. Calls `onLost` if this worker no longer holds it. */
  hold(fence: Fence, onLost: () => void = () => {}): Disposable {
    const leaseMs = this.#leaseMs;
    const lease = { fence, leaseMs, onLost, isLocked: false, isParked: false, renewedAt: 0, leaseIndex: NOT_IN_SET };
    this.#renewer.add([lease], performance.now());
    return { [Symbol.dispose]: () => this.#renewer.delete(lease) };
  }

  /** Stops renewing. */
  close(): void {
    this.#renewer.close();
  }
}
