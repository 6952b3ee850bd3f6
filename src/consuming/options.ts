import type { Outbox } from "../core.ts";
import type { Backoff } from "../declaration/receiver_options.ts";
import { rejectUnknownOptions, requireFlag, requireInteger, show } from "../util/validation.ts";
import { DEFAULT_RETENTION_MS, type ResolvedSettings, type Settings } from "../declaration/settings.ts";
import { DecodeError } from "../messaging/content.ts";
import type { MessageDecoder } from "../messaging/decoder.ts";
import { errorText } from "../retry/error_text.ts";
import type { BackoffPolicy } from "../retry/backoff.ts";
import { type Duration, longDuration, optional } from "../util/duration.ts";
import type { DeadReason } from "../storage/contract/inbox.ts";
import type { Storage } from "../storage/contract/storage.ts";
import type { ConsumedMessage, ConsumerContext } from "./context.ts";
import type { MessageHandler } from "./handler.ts";

/** A message with its payload, for `rank` and `current`. */
export interface RankedMessage extends ConsumedMessage {
  /** The payload as the handler gets it. */
  // deno-lint-ignore no-explicit-any -- the payload type depends on the event
  readonly payload: any;
}

/** A consumer's retry policy. */
export interface RetryOptions {
  /**
   * Attempts before a message is dead, 1 to 32767. Fixed when it is first parked. Default: the setting `maxAttempts`,
   * 20.
   */
  readonly maxAttempts?: number;
  /** The delay between attempts. Default: the setting `backoff`, 2 seconds doubling up to 1 hour, with full jitter. */
  readonly backoff?: Backoff;
  /**
   * How long an uncounted `RetryAfter` may defer a message. Default: no limit. A deferral delays only its own
   * message.
   */
  readonly giveUpAfter?: Duration;
}

/** The argument of `onDead`. */
export interface DeadMessage {
  /** The consumer's name. */
  readonly consumer: string;
  /** The message's id. */
  readonly messageId: string;
  /** The topic it arrived on. */
  readonly topic: string;
  /** Why it is dead. */
  readonly reason: DeadReason;
  /** The error's class, message and causes. Unlike the stored text, it may quote private values. */
  readonly error: string;
  /** The thrown value, if any, for an error tracker. Not enumerable, like an error's `cause`. */
  readonly cause?: unknown;
  /** Attempts recorded. */
  readonly attempts: number;
}

/** The settings that apply to a consumer. The omitted ones affect only firing and delivery. */
export type ConsumerSettings = Omit<
  Settings,
  | "batchSize"
  | "wake"
  | "notifyCoalesce"
  | "afterCommit"
  | "warnOutsideTransaction"
  | "stopCycles"
  | "maxTargets"
  | "maxTargetLength"
>;

const UNUSED_SETTINGS: readonly Exclude<keyof Settings, keyof ConsumerSettings>[] = [
  "batchSize",
  "wake",
  "notifyCoalesce",
  "afterCommit",
  "warnOutsideTransaction",
  "stopCycles",
  "maxTargets",
  "maxTargetLength",
];

/** Rejects settings that do not apply to consumers. `resolveSettings` rejects unknown ones. */
export function rejectUnusedSettings(name: string, settings: object): void {
  const unused = UNUSED_SETTINGS.find((setting) => setting in settings);
  if (unused === undefined) return;
  throw new TypeError(`Cannot make consumer "${name}": the setting ${unused} does not apply to consumers`);
}

