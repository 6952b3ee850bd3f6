import { type Duration, longDuration, millisecondsOf, positive } from "../util/duration.ts";
import type { PayloadLimits } from "./payload.ts";
import type { Backoff } from "./receiver_options.ts";
import { rejectUnknownOptions, requireInteger, show } from "../util/validation.ts";

/** Default number of concurrent deliveries per relay. */
export const DEFAULT_CONCURRENCY = 10;

/** Default of the `retention` setting. */
export const DEFAULT_RETENTION_MS: number = 90 * 86_400_000;

/** Upper limit of `pruneBatchRows`. */
export const MAX_PRUNE_ROWS = 1_000_000;

/** Outbox settings, all optional. An invalid value throws an error that names the setting. */
export interface Settings {
  /** Maximum rows per claim, 1 to 1000. Default 100, which a relay raises to 1000 while handlers keep up. */
  readonly batchSize?: number;
  /** Concurrent deliveries per relay, 1 to 1000. Default 10; always 1 with `:memory:`. */
  readonly concurrency?: number;
  /**
   * Slots that a relay keeps free for receivers with nothing running, at most one for each, 0 to 1000. This many
   * receivers can hang without blocking the rest; 0 lets one receiver take every slot. Default: 3 or 5% of the
   * concurrency, whichever is more, but at most half of it.
   *
   * A relay also keeps a fifth of each receiver's slots free for its targets that have nothing running. 0 turns that
   * off too.
   */
  readonly reservedSlots?: number;
  /** How long a claim lasts without renewal. It is renewed every third of this duration. Default 60 seconds. */
  readonly lease?: Duration;
  /** How long an attempt may run; `null` lifts the limit. Default 5 minutes. */
  readonly timeout?: Duration | null;
  /** The longest interval between a relay's polls, in case it misses a notification. Default 1 second. */
  readonly poll?: Duration;
  /** Whether a fire wakes the relays after its commit, or they only poll. Default `"notify"`. */
  readonly wake?: "notify" | "poll";
  /** Minimum interval between this process's notifications, 0 to 60 seconds. The last is always sent. Default 10 ms. */
  readonly notifyCoalesce?: Duration;
  /** Retry backoff for receivers that set none. Default base 2 seconds, cap 1 hour. */
  readonly backoff?: Backoff;
  /** Attempts before a delivery is dead, fixed when the event is fired. Default 20, which span hours. */
  readonly maxAttempts?: number;
  /** Claims that may lapse without an outcome before the delivery is dead. Default 5. */
  readonly maxLapses?: number;
  /** Upper limit of a `RetryAfter` delay; longer delays are clamped. Default 1 day. */
  readonly maxRetryAfter?: Duration;
  /** How long a delivery waits for a process that lists its receiver before it is orphaned. Default 15 minutes. */
  readonly orphanAfter?: Duration;
  /**
   * Retention of fully settled events that declare none, up to 100 years. Also how long a receiver may go without a
   * success before `quietReceivers` reports it. Default 90 days.
   */
  readonly retention?: Duration;
  /**
   * Whether a succeeded delivery keeps its row until its event is pruned. `false` deletes the row immediately, which is
   * cheaper but leaves no history. Other outcomes always keep their row. Default true.
   */
  readonly keepSettled?: boolean;
  /**
   * Whether idle relays delete events whose retention has ended, and consumers delete the ids that are older than
   * their `window`. Default true.
   */
  readonly prune?: boolean;
  /** Minimum interval between prunes, and the delay before a relay's or running consumer's first. Default 60 seconds. */
  readonly pruneEvery?: Duration;
  /** Rows (deliveries and events) that one transaction of a prune deletes, 1 to 1000000. Default 5000. */
  readonly pruneBatchRows?: number;
  /** Bytes of a payload's JSON, up to 64 MiB. Default 1 MiB; a warning is logged from 64 KiB. */
  readonly maxPayloadBytes?: number;
  /** Maximum nesting depth of a payload's arrays and objects, 1 to 500. Default 64. */
  readonly maxPayloadDepth?: number;
  /** Distinct fan-out targets per receiver and event, 1 to 10000000. More fail the fire. Default 100000. */
  readonly maxTargets?: number;
  /** Characters of a fan-out target, 1 to 100000000. A longer one fails the fire. Default 65536. */
  readonly maxTargetLength?: number;
  /**
   * Whether `transaction` and `joining` resolve after the on-commit receivers and eager attempts (`"await"`), or leave
   * them running until `close` (`"background"`). Default `"await"`.
   *
   * On a serverless host, pass a function such as `(work) => EdgeRuntime.waitUntil(work)`. The work then runs in the
   * background, and the function gets a promise for its end, which never rejects. With `joinTransaction` it is called
   * during `fire`. If it throws, the outbox warns once, and `transaction` and `joining` wait for the work.
   */
  readonly afterCommit?: "await" | "background" | ((work: Promise<void>) => void);
  /** Whether `fire` outside a transaction logs a warning, once per event name. Default true. */
  readonly warnOutsideTransaction?: boolean;
  /**
   * Whether to stop receivers that fire each other's events. After 1,000 steps, an inline receiver fails its transaction
   * with a `RangeError`, an on-commit receiver is skipped, an eager delivery is left to the relay, and `deliverPending`
   * and `drainOutbox` end. After 10,000 steps without a due time, a relay makes the delivery dead. Default true. Set
   * false only for a longer chain that does end.
   *
   * A cycle that fires several events at each step can be stopped sooner. One that fires from a timer, passes through a
   * broker or takes over an hour for those steps is not stopped.
   */
  readonly stopCycles?: boolean;
  /**
   * Whether failure logs include the error's message, stack and causes, which may quote payloads. By default they show
   * the message only on a terminal, and the stack only in a test; false withholds them there too.
   */
  readonly logErrorDetails?: boolean;
}

