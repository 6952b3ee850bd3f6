import type { Answer, FencedSettlement } from "../../contract/settlement.ts";
import { needsFreshTimestamp } from "../../sql/settle.ts";
import type { Joined } from "../drivers/client.ts";
import { query, runOn } from "../statements/statement.ts";
import {
  type AcknowledgementContext,
  commitError,
  recordOnRelayPool,
  type Strategy,
  workUndoneError,
} from "./strategy.ts";

type State =
  /** The transaction is open, and holds the success and the handler's work. */
  | "working"
  /** COMMIT or ROLLBACK was sent. A failure can still be recorded, on another connection. */
  | "ended"
  /** `abandon` sent ROLLBACK. Nothing may be recorded. */
  | "abandoned";

/**
 * Acknowledges one delivery by writing its success before the handler's work:
 *
 *     BEGIN; write the success; the handler's work; COMMIT
 *
 * The write also locks the row, so this needs no other lock and no savepoint. If the handler fails, the rollback undoes
 * the success too, and the failure is recorded afterwards, while the lease keeps other relays away. If it has
 * lapsed, `TAKEOVER_DELAY_MS` does.
 */
export class SuccessFirst<Tx> implements Strategy<Tx> {
  readonly context: AcknowledgementContext<Tx>;
  readonly handlerSession: Joined<Tx>;
  /** Whether the success was copied to `history`, and so has a time that may need correcting. */
  readonly #isInHistory: boolean;
  readonly #openedAt = performance.now();
  #state: State = "working";

  constructor(context: AcknowledgementContext<Tx>, { isInHistory }: { readonly isInHistory: boolean }) {
    this.context = context;
    this.handlerSession = context.work.tracker.track(context.scope.handle);
    this.#isInHistory = isInHistory;
  }

  get isAbandoned(): boolean {
    return this.#state === "abandoned";
  }

  async commit(): Promise<Answer[]> {
    const { scope, work: { tracker } } = this.context;
    if (this.#state !== "working") throw workUndoneError();
    try {
      tracker.check();
    } catch (error) {
      throw commitError(this.context, error);
    }
    this.#state = "ended";
    // These are sent in this order, without waiting in between.
    const correcting = this.#correctSuccessTime();
    const confirming = tracker.isInDoubt ? scope.handle.confirm?.() : undefined;
    const committing = scope.leave(true);
    // Deferred statements come first: if one failed, it caused the later failures.
    const results = await Promise.allSettled([tracker.awaitDeferred(), correcting, committing, confirming]);
    const failed = results.find((result) => result.status === "rejected");
    if (failed) throw commitError(this.context, failed.reason);
    return ["applied"];
  }

  async rollBackAndRecord(outcomes: readonly FencedSettlement[]): Promise<Answer[]> {
    const { host, scope, work } = this.context;
    if (this.#state === "working") {
      this.#state = "ended";
      await scope.leave(false, work.connectionError);
    }
    return await recordOnRelayPool(host, outcomes);
  }

  abandon(): Promise<unknown> {
    const { scope } = this.context;
    if (this.#state !== "working") return scope.ended;
    this.#state = "abandoned";
    return scope.leave(false);
  }

  /** After slow work, moves the success's time from the start of the transaction to its end. */
  #correctSuccessTime(): Promise<unknown> | undefined {
    const { host: { connections, plans }, fences: [fence], scope, work: { tracker } } = this.context;
    if (!this.#isInHistory || !needsFreshTimestamp(this.#openedAt)) return undefined;
    // After a role change, or with a stream left open, the statement could fail the commit. The earlier time stays.
    if (tracker.hasOtherRights || tracker.isInDoubt) return undefined;
    return query(runOn(scope.handle, connections.prepare), plans.statements.stampSuccess, fence!);
  }
}
