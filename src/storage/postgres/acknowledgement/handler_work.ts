import type { Fence } from "../../contract/settlement.ts";
import type { GuardState } from "../../connection/guard.ts";
import { OpenSavepoints } from "../connection/open_savepoints.ts";
import { StatementTracker } from "../connection/statement_tracker.ts";
import { isConnectionLoss, isFollowUpError } from "../drivers/errors.ts";

/** What a handler has done in its transaction, as the guard around `tx.client` reports it. */
export class HandlerWork {
  readonly savepoints: OpenSavepoints = new OpenSavepoints();
  readonly tracker: StatementTracker = new StatementTracker();
  readonly guard: GuardState;
  readonly #fences: readonly Fence[];
  #firstFailure: { readonly error: unknown } | null = null;

  constructor(fences: readonly Fence[], { hadForeignSavepoints }: { readonly hadForeignSavepoints: boolean }) {
    this.#fences = fences;
    this.guard = {
      refusal: null,
      foreignSavepoints: { wereSet: hadForeignSavepoints },
      failed: (error) => this.recordFailure(error),
      scopes: this.savepoints,
      observer: this.tracker,
    };
  }

  /** Remembers the first statement that failed. The later ones only say that the transaction is aborted. */
  recordFailure(error: unknown): void {
    this.#firstFailure ??= { error };
  }

  /** The failure that aborted the transaction, if `error` is only its consequence. Otherwise `error` itself. */
  rootCauseOf(error: unknown): unknown {
    return isFollowUpError(error) && this.#firstFailure !== null ? this.#firstFailure.error : error;
  }

  /**
   * The connection error of a handler's statement, if any. postgres.js 3 reports a reset shortly before it marks the
   * connection closed, and would send ROLLBACK on it.
   */
  get connectionError(): unknown {
    const error = this.#firstFailure?.error;
    return isConnectionLoss(error) ? error : undefined;
  }

  /** Rejects the handler's later statements, which would otherwise run outside its transaction. */
  onHandlerReturned(): void {
    this.#rejectStatements("its receiver has returned; await what is done in it");
  }

  /** The handler may still be running if the connection was lost, and must not wait for replies that cannot come. */
  onTransactionEnded(reason: unknown): void {
    this.tracker.session?.unwatch();
    this.#rejectStatements("its connection was lost");
    if (!isConnectionLoss(reason)) return this.savepoints.cut();
    this.savepoints.lost(reason);
    this.tracker.lost(reason);
  }

  #rejectStatements(reason: string): void {
    const subject = this.#fences.length === 1 ? `delivery ${this.#fences[0]!.id}` : `${this.#fences.length} deliveries`;
    this.guard.refusal ??= `Cannot use the transaction of ${subject}: ${reason}`;
  }
}
