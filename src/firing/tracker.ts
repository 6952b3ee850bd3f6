/** Microtasks to wait after work finishes, so that its continuation can start more tracked work. */
const GRACE_MICROTASKS = 3;

/**
 * Tracks the pending work of a transaction or receiver. The commit must wait for it, and must not proceed if unawaited
 * work failed.
 */
export class Tracker {
  #pending = 0;
  #failed: Map<ObservedPromise<unknown>, unknown> | undefined;
  #idle: PromiseWithResolvers<void> | undefined;

  /** Runs and tracks work. The returned promise never causes an unhandled rejection. */
  track<R>(work: () => Promise<R>): Promise<R> {
    this.#pending++;
    const running = new ObservedPromise<R>((resolve, reject) =>
      work().then((result) => {
        resolve(result);
        this.#end();
      }, (reason) => {
        (this.#failed ??= new Map()).set(running, reason);
        running.markHandled();
        reject(reason);
        this.#end();
      })
    );
    return running;
  }

  /** Whether any tracked work is pending or has failed. */
  get open(): boolean {
    return this.#pending > 0 || this.#failed !== undefined;
  }

  /** How many pieces of tracked work have yet to finish. */
  get pendingCount(): number {
    return this.#pending;
  }

  /** Waits until no work is pending. */
  async quiet(): Promise<void> {
    while (this.#pending > 0) {
      this.#idle ??= Promise.withResolvers();
      await this.#idle.promise;
      for (let turn = 0; turn < GRACE_MICROTASKS; turn++) await null;
    }
  }

  /**
   * Waits until no work is pending, then checks for failures.
   *
   * @throws the error of failed work that was not awaited
   */
  async finish(): Promise<void> {
    await this.quiet();
    if (this.#failed === undefined) return;
    for (const [running, reason] of this.#failed) {
      if (!running.observed) throw reason;
    }
  }

  #end(): void {
    if (--this.#pending > 0) return;
    this.#idle?.resolve();
    this.#idle = undefined;
  }
}

/**
 * A promise that records whether it was awaited. This works because `await` and `Promise.all` call a subclass's `then`.
 */
export class ObservedPromise<R> extends Promise<R> {
  #observed = false;

  /** Chained promises are plain promises. */
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  override then<A = R, B = never>(
    onFulfilled?: ((value: R) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.#observed = true;
    return super.then(onFulfilled, onRejected);
  }

  /** Whether it was awaited or chained. */
  get observed(): boolean {
    return this.#observed;
  }

  /** Suppresses the unhandled rejection without marking the promise as observed. */
  markHandled(): void {
    void super.then(undefined, nothing);
  }
}

function nothing(): void {}