/** Options of {@linkcode consumer}. Without `storage` or `outbox`, list the consumer in `createOutbox`. */
export interface ConsumerOptions<Client = unknown> {
  /** The database of its inbox, in a service that has no outbox. */
  readonly storage?: Storage<Client>;
  /** Adds the consumer to an outbox that exists already, as if that had listed it in `consumers`. */
  readonly outbox?: Outbox<Client>;
  /** Overrides the default settings. Only with `storage`; otherwise the outbox's settings apply. */
  readonly settings?: ConsumerSettings;
  /** Handlers by topic, created with {@linkcode handle}. Other topics are ignored. */
  readonly handlers: Readonly<Record<string, MessageHandler<Client>>>;
  /**
   * Runs each key's messages one at a time in the order of their arrival, across topics, retries and workers. A parked
   * message holds back the later ones until it is processed or dead, or `unblockMessages` lets them pass. Default false.
   *
   * Even without it, a message whose version only a newer release can read holds back its key.
   */
  readonly ordered?: boolean;
  /**
   * Returns a message's rank within its key, such as an order's revision. A message ranked below the highest so far is
   * skipped as stale; an equal rank is processed. Messages without a rank or key are not compared.
   *
   * Use it only if a key's highest-ranked message is enough by itself. With several topics, it requires
   * `topicsShareRanks` or `current`.
   */
  readonly rank?: (message: RankedMessage) => number | bigint | undefined;
  /**
   * States that a key means the same thing in every topic, and that a message makes the lower-ranked ones of other
   * topics unnecessary. No broker keeps order across topics, so a cancellation can overtake its order.
   */
  readonly topicsShareRanks?: boolean;
  /**
   * Reads the current rank from your own tables instead of the inbox's. Runs in the message's transaction; lock the row
   * you read (`for update`). Return null if there is no rank yet.
   */
  readonly current?: (
    message: RankedMessage,
    ctx: ConsumerContext<Client>,
  ) => number | bigint | null | undefined | Promise<number | bigint | null | undefined>;
  /** The retry policy for failed messages. */
  readonly retry?: RetryOptions;
  /** Called after a message is recorded as dead, at most once: a crash can skip it. Its errors are logged. */
  readonly onDead?: (message: DeadMessage) => unknown;
  /** The duration of a claim, renewed every third of this time. Default: the setting `lease`, 60 seconds. */
  readonly lease?: Duration;
  /**
   * How long an attempt may run. `null` also removes the transaction's limit, so a lost machine's locks remain until
   * the server detects the dead connection. Default: the setting `timeout`, 5 minutes.
   */
  readonly timeout?: Duration | null;
  /**
   * How long processed message ids are kept for deduplication. A later duplicate is processed again, so choose more
   * than the longest retention or replay period upstream.
   * Default: 90 days, or the setting `retention` if that is longer.
   */
  readonly window?: Duration;
  /**
   * Where the handler runs. `"transaction"` (default): in the transaction that records the message, exactly once.
   * `"outside"`: without a transaction until it calls `ctx.transaction()`, for external effects such as email. The
   * message is recorded as claimed before the handler and as processed after it; `reconcileMessages` lists those left
   * in between by a crash.
   */
  readonly site?: "transaction" | "outside";
  /** Reads envelopes other than owed's, CloudEvents and Standard Webhooks. */
  readonly decode?: MessageDecoder;
  /**
   * Headers to store with a parked message in any case, for its retries. By default, owed stores none whose name
   * suggests a credential, and of a webhook's other headers only the standard ones and those that your code has read.
   */
  readonly keepHeaders?: readonly string[];
  /**
   * Says that the handlers expect a decimal with more digits than a number holds, such as `33.3333333333333333`, as
   * text. Default false: a message with one is refused unless the event's schema accepts the text. None is rounded.
   */
  readonly exactDecimals?: boolean;
  /**
   * The largest oversized message that is stored whole for a replay, 0 to 128 MiB, in bytes. A larger one is truncated
   * to at most 64 KiB and cannot be replayed. Bodies within `maxPayloadBytes` are never truncated. Default 8 MiB.
   */
  readonly maxStoredBytes?: number;
}

/** A consumer's validated options, with defaults applied. */
export interface ConsumerPolicy {
  readonly rank: ConsumerOptions["rank"];
  readonly current: ConsumerOptions["current"];
  readonly onDead: ConsumerOptions["onDead"];
  readonly maxAttempts: number;
  readonly hasOwnMaxAttempts: boolean;
  readonly backoff: BackoffPolicy;
  readonly giveUpAfterMs: number | undefined;
  readonly leaseMs: number;
  readonly timeoutMs: number | null;
  readonly windowMs: number;
  readonly ordered: boolean;
  /** In lower case. */
  readonly keepHeaders: ReadonlySet<string>;
  readonly isOutside: boolean;
  /** Throws only `DecodeError`. */
  readonly decode: MessageDecoder | undefined;
  readonly exactDecimals: boolean;
  readonly maxStoredBytes: number;
}

/**
 * Validates a consumer's options and applies defaults.
 *
 * @throws {TypeError | RangeError} naming the consumer, the option and what is allowed
 */