/** Validated settings with defaults applied. */
export interface ResolvedSettings {
  readonly batchSize: number;
  /** The size to which a relay's claims may grow. */
  readonly maxBatchSize: number;
  readonly concurrency: number;
  /** Absent: derived from each relay's concurrency. */
  readonly reservedSlots?: number;
  readonly leaseMs: number;
  readonly timeoutMs: number | null;
  readonly pollMs: number;
  readonly wake: "notify" | "poll";
  readonly notifyCoalesceMs: number;
  readonly backoffBaseMs: number;
  readonly backoffCapMs: number;
  readonly maxAttempts: number;
  readonly maxLapses: number;
  readonly maxRetryAfterMs: number;
  readonly orphanAfterMs: number;
  readonly retentionMs: number;
  /** Whether the application has set `retention`, if only to its default. */
  readonly isRetentionSet: boolean;
  readonly keepSettled: boolean;
  readonly prune: boolean;
  readonly pruneEveryMs: number;
  readonly pruneBatchRows: number;
  readonly payload: PayloadLimits;
  readonly maxTargets: number;
  readonly maxTargetLength: number;
  readonly afterCommit: NonNullable<Settings["afterCommit"]>;
  readonly warnOutsideTransaction: boolean;
  readonly stopCycles: boolean;
  /** Undefined: only a terminal shows an error's message. */
  readonly logErrorDetails: boolean | undefined;
}

const NAMES = [
  "batchSize",
  "concurrency",
  "reservedSlots",
  "lease",
  "timeout",
  "poll",
  "wake",
  "notifyCoalesce",
  "backoff",
  "maxAttempts",
  "maxLapses",
  "maxRetryAfter",
  "orphanAfter",
  "retention",
  "keepSettled",
  "prune",
  "pruneEvery",
  "pruneBatchRows",
  "maxPayloadBytes",
  "maxPayloadDepth",
  "maxTargets",
  "maxTargetLength",
  "afterCommit",
  "warnOutsideTransaction",
  "stopCycles",
  "logErrorDetails",
];

/**
 * Checks the settings and fills in the defaults.
 *
 * @throws {TypeError | RangeError} naming the setting and what is allowed
 */
