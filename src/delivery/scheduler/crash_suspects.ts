import type { Core } from "../../core.ts";
import { isCrashSuspect, SUSPECT_HINT, SUSPECT_WARNING } from "../../retry/crash_suspect.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import { byClaimOrder } from "../../storage/sql/claimed.ts";
import { logger } from "../../util/log.ts";
import type { Admission } from "../admission/admission.ts";
import { destinationOf } from "../breaker/destination.ts";
import type { Attempt } from "../attempt/attempt.ts";

const log = logger(["delivery"]);

/** A batch's delivery has this many last chances by itself, so that one more unrelated crash cannot make it dead. */
const CHANCES_ALONE = 2;

/** The attempts of a claim that the scheduler keeps. It releases the rest. */
export interface Selection {
  readonly kept: readonly Attempt[];
  /** Whether they are suspects, beside which nothing else may run. */
  readonly runsAlone: boolean;
}

/**
 * Chooses what to run from a claim whose rows have lapsed before. If one of them crashes the process again, every claim
 * held here lapses with it. So the scheduler keeps only as many rows as can run at once, or a crash suspect by itself.
 */
export class CrashSuspects {
  readonly #core: Pick<Core, "registry" | "settings">;
  readonly #admission: Admission;
  /** The lapses of each row that `onSurvived` has cleared, by id. A further lapse makes it a suspect again. */
  readonly #cleared = new Map<string, number>();

  constructor(core: Pick<Core, "registry" | "settings">, admission: Admission) {
    this.#core = core;
    this.#admission = admission;
  }

  /** Whether the delivery may have crashed a process before, and must therefore run alone. */
  includes({ lapses, receiverKey, fence }: ClaimedDelivery): boolean {
    const { settings: { maxLapses }, registry } = this.#core;
    // Without a receiver, no handler runs.
    return isCrashSuspect(lapses, maxLapses) && registry.find(receiverKey) !== undefined &&
      this.#cleared.get(fence.id) !== lapses;
  }

  /**
   * Clears the suspects that ran alone and met a possible outage. They may be retried for days, and each timeout would
   * stop the relay again. A row on its last chance stays isolated.
   */
  onSurvived(suspects: readonly Attempt[]): void {
    for (const { evidence, delivery: { fence, lapses } } of suspects) {
      if (evidence && lapses < this.#core.settings.maxLapses) this.#cleared.set(fence.id, lapses);
    }
  }

  /** Selects from a claim, and limits the size of the next one. */
  select(claimed: readonly Attempt[]): Selection {
    const admission = this.#admission;
    const { concurrency } = admission.options;
    const attempts = this.#withoutSuspectsOnBreak(claimed);
    const suspect = attempts.find(({ delivery }) => this.includes(delivery));
    if (suspect === undefined) {
      if (attempts.every(({ delivery }) => delivery.lapses === 0)) return { kept: attempts, runsAlone: false };
      admission.claimLimitAfterLapse = concurrency;
      return { kept: attempts.slice(0, concurrency), runsAlone: false };
    }
    // A crash leaves about one suspect for each slot. The next claim should also reach the rows behind them.
    admission.claimLimitAfterLapse = Math.max(2 * concurrency, suspect.receiver!.policy.batch?.max ?? 1);
    // A claim is made of several queries, so younger rows may precede the suspect. They must not take its turn.
    const ahead = attempts.slice(0, attempts.indexOf(suspect))
      .filter(({ delivery }) => byClaimOrder(delivery, suspect.delivery) < 0);
    return ahead.length > 0
      ? { kept: ahead.slice(0, concurrency), runsAlone: false }
      : { kept: this.#halfOfBatch(suspect, attempts), runsAlone: true };
  }

  /** Names the suspects before they run, since the process may not survive them. */
  announce(suspects: readonly Attempt[]): void {
    const { receiverKey, lapses } = suspects[0]!.delivery;
    const ids = suspects.map(({ fence }) => fence.id).join(", ");
    log.warn(`receiver {receiver} ${SUSPECT_WARNING}`, {
      receiver: receiverKey,
      what: suspects.length > 1 ? `the batch of deliveries ${ids}` : `delivery ${ids}`,
      lapses,
      hint: SUSPECT_HINT,
    });
  }

  /** Drops the suspects that must let other work go first. A queue that gave nothing else is held out of claims. */
  #withoutSuspectsOnBreak(attempts: readonly Attempt[]): readonly Attempt[] {
    const { suspectTurns } = this.#admission;
    const { waiting = [], others = [] } = Object.groupBy(
      attempts,
      ({ delivery }) => this.includes(delivery) && suspectTurns.isOnBreak(delivery.receiverKey) ? "waiting" : "others",
    );
    const moving = new Set(others.map(({ delivery }) => destinationOf(delivery)));
    for (const { delivery } of waiting) {
      const state = this.#admission.stateOf(delivery.receiverKey);
      if (!moving.has(destinationOf(delivery))) suspectTurns.hold(state.key, state.targetOf(delivery));
    }
    return others;
  }

  /** Half of the rows that probably shared the suspect's batch, so that each further crash narrows the search. */
  #halfOfBatch(suspect: Attempt, attempts: readonly Attempt[]): readonly Attempt[] {
    const { receiver, delivery: { lapses } } = suspect;
    const { batch } = receiver!.policy;
    if (batch === undefined || lapses > this.#core.settings.maxLapses - CHANCES_ALONE) return [suspect];
    const members = attempts.filter((other) => other.receiver === receiver && other.delivery.lapses === lapses);
    return members.slice(0, Math.ceil(Math.min(members.length, batch.max) / 2));
  }
}
