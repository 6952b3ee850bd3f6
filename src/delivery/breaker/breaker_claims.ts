import type { Core } from "../../core.ts";
import { breakerQueries, type Destination, type StoredOutcome } from "./queries.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import type { Instant } from "../../util/instant.ts";
import { errorType, logger } from "../../util/log.ts";
import type { Admission } from "../admission/admission.ts";
import { destinationOf, isFirstTry } from "./destination.ts";
import { MIN_FAILING, type RecentDeliveries, WINDOW } from "./recent_deliveries.ts";

const log = logger(["delivery"]);

interface Options {
  readonly admission: Admission;
  readonly recentDeliveries: RecentDeliveries;
  readonly within: StorageTransaction | undefined;
  /** The time that decides what is due. */
  now(): Instant | undefined;
  claimById(receiverKey: string, id: string): Promise<ClaimedDelivery[]>;
  release(rows: readonly ClaimedDelivery[]): Promise<void>;
}

/**
 * Prepares the claimed rows of receivers with `circuitBreaker`. It sends no query while their destinations work.
 *
 * A probe is exchanged for the newest untried delivery, because the next in the queue may be one more of a run of bad
 * events. Exchanging a row that an ordinary claim has taken keeps the probe within every pause and limit.
 */
export class BreakerClaims {
  readonly #core: Pick<Core, "storage">;
  readonly #options: Options;

  constructor(core: Pick<Core, "storage">, options: Options) {
    this.#core = core;
    this.#options = options;
  }

  /** Returns the rows to run instead of the claimed ones. */
  async prepare(claimed: ClaimedDelivery[]): Promise<ClaimedDelivery[]> {
    const rows = await this.#withNewestProbes(claimed);
    await this.#loadStoredFailures(rows);
    return rows;
  }

  async #withNewestProbes(claimed: ClaimedDelivery[]): Promise<ClaimedDelivery[]> {
    const forProbes = new Set(claimed.filter((row) => this.#probesNewest(row)));
    if (forProbes.size === 0) return claimed;
    const probes: ClaimedDelivery[] = [];
    for (const rows of Map.groupBy(forProbes, destinationOf).values()) {
      probes.push(await this.#claimNewest(rows).catch(logFailedLookup) ?? rows[0]!);
    }
    await this.#options.release([...forProbes].filter((row) => !probes.includes(row)));
    return [...claimed.filter((row) => !forProbes.has(row)), ...probes];
  }

  #probesNewest(row: ClaimedDelivery): boolean {
    const { admission } = this.#options;
    if (!admission.outageDetector.probesNewest(row)) return false;
    const state = admission.stateOf(row.receiverKey);
    return state.targetSuspensions?.allowance(state.targetOf(row)) === 1;
  }

  /** The result may be one of `claimed`, which are rows of one destination. */
  async #claimNewest(claimed: readonly ClaimedDelivery[]): Promise<ClaimedDelivery | undefined> {
    const { now, within, claimById } = this.#options;
    const destination = claimed[0]!;
    for (const id of await this.#core.storage.queries(breakerQueries).newestDue(destination, now(), within)) {
      const row = claimed.find(({ fence }) => fence.id === id) ?? (await claimById(destination.receiverKey, id))[0];
      if (row) return row;
    }
    return undefined;
  }

  /** A new process has seen too little to tell whether a last attempt fails in an outage, so it asks the database. */
  async #loadStoredFailures(rows: readonly ClaimedDelivery[]): Promise<void> {
    const { admission, recentDeliveries } = this.#options;
    const lastRetries = rows.filter((row) =>
      row.attempts + 1 >= row.maxAttempts && !isFirstTry(row) &&
      admission.stateOf(row.receiverKey).receiver?.policy.circuitBreaker && recentDeliveries.needsDatabase(row)
    );
    for (const [row] of Map.groupBy(lastRetries, destinationOf).values()) {
      // Nothing has succeeded here since the circuit opened, so the finding stands for the rest of the outage.
      if (admission.outageDetector.isOpen(row!) && recentDeliveries.isDegraded(row!)) continue;
      const outcomes = await this.#readOutcomes(row!).catch(logFailedLookup);
      if (outcomes) recentDeliveries.onRead(row!, outcomes);
    }
  }

  /** Counts the failures first, because the search for successes is slow, and every receiver's claims wait for it. */
  async #readOutcomes(destination: Destination): Promise<StoredOutcome[]> {
    const { within } = this.#options;
    if (await this.#core.storage.queries(breakerQueries).countFailing(destination, MIN_FAILING, within) < MIN_FAILING) {
      return [];
    }
    return await this.#core.storage.queries(breakerQueries).newestOutcomes(destination, WINDOW, within);
  }
}

/** The claimed rows can run without either lookup. If the database is down, the next claim reports that. */
function logFailedLookup(error: unknown): undefined {
  log.debug("a circuit breaker could not read its deliveries ({error})", { error: errorType(error) });
  return undefined;
}
