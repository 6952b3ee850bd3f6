import { errorType, logger } from "../../util/log.ts";
import { forgetWarning, hasWarned, warnOnce } from "../../util/once.ts";
import { cancelTimer, type SharedTimer, startTimer } from "../../util/shared_timer.ts";
import {
  describeStandbyWait,
  LOST_MAJORITY,
  MAJORITY_HINT,
  STANDBY_HINT,
  type StandbyState,
  type StandbyWait,
  type StorageStandby,
} from "../contract/standby.ts";
import { PING_TIMEOUT_MS, withDeadline } from "./deadline.ts";
import { databaseError } from "./errors.ts";

const log = logger(["storage"]);

/** A write that takes this long is worth asking the server about. */
export const SLOW_COMMIT_MS = 10_000;

/** How often the server is asked whether a wait has ended. */
const RECHECK_MS = 5_000;

/** What {@linkcode StandbyWatch} needs of a backend. */
export interface StandbySource {
  address(): string;
  /** Implements `StorageStandby.inspect`. The caller stops waiting after `timeoutMs`, if it gives one. */
  inspect(timeoutMs?: number): Promise<StandbyState>;
}

/**
 * Names a missing synchronous standby in the log, and keeps writes from piling up behind it. The server is asked only
 * after a request was slow.
 *
 * A commit that waits keeps its session even after the client has given up and closed the connection. Each further
 * write would leave one more, until the server accepts no connection. So once a request has timed out, the writes of
 * relays and consumers are refused for as long as the server says that commits wait. The application's own transactions
 * are never refused: they may only read, or not need the standby.
 */
export class StandbyWatch implements Omit<StorageStandby, "confirm"> {
  readonly #source: StandbySource;
  #isGuarding = false;
  #wasWaiting = false;
  #asking: Promise<boolean> | undefined;
  #recheck: SharedTimer | undefined;
  #isClosed = false;
  readonly #askInBackground = (): void => void this.isWaiting();

  constructor(source: StandbySource) {
    this.#source = source;
  }

  /** Whether `admitWrite` has anything to check. A hot path tests this to avoid a promise. */
  get isGuarding(): boolean {
    return this.#isGuarding;
  }

  inspect(): Promise<StandbyState> {
    return this.#source.inspect();
  }

  isWaiting(): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false);
    return this.#asking ?? this.#ask();
  }

  wasWaiting(): boolean {
    return this.#wasWaiting;
  }

  /** Call this before a commit, and cancel the timer after it. */
  timeCommit(): SharedTimer {
    return startTimer(SLOW_COMMIT_MS, this.#askInBackground);
  }

  /** Call this when a request is given up without a reply. */
  onUnanswered(): void {
    // An earlier question may be stuck in a pool that such requests have filled.
    if (!this.#isGuarding) this.#asking = undefined;
    this.#isGuarding = true;
  }

  /**
   * Asks the server each time, so that renewals and outcomes are written as soon as the standby is back.
   *
   * @param what completes "Cannot ..."
   * @throws {DatabaseUnreachable} if commits wait
   */
  async admitWrite(what: string): Promise<void> {
    if (!this.#isGuarding || !await this.isWaiting()) return;
    throw databaseError(what, this.#source.address(), undefined, { cause: "standbyMissing", code: "" });
  }

  guard<R>(what: string, write: () => Promise<R>): Promise<R> {
    return this.#isGuarding ? this.admitWrite(what).then(write) : write();
  }

  close(): void {
    this.#isClosed = true;
    if (this.#recheck !== undefined) cancelTimer(this.#recheck);
  }

  #ask(): Promise<boolean> {
    const asking: Promise<boolean> = withDeadline(this.#source.inspect(PING_TIMEOUT_MS), PING_TIMEOUT_MS)
      .then(({ wait, group }) => {
        if (group === "lacksMajority") warnOnce(this, "majority", null, () => this.#warnOfLostMajority());
        else forgetWarning(this, "majority", null);
        return wait;
      }, (error) => {
        log.debug("could not check for a missing standby ({error})", { error: errorType(error) });
        return undefined;
      })
      .then((wait) => {
        if (this.#asking === asking) this.#record(wait);
        return Boolean(wait);
      });
    return this.#asking = asking;
  }

  #warnOfLostMajority(): void {
    log.warn(`on {address}, ${LOST_MAJORITY}. ${MAJORITY_HINT}`, { address: this.#source.address() });
  }

  /** @param wait undefined if the server did not say */
  #record(wait: StandbyWait | null | undefined): void {
    this.#asking = undefined;
    // The application's waiting commits may fill the pool, so no answer does not mean that the wait has ended.
    if (wait !== undefined) this.#wasWaiting = wait !== null;
    if (this.#recheck !== undefined) cancelTimer(this.#recheck);
    if (this.#isClosed) return;
    const address = this.#source.address();
    if (wait) {
      warnOnce(this, "wait", null, () => {
        log.warn(`on {address}, {what}. ${STANDBY_HINT}`, { address, what: describeStandbyWait(wait) });
      });
    } else if (wait === null && hasWarned(this, "wait", null)) {
      forgetWarning(this, "wait", null);
      log.info("on {address}, commits no longer wait for a standby", { address });
    }
    const isStandbyMissing = hasWarned(this, "wait", null);
    if (!isStandbyMissing) this.#isGuarding = false;
    if (isStandbyMissing || hasWarned(this, "majority", null)) {
      this.#recheck = startTimer(RECHECK_MS, this.#askInBackground);
    }
  }
}

/** Makes a storage's `standby` from its watch and its backend's `confirm`, whose wait the watch then logs. */
export function standbyOf(watch: StandbyWatch, confirm: StorageStandby["confirm"]): StorageStandby {
  return {
    inspect: () => watch.inspect(),
    isWaiting: () => watch.isWaiting(),
    wasWaiting: () => watch.wasWaiting(),
    guard: (what, write) => watch.guard(what, write),
    confirm(what, confirmation) {
      const slowCommit = watch.timeCommit();
      return confirm(what, confirmation).finally(() => cancelTimer(slowCommit));
    },
  };
}
