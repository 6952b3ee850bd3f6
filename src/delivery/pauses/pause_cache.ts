import type { OutboxSetup } from "../../core.ts";
import { pauseQueries, type PauseSnapshot } from "../../storage/sql/queries/pauses.ts";
import type { ClaimedDelivery } from "../../storage/contract/records.ts";
import { waitingSince } from "../../storage/sql/claimed.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import type { Instant } from "../../util/instant.ts";
import { covers, indexByTarget, isActive, pausedBetween } from "./periods.ts";

/** The copy is good for this long, or for one poll interval if that is shorter. */
const MAX_AGE_MS = 1_000;

/**
 * An in-memory copy of the pauses that operators have set on receivers, lanes and targets. The pipeline checks it
 * before it claims and again before it starts a row, so the claim's SQL need not read pauses at all. There is no timer:
 * a check rereads the pauses if the copy is too old.
 */
export class PauseCache {
  readonly #core: OutboxSetup;
  readonly #within: StorageTransaction | undefined;
  readonly #maxAgeMs: number;
  #snapshot: PauseSnapshot = { records: [], nowMs: 0 };
  /** The pauses of receivers and lanes that were in effect at the last read; usually none. */
  #active: PauseSnapshot["records"] = [];
  /** When the pauses of targets end, by receiver and target. */
  readonly #targets = new Map<string, Map<string, number>>();
  #recordsOf = indexByTarget([]);
  #readAt = -Infinity;
  #failedAt = -Infinity;
  #mayBeResumed = false;
  #reading: Promise<void> | undefined;
  #hasSeenUnrouted = false;
  #readsSent = 0;
  #latestRead = 0;

  constructor(core: OutboxSetup, within?: StorageTransaction) {
    this.#core = core;
    this.#within = within;
    this.#maxAgeMs = Math.min(core.settings.pollMs, MAX_AGE_MS);
  }

  /**
   * Whether any read has found an event of a plain producer. Each read looks for one until then, so that an application
   * without plain producers needs no statement for routing.
   */
  get hasSeenUnrouted(): boolean {
    return this.#hasSeenUnrouted;
  }

  /** Reads the pauses now. */
  async reload(): Promise<void> {
    const { storage, clock, registry } = this.#core;
    const read = ++this.#readsSent;
    this.#mayBeResumed = false;
    const looksForUnrouted = registry.router !== undefined && !this.#hasSeenUnrouted;
    const snapshot = await storage.queries(pauseQueries).read(clock.now(), this.#within, looksForUnrouted);
    if (snapshot.hasUnrouted) this.#hasSeenUnrouted = true;
    // A read that was sent later has already returned, so this result is out of date.
    if (read < this.#latestRead) return;
    this.#latestRead = read;
    this.#snapshot = snapshot;
    this.#recordsOf = indexByTarget(snapshot.records);
    const active = snapshot.records.filter((record) => isActive(record, snapshot.nowMs));
    this.#active = active.filter(({ target }) => target === undefined);
    this.#targets.clear();
    for (const { target, untilMs } of active) {
      if (target === undefined) continue;
      const ends = this.#targets.get(target.receiverKey) ?? new Map<string, number>();
      this.#targets.set(target.receiverKey, ends.set(target.name, untilMs ?? Infinity));
    }
    this.#readAt = clock.monotonic();
  }

  /** Rereads before a claim, if needed. It does so at half the maximum age, so that starts rarely have to wait. */
  refreshForClaim(): Promise<void> | undefined {
    const isOld = this.#core.clock.monotonic() - this.#readAt >= this.#maxAgeMs / 2;
    return isOld || this.#mayBeResumed ? this.#reloadOnce() : undefined;
  }

  /** Rereads before a claimed row starts, if needed. Never rejects: the next claim reports an outage. */
  refreshForStart(): Promise<void> | undefined {
    const { clock } = this.#core;
    if (clock.monotonic() - Math.max(this.#readAt, this.#failedAt) < this.#maxAgeMs) return undefined;
    return this.#reloadOnce().catch(() => void (this.#failedAt = clock.monotonic()));
  }

  #reloadOnce(): Promise<void> {
    return this.#reading ??= this.reload().finally(() => this.#reading = undefined);
  }

  /** Called when the relay is woken. `resume` may be the cause, so if anything is paused, the next claim rereads. */
  onNotified(): void {
    this.#mayBeResumed = this.#active.length > 0 || this.#targets.size > 0;
  }

  /** Whether one of the receiver's targets was paused at the last read. */
  hasPausedTarget(key: string): boolean {
    return this.#targets.has(key);
  }

  /** Milliseconds until the pauses of the receiver and target end: 0 without any, Infinity if one must be resumed. */
  remainingMs(key: string, now: Instant | undefined, target?: string): number {
    const targetEndMs = target === undefined ? undefined : this.#targets.get(key)?.get(target);
    if (this.#active.length === 0 && targetEndMs === undefined) return 0;
    const { clock, registry } = this.#core;
    const nowMs = now === undefined ? this.#snapshot.nowMs + clock.monotonic() - this.#readAt : Number(now / 1000n);
    let endMs = Math.max(nowMs, targetEndMs ?? nowMs);
    for (const record of this.#active) {
      if (covers(record, key, registry)) endMs = Math.max(endMs, record.untilMs ?? Infinity);
    }
    return Math.ceil(endMs - nowMs);
  }

  /** The receivers among `keys` that are not paused. */
  unpaused(keys: readonly string[], now: Instant | undefined): readonly string[] {
    return this.#active.length === 0 ? keys : keys.filter((key) => this.remainingMs(key, now) === 0);
  }

  /** How long the delivery was paused between becoming due and its claim, in milliseconds. */
  pausedMs(delivery: ClaimedDelivery): number {
    const { receiverKey, target, claimedNow } = delivery;
    const records = this.#recordsOf(target).filter((record) =>
      covers(record, receiverKey, this.#core.registry, target)
    );
    return pausedBetween(records, Number(waitingSince(delivery) / 1000n), Number(claimedNow / 1000n));
  }
}
