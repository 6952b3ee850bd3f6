import type { BatchContext, BatchDelivery } from "../../declaration/batch.ts";
import type { Tx } from "../../declaration/context.ts";
import { rejectTransactionCallback } from "../../retry/handler_mistakes.ts";
import { requireInteger } from "../../util/validation.ts";
import { contextLogger, type Logger } from "../../util/log.ts";
import type { Attempt } from "../attempt/attempt.ts";
import { bindMethods } from "../../util/bind_methods.ts";

const log = contextLogger(["receiver"]);

/**
 * The `ctx` of a batch receiver, whose handler gets several deliveries in one call. It combines the contexts of those
 * deliveries, and collects the errors of the ones that the handler fails individually. `Batch` reads them with `end`.
 */
export class DurableBatchContext implements BatchContext {
  readonly outboxName: string | undefined;
  readonly receiverKey: string;
  readonly #attempts: readonly Attempt[];
  readonly #failures = new Map<number, unknown>();
  #abort: AbortController | undefined;
  #hasReturned = false;

  constructor(attempts: readonly Attempt[]) {
    this.#attempts = attempts;
    this.outboxName = attempts[0]!.context!.outboxName;
    this.receiverKey = attempts[0]!.delivery.receiverKey;
    bindMethods(this, "transaction", "fail");
  }

  get deliveries(): readonly BatchDelivery[] {
    return this.#attempts.map(({ context }) => context!);
  }

  get log(): Logger {
    return log.with({ receiver: this.receiverKey, deliveries: this.#attempts.length });
  }

  /** Aborts when all deliveries' signals have. Created lazily, because it adds a listener to each. */
  get signal(): AbortSignal {
    if (this.#abort) return this.#abort.signal;
    const abort = this.#abort = new AbortController();
    let left = this.#attempts.length;
    for (const { context } of this.#attempts) {
      const { signal } = context!;
      const aborted = () => {
        if (--left === 0) abort.abort(signal.reason);
      };
      if (signal.aborted) aborted();
      else signal.addEventListener("abort", aborted, { once: true });
    }
    return abort.signal;
  }

  transaction(...args: unknown[]): Promise<Tx> {
    rejectTransactionCallback(args, this.receiverKey);
    // An interrupted delivery's context would reject the call.
    const running = this.#attempts.find(({ outcome }) => outcome === undefined) ?? this.#attempts[0]!;
    return running.context!.transaction();
  }

  fail(index: number, error: unknown): void {
    if (this.#hasReturned) {
      throw new TypeError(`Cannot fail a delivery of receiver "${this.receiverKey}": the receiver has returned`);
    }
    requireInteger(index, 0, this.#attempts.length - 1, "the index of a failed delivery");
    this.#failures.set(index, error);
  }

  /** Rejects further calls to `fail`, and returns the recorded errors by index. */
  end(): ReadonlyMap<number, unknown> {
    this.#hasReturned = true;
    return this.#failures;
  }
}
