import { type ClaimState, START_WINDOW_MS } from "../../storage/contract/cancellation.ts";
import type { Fence } from "../../storage/contract/settlement.ts";
import { realSleep, realTimers } from "../../util/clock.ts";
import { errorType, logger, LogThrottle } from "../../util/log.ts";
import type { Attempt } from "./attempt.ts";

const log = logger(["delivery"]);

/** Delays before reading locked rows again. A renewal or another relay's claim locks them only briefly. */
const RETRY_MS: readonly number[] = [5, 25, 100];

const LOCKED: ClaimState = { kind: "locked" };

/**
 * Keeps a claimed delivery from starting after its cancellation has committed; see `storage/sql/cancellation.ts`.
 *
 * An attempt may start within `START_WINDOW_MS` of its claim, which costs nothing. If it has waited longer, one read
 * checks all waiting attempts and opens a new window for them. The window is in real time, like the cancellation's
 * wait, whatever clock a test has given the outbox.
 */
export class CancellationCheck {
  readonly #readStates: (fences: readonly Fence[]) => Promise<ClaimState[]>;
  readonly #unfinished: () => readonly Attempt[];
  readonly #logThrottle = new LogThrottle();
  #reading: Promise<void> | undefined;

  /** @param unfinished lists the attempts that are queued, running or being recorded */
  constructor(readStates: (fences: readonly Fence[]) => Promise<ClaimState[]>, unfinished: () => readonly Attempt[]) {
    this.#readStates = readStates;
    this.#unfinished = unfinished;
  }

  /**
   * Ends the attempt unless it may start now. Returns a promise if its window has passed; call it again after that, so
   * that nothing comes between the last call and the start.
   */
  check(attempt: Attempt): Promise<unknown> | void {
    if (attempt.outcome) return;
    const state = attempt.claimState;
    if (state.kind === "cancelled") return attempt.end({ kind: "cancelled", reason: state.reason });
    if (realTimers.now() - attempt.checkedAt >= START_WINDOW_MS) {
      this.#reading ??= this.#readWaiting().finally(() => this.#reading = undefined);
      return Promise.race([this.#reading, attempt.ended]);
    }
    // The release is recorded when the lock ends, as a cancellation if that has committed.
    if (state.kind === "locked") attempt.end({ kind: "released" });
    if (state.kind === "lost") attempt.end({ kind: "lost" });
  }

  /** `check` for the members of a batch. */
  checkAll(attempts: Iterable<Attempt>): Promise<unknown> | void {
    for (const attempt of attempts) {
      const checking = this.check(attempt);
      if (checking) return checking;
    }
  }

  async #readWaiting(): Promise<void> {
    const attempts = this.#unfinished().filter(isWaiting);
    for (let retries = 0;; retries++) {
      const sentAt = realTimers.now();
      const states = await this.#readStates(attempts.map(({ fence }) => fence)).catch((error) => this.#onError(error));
      if (states?.some(({ kind }) => kind === "locked") && retries < RETRY_MS.length) {
        await realSleep(RETRY_MS[retries]!);
        continue;
      }
      // Over a link that is slower than the window, nothing could ever start. So half a window always remains.
      const checkedAt = Math.max(sentAt, realTimers.now() - START_WINDOW_MS / 2);
      for (const [index, attempt] of attempts.entries()) {
        attempt.claimState = states?.[index] ?? LOCKED;
        attempt.checkedAt = checkedAt;
      }
      return;
    }
  }

  #onError(error: unknown): undefined {
    log[this.#logThrottle.level("unchecked", "warn")](
      "could not check claimed deliveries for cancellations ({error}); they are released instead of started",
      { error: errorType(error) },
    );
  }
}

/** A member of a batch has its context before the batch starts. */
function isWaiting({ outcome, context, batch }: Attempt): boolean {
  return outcome === undefined && (context === undefined || batch?.isForming === true);
}