export function resolveSettings(given: Settings): ResolvedSettings {
  rejectUnknownOptions(given, NAMES, "use the settings");
  const integer = (name: keyof Settings, fallback: number, min: number, max: number): number => {
    const { [name]: value = fallback } = given;
    requireInteger(value, min, max, `the setting ${name}`);
    return value;
  };
  const duration = (
    name: "lease" | "poll" | "maxRetryAfter" | "orphanAfter" | "pruneEvery",
    fallback: Duration,
  ): number => positive(given[name] === undefined ? fallback : given[name], `the setting ${name}`);
  const { backoff = {}, timeout = { minutes: 5 }, warnOutsideTransaction = true, logErrorDetails } = given;
  rejectUnknownOptions(backoff, ["base", "cap"], "use the setting backoff");
  const { base: baseGiven = { seconds: 2 }, cap: capGiven = { hours: 1 } } = backoff;
  const base = positive(baseGiven, "the setting backoff.base");
  const cap = positive(capGiven, "the setting backoff.cap");
  if (cap < base) {
    throw new RangeError(`Cannot use the setting backoff: cap (${cap} ms) must be at least base (${base} ms)`);
  }
  return Object.freeze({
    batchSize: integer("batchSize", 100, 1, 1000),
    maxBatchSize: integer("batchSize", 1000, 1, 1000),
    concurrency: integer("concurrency", DEFAULT_CONCURRENCY, 1, 1000),
    ...given.reservedSlots !== undefined && { reservedSlots: integer("reservedSlots", 0, 0, 1000) },
    leaseMs: duration("lease", { seconds: 60 }),
    timeoutMs: timeout === null ? null : positive(timeout, "the setting timeout"),
    pollMs: duration("poll", { seconds: 1 }),
    wake: oneOf("wake", given.wake, ["notify", "poll"]),
    notifyCoalesceMs: resolveNotifyCoalesce(given.notifyCoalesce),
    backoffBaseMs: base,
    backoffCapMs: cap,
    maxAttempts: integer("maxAttempts", 20, 1, 32767),
    maxLapses: integer("maxLapses", 5, 1, 32767),
    maxRetryAfterMs: duration("maxRetryAfter", { days: 1 }),
    orphanAfterMs: duration("orphanAfter", { minutes: 15 }),
    retentionMs: given.retention === undefined
      ? DEFAULT_RETENTION_MS
      : longDuration(given.retention, 1, "the setting retention"),
    isRetentionSet: given.retention !== undefined,
    keepSettled: flag("keepSettled", given.keepSettled === undefined ? true : given.keepSettled),
    prune: flag("prune", given.prune === undefined ? true : given.prune),
    pruneEveryMs: duration("pruneEvery", { seconds: 60 }),
    pruneBatchRows: integer("pruneBatchRows", 5000, 1, MAX_PRUNE_ROWS),
    payload: Object.freeze({
      maxBytes: integer("maxPayloadBytes", 1024 * 1024, 2, 64 * 1024 * 1024),
      maxDepth: integer("maxPayloadDepth", 64, 1, 500),
    }),
    maxTargets: integer("maxTargets", 100_000, 1, 10_000_000),
    maxTargetLength: integer("maxTargetLength", 65_536, 1, 100_000_000),
    afterCommit: afterCommitOf(given),
    warnOutsideTransaction: flag("warnOutsideTransaction", warnOutsideTransaction),
    stopCycles: flag("stopCycles", given.stopCycles === undefined ? true : given.stopCycles),
    logErrorDetails: logErrorDetails === undefined ? undefined : flag("logErrorDetails", logErrorDetails),
  });
}

// Zero is valid: every fire then sends a notification.
function resolveNotifyCoalesce(given: Duration | undefined): number {
  if (given === undefined) return 10;
  const milliseconds = millisecondsOf(given, "the setting notifyCoalesce");
  if (milliseconds >= 0 && milliseconds <= 60_000) return milliseconds;
  throw new RangeError(`Cannot use the setting notifyCoalesce: expected from 0 to 60 seconds, got ${milliseconds} ms`);
}

// The first of the allowed values is the default.
function oneOf<T extends string>(name: string, value: T | undefined, allowed: readonly [T, ...T[]]): T {
  if (value === undefined) return allowed[0];
  if (allowed.includes(value)) return value;
  throw new TypeError(`Cannot use the setting ${name}: expected "${allowed.join('" or "')}", got ${show(value)}`);
}

function afterCommitOf({ afterCommit = "await" }: Settings): ResolvedSettings["afterCommit"] {
  if (afterCommit === "await" || afterCommit === "background" || typeof afterCommit === "function") return afterCommit;
  throw new TypeError(
    `Cannot use the setting afterCommit: expected "await", "background" or a function, got ${show(afterCommit)}`,
  );
}

function flag(name: string, value: unknown): boolean {
  if (typeof value === "boolean") return value;
  throw new TypeError(`Cannot use the setting ${name}: expected true or false, got ${show(value)}`);
}
