const ENDED = "Cannot use this transaction: the transaction has ended; await what is done in it, and run no inner " +
  "COMMIT or ROLLBACK on its client";

/** The internals of a postgres.js 3 query that matter here. */
interface Query extends PromiseLike<unknown> {
  /** Null until the query is sent. */
  readonly state?: unknown;
  reject?(error: unknown): void;
}

/**
 * Rejects statements that postgres.js 3 will never send. It queues a transaction's statements behind an unprepared one,
 * and abandons that queue if the server reports no open transaction, as it does after an inner COMMIT or ROLLBACK.
 */
export class UnsentQueries {
  readonly #pending = new Set<Query>();
  readonly #probe: () => PromiseLike<unknown>;

  /** @param probe sends an empty statement on the same handle */
  constructor(probe: () => PromiseLike<unknown>) {
    this.#probe = probe;
  }

  /** Starts a query and tracks it until it settles. */
  watch(query: Query): void {
    this.#pending.add(query);
    query.then(() => {
      this.#pending.delete(query);
      const [next] = this.#pending;
      if (next?.state === null) this.#rejectIfOvertaken([...this.#pending]);
    }, () => this.#pending.delete(query));
  }

  /**
   * The queries may only be waiting behind the caller's. A live queue keeps its order, so a probe tells the two apart.
   */
  #rejectIfOvertaken(queries: readonly Query[]): void {
    this.#probe().then(() => {
      for (const query of queries) if (query.state === null) query.reject?.(new TypeError(ENDED));
    }, () => {});
  }
}
