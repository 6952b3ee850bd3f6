import type { Core } from "../../core.ts";
import { isGlobal, type ReceiverLimits } from "../../declaration/receiver_limits.ts";
import type { LimitRecord, LimitUsage } from "../../storage/contract/limits.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import { targetKey } from "../../storage/contract/keys.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { realSleep } from "../../util/clock.ts";
import type { Instant } from "../../util/instant.ts";
import { errorType, logger } from "../../util/log.ts";
import { charge, type Rate, refund, type Reserve, withStarts } from "./allowance.ts";

const log = logger(["delivery"]);

/** How often a write of the usage may lose to another worker's. Each retry waits a millisecond longer. */
const MAX_WRITES = 10;
/** A start that follows its charge later than this is recorded again, or the next period would begin too early. */
const LATE_START_MS = 50;

/** A start that was counted against a rate limit. */
interface Charge {
  readonly key: string;
  readonly rate: Rate;
  /** By the database's clock. */
  atMs: number;
  readonly monotonicAt: number;
}

/** The result of {@linkcode Ledger.charge}. */
export interface Charged {
  /** The rows that fit. */
  readonly rows: readonly ClaimedDelivery[];
  /** For each receiver or target that held no slot before, the first of those rows. They may use reserved slots. */
  readonly firsts: readonly ClaimedDelivery[];
  /** Whether a limit allows no more now. */
  readonly isReached: boolean;
}

/**
 * Updates the database's record of how much of their `globalConcurrency` and `rateLimit` receivers or targets are
 * using. `Limiter` charges rows here after it has claimed them, and corrects the charge if a row starts late or never.
 *
 * Each update reads a record, computes the new one, and writes it with a compare-and-set. If another worker wrote
 * first, it starts over. No lock is held in between.
 */
export class Ledger {
  /** Resolves when the corrections so far are written. Never rejects. */
  flushed: Promise<void> = Promise.resolve();
  readonly #core: Pick<Core, "storage" | "clock">;
  readonly #scope: "receiver" | "target";
  readonly #now: () => Instant | undefined;
  readonly #within: StorageTransaction | undefined;
  readonly #charges = new WeakMap<ClaimedDelivery, Charge>();
  /** Corrections that are not written yet. True moves the charge to the present, and false refunds it. */
  readonly #corrections = new Map<Charge, boolean>();

  constructor(
    core: Pick<Core, "storage" | "clock">,
    scope: "receiver" | "target",
    now: () => Instant | undefined,
    within?: StorageTransaction,
  ) {
    this.#core = core;
    this.#scope = scope;
    this.#now = now;
    this.#within = within;
  }

  /** Adds as many of one receiver's rows to the usage as fit. */
  async charge(
    limits: ReceiverLimits | undefined,
    rows: readonly ClaimedDelivery[],
    reserve?: Reserve,
  ): Promise<Charged> {
    if (limits === undefined || !isGlobal(limits)) return { rows, firsts: [], isReached: false };
    const { rate } = limits;
    const byKey = Map.groupBy(
      rows,
      ({ receiverKey, target }) => this.#scope === "target" ? targetKey(receiverKey, target) : receiverKey,
    );
    const results = new Map<string, ReturnType<typeof charge>>();
    const replaced = await this.#update([...byKey.keys()], (usage) => {
      const result = charge(limits, usage, byKey.get(usage.receiverKey)!.map(({ fence }) => fence.id), reserve);
      results.set(usage.receiverKey, result);
      return result.count === 0 ? undefined : { ...result.record, expiresAtMs: usage.nowMs + (rate?.perMs ?? 0) };
    });
    const monotonicAt = this.#core.clock.monotonic();
    const admitted = new Set<ClaimedDelivery>();
    const firsts: ClaimedDelivery[] = [];
    for (const { receiverKey: key, nowMs: atMs } of replaced) {
      const { count, record } = results.get(key)!;
      if (record.holders.length === count) firsts.push(byKey.get(key)![0]!);
      for (const row of byKey.get(key)!.slice(0, count)) {
        admitted.add(row);
        if (rate) this.#charges.set(row, { key, rate, atMs, monotonicAt });
      }
    }
    const isReached = results.values().some((result) => result.isReached);
    return { rows: rows.filter((row) => admitted.has(row)), firsts, isReached };
  }

  /** Refunds the row's start, or moves it to the present if it started late. Corrections share statements. */
  correct(row: ClaimedDelivery, hasStarted: boolean): void {
    const charged = this.#charges.get(row);
    if (charged === undefined) return;
    // A second refund would remove the start of another row.
    if (!hasStarted) this.#charges.delete(row);
    // A prompt start needs no correction. In a caller's transaction, one would run among the handler's statements.
    if (hasStarted && (this.#within || this.#core.clock.monotonic() - charged.monotonicAt < LATE_START_MS)) return;
    // If other corrections are waiting, their write is already scheduled and will include this one.
    if (this.#corrections.set(charged, hasStarted).size > 1) return;
    this.flushed = this.flushed.then(() => this.#flush())
      .catch((error) => log.debug("could not correct a rate limit ({error})", { error: errorType(error) }));
  }

  async #flush(): Promise<void> {
    const byKey = Map.groupBy(this.#corrections, ([{ key }]) => key);
    this.#corrections.clear();
    const replaced = await this.#update([...byKey.keys()], (usage) => {
      const corrections = byKey.get(usage.receiverKey)!;
      const [{ rate }] = corrections[0]!;
      const refunded = corrections.reduce((left, [{ atMs }]) => refund(left, rate, atMs) ?? left, usage);
      const late = corrections.filter(([, hasStarted]) => hasStarted).length;
      const starts = late > 0 ? withStarts(rate, refunded, late) : refunded.starts;
      return starts === usage.starts ? undefined : { ...usage, starts, expiresAtMs: usage.nowMs + rate.perMs };
    });
    for (const { receiverKey, nowMs } of replaced) for (const [moved] of byKey.get(receiverKey)!) moved.atMs = nowMs;
  }

  /** Changes each record atomically. Returns the usages that it replaced. */
  async #update(keys: string[], change: (usage: LimitUsage) => LimitRecord | undefined): Promise<LimitUsage[]> {
    const replaced: LimitUsage[] = [];
    for (let write = 0; write < MAX_WRITES && keys.length > 0; write++) {
      if (write > 0) await realSleep(write);
      const usages = await this.#core.storage.limits.read(keys, this.#now(), this.#within);
      const records = usages.flatMap((usage) => change(usage) ?? []);
      const written = await this.#write(records);
      replaced.push(...usages.filter(({ receiverKey }) => written.has(receiverKey)));
      keys = records.map(({ receiverKey }) => receiverKey).filter((key) => !written.has(key));
    }
    return replaced;
  }

  async #write(records: readonly LimitRecord[]): Promise<Set<string>> {
    const storage = this.#core.storage.limits;
    if (this.#scope === "target" && records.length > 0) {
      return await storage.compareAndSetAll(records, this.#within);
    }
    const written = new Set<string>();
    for (const record of records) {
      if (await storage.compareAndSet(record, this.#within)) written.add(record.receiverKey);
    }
    return written;
  }
}
