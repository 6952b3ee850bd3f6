/**
 * Client-side timeouts for a transaction, because drivers wait forever on a connection that has gone silent. `transact`
 * covers BEGIN, COMMIT and ROLLBACK, and `TimedTransaction` covers this library's statements in between.
 */
import { CommitUnanswered, NoAnswer, withDeadline } from "../../connection/deadline.ts";
import { cancelTimer, type SharedTimer, startTimer } from "../../../util/shared_timer.ts";
import type { Begun, Client, Joined, Parameter, Prepare, Row, Statement } from "../drivers/client.ts";
import { isConnectionLoss } from "../drivers/errors.ts";

/** An open transaction that applies a timeout to each of this library's statements. */
export class TimedTransaction<Tx> implements Begun<Tx> {
  readonly handle: Tx;
  readonly sendsAtOnce: boolean;
  readonly #inner: Joined<Tx> | Begun<Tx>;
  readonly #timeoutMs: number;

  constructor(on: Joined<Tx> | Begun<Tx>, timeoutMs: number) {
    this.handle = on.handle;
    this.sendsAtOnce = (on as Partial<Begun<Tx>>).sendsAtOnce ?? false;
    this.#inner = on;
    this.#timeoutMs = timeoutMs;
  }

  run(statement: Statement, parameters: readonly Parameter[], prepare: Prepare): Promise<readonly Row[]> {
    return withDeadline(this.#inner.run(statement, parameters, prepare), this.#timeoutMs);
  }

  savepoint<R>(work: (inner: Joined<Tx>) => Promise<R>): Promise<R> {
    return this.#inner.savepoint((inner) => work(new TimedTransaction(inner, this.#timeoutMs)));
  }

  get confirm(): (() => Promise<void>) | null {
    const on = this.#inner as Partial<Begun<Tx>>;
    return on.confirm ? () => on.confirm!() : null;
  }

  get release(): (() => Promise<unknown>) | null {
    const on = this.#inner as Partial<Begun<Tx>>;
    return on.release ? () => withDeadline(on.release!(), this.#timeoutMs) : null;
  }

  get firstRows(): readonly Row[] | undefined {
    return (this.#inner as Partial<Begun<Tx>>).firstRows;
  }

  get cut(): (() => void) | null {
    return (this.#inner as Partial<Begun<Tx>>).cut ?? null;
  }
}

/**
 * Runs a transaction with a timeout on its start and its end, but not on the work. A late BEGIN is rolled back without
 * running the work. The timeout restarts while waiting for a free connection or for a statement before COMMIT, which
 * have their own limits.
 *
 * @param isQueued whether the pool is full, so that BEGIN may not have been sent yet
 * @param isCommitWaiting whether a statement ahead of COMMIT is still running
 * @throws {NoAnswer} on timeout
 * @throws {CommitUnanswered} if the commit's outcome is unknown
 */
export function transact<Tx, R>(
  client: Client<Tx>,
  work: (tx: Begun<Tx>) => Promise<R>,
  timeoutMs: number,
  isQueued: () => boolean,
  isCommitWaiting: () => boolean,
): Promise<R> {
  return new Promise((resolve, reject) =>
    new TransactionRun(work, timeoutMs, isQueued, isCommitWaiting, resolve, reject).run(client)
  );
}

/** The state of one call of `transact`. Its timer runs until the work starts, and again after the work has ended. */
class TransactionRun<Tx, R> {
  readonly #work: (tx: Begun<Tx>) => Promise<R>;
  readonly #timeoutMs: number;
  readonly #isQueued: () => boolean;
  readonly #isCommitWaiting: () => boolean;
  readonly #resolve: (result: R) => void;
  readonly #reject: (error: unknown) => void;
  readonly #onTimer = (): void => this.#giveUpUnlessWaiting();
  #timer: SharedTimer;
  /** Set when the work has ended. Until then, a timeout concerns BEGIN. */
  #endingTx: Begun<Tx> | undefined;
  #hasTimedOut = false;
  #isCommitting = false;

  constructor(
    work: (tx: Begun<Tx>) => Promise<R>,
    timeoutMs: number,
    isQueued: () => boolean,
    isCommitWaiting: () => boolean,
    resolve: (result: R) => void,
    reject: (error: unknown) => void,
  ) {
    this.#work = work;
    this.#timeoutMs = timeoutMs;
    this.#isQueued = isQueued;
    this.#isCommitWaiting = isCommitWaiting;
    this.#resolve = resolve;
    this.#reject = reject;
    this.#timer = startTimer(timeoutMs, this.#onTimer);
  }

  async run(client: Client<Tx>): Promise<void> {
    try {
      const result = await client.transaction((tx) => this.#runWork(tx), this.#timeoutMs);
      cancelTimer(this.#timer);
      this.#resolve(result);
    } catch (error) {
      cancelTimer(this.#timer);
      this.#reject(this.#isCommitting && isConnectionLoss(error) ? new CommitUnanswered(error) : error);
    }
  }

  async #runWork(tx: Begun<Tx>): Promise<R> {
    cancelTimer(this.#timer);
    if (this.#hasTimedOut) throw new NoAnswer();
    try {
      const result = await this.#work(tx);
      this.#isCommitting = true;
      return result;
    } finally {
      this.#endingTx = tx;
      this.#timer = startTimer(this.#timeoutMs, this.#onTimer);
    }
  }

  #giveUpUnlessWaiting(): void {
    if (this.#endingTx === undefined ? this.#isQueued() : this.#isCommitWaiting()) {
      this.#timer = startTimer(this.#timeoutMs, this.#onTimer);
      return;
    }
    this.#hasTimedOut = true;
    this.#reject(this.#isCommitting ? new CommitUnanswered() : new NoAnswer());
    this.#endingTx?.cut?.();
  }
}
