import { CommitUnanswered, NoAnswer, withDeadline } from "../../shared/deadline.ts";
import { cancelTimer, type SharedTimer, startTimer } from "../../../util/shared_timer.ts";
import type { Begun, Client, Joined, Parameter, Prepare, Row, Statement } from "../drivers/client.ts";
import { isConnectionLoss } from "../drivers/errors.ts";

/** An open transaction that applies a timeout to each of this library's statements. */
export class TimedTransaction<Tx> implements Begun<Tx> {
  readonly handle: Tx;
  readonly sendsAtOnce: boolean;
  readonly #on: Joined<Tx> | Begun<Tx>;
  readonly #ms: number;

  constructor(on: Joined<Tx> | Begun<Tx>, ms: number) {
    this.handle = on.handle;
    this.sendsAtOnce = (on as Partial<Begun<Tx>>).sendsAtOnce ?? false;
    this.#on = on;
    this.#ms = ms;
  }

  run(statement: Statement, parameters: readonly Parameter[], prepare: Prepare): Promise<readonly Row[]> {
    return withDeadline(this.#on.run(statement, parameters, prepare), this.#ms);
  }

  savepoint<R>(work: (inner: Joined<Tx>) => Promise<R>): Promise<R> {
    return this.#on.savepoint((inner) => work(new TimedTransaction(inner, this.#ms)));
  }

  get confirm(): (() => Promise<void>) | null {
    const on = this.#on as Partial<Begun<Tx>>;
    return on.confirm ? () => on.confirm!() : null;
  }

  get release(): (() => Promise<unknown>) | null {
    const on = this.#on as Partial<Begun<Tx>>;
    return on.release ? () => withDeadline(on.release!(), this.#ms) : null;
  }

  get firstRows(): readonly Row[] | undefined {
    return (this.#on as Partial<Begun<Tx>>).firstRows;
  }

  get cut(): (() => void) | null {
    return (this.#on as Partial<Begun<Tx>>).cut ?? null;
  }
}

/**
 * Runs a transaction with a timeout on its start and its end, but not on the work. A late BEGIN is rolled back without
 * running the work. The timeout restarts while waiting for a free connection or for a statement before COMMIT, which
 * have their own limits.
 *
 * @throws {NoAnswer} on timeout
 * @throws {CommitUnanswered} if the commit's outcome is unknown
 */
export function transact<Tx, R>(
  client: Client<Tx>,
  work: (tx: Begun<Tx>) => Promise<R>,
  ms: number,
  isQueued: () => boolean,
  isCommitWaiting: () => boolean,
): Promise<R> {
  return new Promise((resolve, reject) =>
    new TransactionRun(work, ms, isQueued, isCommitWaiting, resolve, reject).run(client)
  );
}

class TransactionRun<Tx, R> {
  readonly #work: (tx: Begun<Tx>) => Promise<R>;
  readonly #ms: number;
  readonly #isQueued: () => boolean;
  readonly #isCommitWaiting: () => boolean;
  readonly #resolve: (result: R) => void;
  readonly #reject: (error: unknown) => void;
  readonly #giveUp = (): void => this.#giveUpNow();
  #wait: SharedTimer;
  #tx: Begun<Tx> | undefined;
  #isLate = false;
  #isCommitting = false;

  constructor(
    work: (tx: Begun<Tx>) => Promise<R>,
    ms: number,
    isQueued: () => boolean,
    isCommitWaiting: () => boolean,
    resolve: (result: R) => void,
    reject: (error: unknown) => void,
  ) {
    this.#work = work;
    this.#ms = ms;
    this.#isQueued = isQueued;
    this.#isCommitWaiting = isCommitWaiting;
    this.#resolve = resolve;
    this.#reject = reject;
    this.#wait = startTimer(ms, this.#giveUp);
  }

  async run(client: Client<Tx>): Promise<void> {
    try {
      const result = await client.transaction((tx) => this.#begin(tx), this.#ms);
      cancelTimer(this.#wait);
      this.#resolve(result);
    } catch (error) {
      cancelTimer(this.#wait);
      this.#reject(this.#isCommitting && isConnectionLoss(error) ? new CommitUnanswered(error) : error);
    }
  }

  async #begin(tx: Begun<Tx>): Promise<R> {
    cancelTimer(this.#wait);
    if (this.#isLate) throw new NoAnswer();
    try {
      const result = await this.#work(tx);
      this.#isCommitting = true;
      return result;
    } finally {
      this.#tx = tx;
      this.#wait = startTimer(this.#ms, this.#giveUp);
    }
  }

  #giveUpNow(): void {
    if (this.#tx === undefined ? this.#isQueued() : this.#isCommitWaiting()) {
      this.#wait = startTimer(this.#ms, this.#giveUp);
      return;
    }
    this.#isLate = true;
    this.#reject(this.#isCommitting ? new CommitUnanswered() : new NoAnswer());
    this.#tx?.cut?.();
  }
}
