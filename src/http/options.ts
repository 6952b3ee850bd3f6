import { rejectUnknownOptions, requireInteger } from "../util/validation.ts";
import { type Duration, positive } from "../util/duration.ts";
import { requireToken } from "./token.ts";
import type { ResolvedSettings } from "../declaration/settings.ts";

const OPTIONS = ["signal", "patience", "timeout", "maxAge", "token", "deadline", "concurrency"];

/** Options of {@linkcode createHealthApp}. */
export interface CreateHealthAppOptions {
  /** The shutdown signal. `/readyz` returns 503 once it aborts, and also while this process's relays are stopping. */
  readonly signal?: AbortSignal;
  /**
   * How overdue a relay loop's heartbeat may be, and how long a relay or consumer that could not use its database
   * or broker may go without a restart, before `/livez` returns 503. Default 1 minute.
   */
  readonly patience?: Duration;
  /** Timeout of the database queries for probes and gauges. Default 2 seconds. */
  readonly timeout?: Duration;
  /** How long gauge values are cached between scrapes. Default 5 seconds. */
  readonly maxAge?: Duration;
  /** Enables `POST /deliver` for requests with this `Authorization: Bearer` token. At least 16 characters. */
  readonly token?: string;
  /** Time limit of a `POST /deliver` without `?deadline`. Default 25 seconds. */
  readonly deadline?: Duration;
  /** Deliveries that one `POST /deliver` runs at a time. Default: the outbox's setting. */
  readonly concurrency?: number;
}

/** Validated options with defaults applied. */
export interface ResolvedCreateHealthAppOptions {
  readonly signal: AbortSignal | undefined;
  readonly livenessTimeoutMs: number;
  readonly timeoutMs: number;
  readonly maxAgeMs: number;
  readonly token: string | undefined;
  readonly deadlineMs: number;
  readonly concurrency: number;
}

/**
 * Checks the options and fills in the defaults.
 *
 * @throws {TypeError | RangeError} naming the option and what is allowed
 */
export function resolveCreateHealthAppOptions(
  settings: ResolvedSettings,
  options: CreateHealthAppOptions,
): ResolvedCreateHealthAppOptions {
  rejectUnknownOptions(options, OPTIONS, "make the health app");
  const { signal, token, concurrency = settings.concurrency } = options;
  requireInteger(concurrency, 1, 1000, "the option concurrency");
  if (token !== undefined) requireToken(token);
  return {
    signal,
    token,
    concurrency,
    livenessTimeoutMs: positive(options.patience ?? { minutes: 1 }, "the option patience"),
    timeoutMs: positive(options.timeout ?? { seconds: 2 }, "the option timeout"),
    maxAgeMs: positive(options.maxAge ?? { seconds: 5 }, "the option maxAge"),
    deadlineMs: positive(options.deadline ?? { seconds: 25 }, "the option deadline"),
  };
}