export function policyOf(name: string, options: ConsumerOptions, settings: ResolvedSettings): ConsumerPolicy {
  const of = (option: string): string => `${option} of consumer "${name}"`;
  const { retry = {}, rank, current, onDead, site = "transaction", timeout, window, lease } = options;
  const { decode, exactDecimals = false, maxStoredBytes = 8 * 1024 * 1024 } = options;
  const { ordered = false, topicsShareRanks = false, keepHeaders = [] } = options;
  requireInteger(maxStoredBytes, 0, 128 * 1024 * 1024, of("maxStoredBytes"));
  for (const [option, value] of Object.entries({ rank, current, onDead, decode })) {
    if (value === undefined || typeof value === "function") continue;
    throw new TypeError(`Cannot make consumer "${name}": ${option} must be a function, got ${show(value)}`);
  }
  for (const [option, value] of Object.entries({ exactDecimals, ordered, topicsShareRanks })) {
    requireFlag(value, `make consumer "${name}"`, option);
  }
  if (!Array.isArray(keepHeaders) || keepHeaders.some((header) => typeof header !== "string")) {
    throw new TypeError(
      `Cannot make consumer "${name}": keepHeaders must be a list of names, got ${show(keepHeaders)}`,
    );
  }
  if (current !== undefined && rank === undefined) {
    throw new TypeError(`Cannot make consumer "${name}": current requires rank`);
  }
  if (rank !== undefined && current === undefined && !topicsShareRanks && Object.keys(options.handlers).length > 1) {
    throw new TypeError(
      `Cannot make consumer "${name}": with rank, a message would make it skip those of its other topics that have ` +
        "the same key. Give each ranked topic its own consumer, or set topicsShareRanks: true if you mean that",
    );
  }
  if (site !== "transaction" && site !== "outside") {
    throw new TypeError(`Cannot make consumer "${name}": site must be "transaction" or "outside", got ${show(site)}`);
  }
  rejectUnknownOptions(retry, ["maxAttempts", "backoff", "giveUpAfter"], `make consumer "${name}" with its retry`);
  const { maxAttempts = settings.maxAttempts, backoff = {}, giveUpAfter } = retry;
  requireInteger(maxAttempts, 1, 32767, of("maxAttempts"));
  rejectUnknownOptions(backoff, ["base", "cap"], `make consumer "${name}" with its backoff`);
  const baseMs = optional(backoff.base, of("backoff.base")) ?? settings.backoffBaseMs;
  const capMs = optional(backoff.cap, of("backoff.cap"));
  if (capMs !== undefined && capMs < baseMs) {
    throw new RangeError(
      `Cannot make consumer "${name}": backoff.cap (${capMs} ms) must be at least backoff.base (${baseMs} ms)`,
    );
  }
  // A short `retention` is meant for this application's events, and says nothing about a publisher's replays.
  const defaultWindowMs = Math.max(settings.retentionMs, DEFAULT_RETENTION_MS);
  return Object.freeze({
    rank,
    current,
    onDead,
    maxAttempts,
    hasOwnMaxAttempts: retry.maxAttempts !== undefined,
    // If the consumer's base exceeds the default cap, the base becomes the cap.
    backoff: Object.freeze({ baseMs, capMs: capMs ?? Math.max(settings.backoffCapMs, baseMs) }),
    giveUpAfterMs: giveUpAfter === undefined ? undefined : longDuration(giveUpAfter, 1, of("giveUpAfter")),
    leaseMs: optional(lease, of("lease")) ?? settings.leaseMs,
    timeoutMs: timeout === null ? null : optional(timeout, of("timeout")) ?? settings.timeoutMs,
    windowMs: window === undefined ? defaultWindowMs : longDuration(window, 1, of("window")),
    ordered,
    keepHeaders: new Set(keepHeaders.map((header) => header.toLowerCase())),
    isOutside: site === "outside",
    decode: decode && withDecodeErrors(decode, of("decode")),
    exactDecimals,
    maxStoredBytes,
  });
}

function withDecodeErrors(decode: MessageDecoder, what: string): MessageDecoder {
  return (message, context) => {
    try {
      return decode(message, context);
    } catch (error) {
      if (error instanceof DecodeError) throw error;
      throw new DecodeError("unparseable", `decode threw ${errorText(error, what)}`);
    }
  };
}
