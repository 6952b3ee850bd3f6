/**
 * The in-memory state behind the health probes. An outbox has one `Liveness`, which has a `RelayLiveness` for each
 * relay, which has a `LoopWatchdog` for each of its loops. The liveness probe checks that the loops keep ticking and
 * does not query the database, so a database outage does not get the process restarted.
 */
import type { Clock } from "./clock.ts";
import { WorkerRegistry } from "./worker_registry.ts";

/** Detects a stuck loop. The loop calls `tick` in each pass, and says how long it expects to be silent. */
export class LoopWatchdog {
  readonly name: string;
  /** The receivers whose due deliveries the loop fails to start. */
  readonly stalled: Set<string> = new Set();
  readonly #liveness: Liveness;
  #tickedAt: number;
  #nextWithinMs = 0;
  #gaveUp = false;

  constructor(name: string, liveness: Liveness) {
    this.name = name;
    this.#liveness = liveness;
    this.#tickedAt = liveness.clock.monotonic();
  }

  /**
   * Records a tick and when the next is due. Pass the duration before sleeping, or Infinity before waiting for
   * receivers, which have their own timeouts.
   */
  tick(nextWithinMs = 0): void {
    this.#tickedAt = this.#liveness.clock.monotonic();
    this.#nextWithinMs = nextWithinMs;
    this.#liveness.count(this.name);
  }

  /** Records progress within a pass, without counting a tick. */
  extend(): void {
    this.#tickedAt = this.#liveness.clock.monotonic();
  }

  /** Records a requested stop. No more ticks are expected. */
  stop(): void {
    this.#nextWithinMs = Infinity;
  }

  /** Records an unexpected exit. */
  giveUp(): void {
    this.#gaveUp = true;
  }

  /** Whether the loop is asleep or waiting for receivers, and not in the middle of a pass. */
  get isWaiting(): boolean {
    return this.#nextWithinMs > 0;
  }

  /** Whether the loop exited unexpectedly. */
  get gaveUp(): boolean {
    return this.#gaveUp;
  }

  /** Milliseconds by which the next tick is overdue. */
  get lateMs(): number {
    return Math.max(0, this.#liveness.clock.monotonic() - this.#tickedAt - this.#nextWithinMs);
  }
}

/** The watchdogs of one running relay. */
export class RelayLiveness {
  /** Whether another session has locked the relay's tables. That makes its loops late, and a restart would not help. */
  isWaitingForLock: () => boolean = () => false;
  readonly #liveness: Liveness;
  readonly #stop: AbortSignal;
  readonly #loops: LoopWatchdog[] = [];

  constructor(liveness: Liveness, stop: AbortSignal) {
    this.#liveness = liveness;
    this.#stop = stop;
  }

  /** Registers a loop. */
  begin(name: string): LoopWatchdog {
    const watchdog = new LoopWatchdog(name, this.#liveness);
    this.#loops.push(watchdog);
    return watchdog;
  }

  get loops(): readonly LoopWatchdog[] {
    return this.#loops;
  }

  /** Whether a stop was requested. */
  get isStopping(): boolean {
    return this.#stop.aborted;
  }
}

/** Why a consumer cannot receive from its broker. */
export interface BrokerOutage {
  /** The consumer's name. */
  readonly name: string;
  readonly cause: string;
  /** Whether its run ended because the broker rejected its credentials, which waiting does not repair. */
  readonly endedByCredentials?: boolean;
}

/** Relay state that health probes read without querying the database. A process without relays counts as alive. */
export class Liveness {
  readonly clock: Clock;
  /** Whether this process has fired events or run a consumer. If not, a read-only database may be intended. */
  isWriter = false;
  /** The consumers that cannot receive from their brokers: running workers, and consumers whose run failed. */
  readonly brokerOutages: Map<string, BrokerOutage> = new Map();
  readonly workers: WorkerRegistry;
  readonly #relays = new Set<RelayLiveness>();
  readonly #errorFinders = new Set<() => unknown>();
  readonly #ticks = new Map<string, number>();
  #lastSuccess: Date | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
    this.workers = new WorkerRegistry(clock);
  }

  /** Registers a relay. */
  begin(stop: AbortSignal): RelayLiveness {
    const relay = new RelayLiveness(this, stop);
    this.#relays.add(relay);
    return relay;
  }

  /** Unregisters a relay. */
  end(relay: RelayLiveness): void {
    this.#relays.delete(relay);
  }

  get relays(): readonly RelayLiveness[] {
    return [...this.#relays];
  }

  /** Whether there are relays, and all of them are stopping. */
  get isDraining(): boolean {
    return this.#relays.size > 0 && this.relays.every((relay) => relay.isStopping);
  }

  /**
   * Registers a relay or consumer until disposed. `findError` returns the database error that keeps it from working.
   */
  watch(findError: () => unknown): Disposable {
    this.#errorFinders.add(findError);
    return { [Symbol.dispose]: () => void this.#errorFinders.delete(findError) };
  }

  /** The database error that keeps one of this process's relays or consumers from working, if any. */
  get databaseError(): unknown {
    return [...this.#errorFinders].map((findError) => findError()).find((error) => error !== undefined);
  }

  /** Counts a tick. */
  count(loop: string): void {
    this.#ticks.set(loop, (this.#ticks.get(loop) ?? 0) + 1);
  }

  /** Ticks by loop since the process began. */
  get ticks(): ReadonlyMap<string, number> {
    return this.#ticks;
  }

  /** Records a successful claim query. */
  succeeded(): void {
    this.#lastSuccess = new Date();
  }

  /** When a claim query last succeeded, by this process's clock. */
  get lastSuccess(): Date | undefined {
    return this.#lastSuccess;
  }
}
