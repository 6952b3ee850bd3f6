import { realSleep } from "../../../util/clock.ts";
import { cancelTimer, releaseSharedTimer, type SharedTimer, startTimer } from "../../../util/shared_timer.ts";
import { NoAnswer } from "../../connection/deadline.ts";
import type { Begun, Client, FirstStatement, Parameter, Prepare, Row, Statement } from "../drivers/client.ts";
import { causeOf } from "../drivers/errors.ts";

/** How often a limited pool tries to open one more connection. */
const GROWTH_INTERVAL_MS = 1_000;

/** The delay between connection attempts of a pool that has no connection. */
const RETRY_DELAY_MS = 200;

/**
 * Keeps a pool within what the server allows. Drivers fail a request when the connection opened for it is refused
 * by the server or a proxy, even though others in the pool work. Here the request waits for one of those.
 *
 * A refusal limits the number of concurrent requests to those that are still running, and the rest queue. The limit
 * then grows by one each second, and is lifted once it exceeds the pool's size.
 */
export class LimitedClient<Tx> implements Client<Tx> {
  readonly address: string;
  readonly listen: Client<Tx>["listen"];
  readonly evict: Client<Tx>["evict"];
  readonly evictSilent: Client<Tx>["evictSilent"];
  readonly #client: Client<Tx>;
  readonly #timeoutMs: number;
  readonly #onRefused: (refusal: unknown) => void;
  readonly #waitingStatements: (() => void)[] = [];
  readonly #waitingTransactions: (() => void)[] = [];
  /** How many requests the driver may have at once. Finite only after a refusal. */
  #limit = Infinity;
  #active = 0;
  #completed = 0;
  #growthTimer: SharedTimer | undefined;
  #isClosed = false;
  #isReleased = false;

  /** `timeoutMs` is how long a request retries while the pool has no connection at all. */
  constructor(client: Client<Tx>, timeoutMs: number, onRefused: (refusal: unknown) => void) {
    this.address = client.address;
    this.listen = client.listen;
    this.evict = client.evict;
    this.evictSilent = client.evictSilent;
    this.#client = client;
    this.#timeoutMs = timeoutMs;
    this.#onRefused = onRefused;
  }

  get max(): number {
    return this.#client.max;
  }

  /** Whether the server has recently refused a connection. */
  get isLimited(): boolean {
    return this.#limit !== Infinity;
  }

  run(
    statement: Statement,
    parameters: readonly Parameter[],
    prepare: Prepare,
    timeoutMs?: number,
  ): Promise<readonly Row[]> {
    const send = () => this.#client.run(statement, parameters, prepare, timeoutMs);
    return this.#request(this.#waitingStatements, send, isConnectionLimit);
  }

  runPinned(statement: Statement, parameters: readonly Parameter[], timeoutMs: number): Promise<readonly Row[]> {
    const client = this.#client;
    if (client.runPinned === undefined) return this.run(statement, parameters, false, timeoutMs);
    const send = () => client.runPinned!(statement, parameters, timeoutMs);
    return this.#request(this.#waitingStatements, send, isConnectionLimit);
  }

  transaction<R>(work: (tx: Begun<Tx>) => Promise<R>, timeoutMs?: number, first?: FirstStatement): Promise<R> {
    let hasBegun = false;
    const send = () => this.#client.transaction((tx) => (hasBegun = true, work(tx)), timeoutMs, first);
    // After BEGIN, a refusal comes from a connection that the work opened itself. The work must not run twice.
    return this.#request(this.#waitingTransactions, send, (error) => !hasBegun && isConnectionLimit(error));
  }

  end(cutAfterSeconds?: number): Promise<void> {
    this.#isClosed = true;
    if (this.#growthTimer) cancelTimer(this.#growthTimer);
    this.#admit();
    return this.#client.end(cutAfterSeconds);
  }

  /**
   * Takes the place of `end` for a pool that stays open. Lifts the limit once no request is left, so that its timer
   * does not outlive the storage.
   */
  release(): void {
    this.#isReleased = true;
    this.#liftLimitIfIdle();
  }

  #liftLimitIfIdle(): void {
    if (this.#active > 0) return;
    if (this.#growthTimer) cancelTimer(this.#growthTimer);
    this.#limit = Infinity;
    // A request that outlasted the storage has set the shared timer again.
    releaseSharedTimer();
  }

  async #request<R>(queue: (() => void)[], send: () => Promise<R>, isRefusal: (error: unknown) => boolean): Promise<R> {
    const deadline = performance.now() + this.#timeoutMs;
    for (let isRetry = false;; isRetry = true) {
      const waits = this.#active >= this.#limit && !this.#isClosed;
      // A retry keeps its place at the front. `#admit` counts a queued request as active when it lets it through.
      if (waits) await new Promise<void>((admit) => isRetry ? queue.unshift(admit) : queue.push(admit));
      else this.#active++;
      const completed = this.#completed;
      try {
        if (this.#isClosed && (waits || isRetry)) throw new NoAnswer();
        const result = await send();
        this.#completed++;
        return result;
      } catch (error) {
        if (!isRefusal(error)) throw error;
        this.#shrink();
        this.#onRefused(error);
        // Another request is running or has just succeeded, so the pool may have a connection to wait for.
        if (this.#active > 1 || this.#completed > completed) continue;
        if (performance.now() >= deadline) throw error;
        await realSleep(RETRY_DELAY_MS);
      } finally {
        this.#active--;
        this.#admit();
        if (this.#isReleased) this.#liftLimitIfIdle();
      }
    }
  }

  /** Statements go first, so that claims, renewals and settlements never wait behind a backlog of transactions. */
  #admit(): void {
    while (this.#active < this.#limit || this.#isClosed) {
      const admit = this.#waitingStatements.shift() ?? this.#waitingTransactions.shift();
      if (admit === undefined) return;
      this.#active++;
      admit();
    }
  }

  #shrink(): void {
    if (!this.isLimited && !this.#isClosed) this.#growthTimer = startTimer(GROWTH_INTERVAL_MS, () => this.#grow());
    this.#limit = Math.max(1, Math.min(this.#limit, this.#active - 1, this.max - 1));
  }

  #grow(): void {
    if (++this.#limit > this.max) this.#limit = Infinity;
    else this.#growthTimer = startTimer(GROWTH_INTERVAL_MS, () => this.#grow());
    this.#admit();
  }
}

function isConnectionLimit(error: unknown): boolean {
  return causeOf(error) === "connectionLimit";
}
