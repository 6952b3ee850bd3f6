import { completesWithin } from "../util/timeout.ts";

// Abandon a query after this long, so a dead connection cannot hide that the database has recovered.
const ABANDON_AFTER_MS = 30_000;

/** Options of {@linkcode CachedQuery}. */
export interface CachedQueryOptions {
  /** How long a caller waits for the result. */
  readonly timeoutMs: number;
  /** How long a result is cached. */
  readonly maxAgeMs: number;
}

/** Thrown when the database takes too long. */
export class QueryTimeout extends Error {
  override readonly name = "QueryTimeout";
  constructor(ms: number) {
    super(`timed out after ${ms} ms`);
  }
}

/**
 * Caches a query's result and shares one in-flight query among callers, so periodic probes and scrapes do not pile up
 * on a slow database.
 */
export class CachedQuery<T> {
  readonly #query: () => Promise<T>;
  readonly #options: CachedQueryOptions;
  #inFlight: { readonly result: Promise<T>; readonly since: number } | undefined;
  #last: { readonly result: T; readonly at: number } | undefined;

  constructor(query: () => Promise<T>, options: CachedQueryOptions) {
    this.#query = query;
    this.#options = options;
  }

  /** The result of the query that ended last, however old. Undefined if that query failed. */
  get latest(): T | undefined {
    return this.#last?.result;
  }

  /**
   * Returns the cached result if it is fresh, and otherwise queries.
   *
   * @throws {QueryTimeout} on timeout; the query stays in flight for the next caller
   * @throws the database's error
   */
  async get(): Promise<T> {
    const { timeoutMs, maxAgeMs } = this.#options;
    const now = performance.now();
    if (this.#last && now - this.#last.at < maxAgeMs) return this.#last.result;
    if (this.#inFlight === undefined || now - this.#inFlight.since > ABANDON_AFTER_MS) this.#start(now);
    const { result } = this.#inFlight!;
    const settled = result.then(() => {}, () => {});
    if (!await completesWithin(settled, timeoutMs)) throw new QueryTimeout(timeoutMs);
    return await result;
  }

  #start(now: number): void {
    const result = Promise.try(() => this.#query());
    const inFlight = this.#inFlight = { result, since: now };
    result.then((result) => this.#last = { result, at: performance.now() }, () => this.#last = undefined).finally(
      () => {
        if (this.#inFlight === inFlight) this.#inFlight = undefined;
      },
    );
  }
}
