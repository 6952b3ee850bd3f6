import { isStaleStatement } from "../storage/connection/driver_errors.ts";
import type { Clock } from "../util/clock.ts";
import { logger } from "../util/log.ts";
import { bypassThrottle } from "../util/console_log.ts";
import { isControlError } from "./control_errors.ts";
import type { Backend } from "../storage/contract/backend.ts";
import { stateOf } from "../util/resettable_state.ts";

const log = logger(["delivery"]);

/** A handler may use a pool of its own, whose size is unknown. */
const MIN_CONNECTIONS = 20;
const STATEMENTS_PER_CONNECTION = 25;
/** After this long without a stale statement, the next one is taken to come from another migration. */
const QUIET_MS = 10 * 60_000;

/** The stale statements that one receiver or consumer has met since a migration. */
interface Episode {
  /** The handler calls that were excused. The members of a batch share one. */
  readonly calls: WeakSet<object>;
  /** One delivery or message of each of those calls. */
  readonly ids: Set<string>;
  reruns: number;
  failedAt: number;
}

/** An outbox or a consumer. */
interface Owner {
  readonly clock: Clock;
  readonly storage: Pick<Backend, "capabilities">;
}

const createEpisodes = (): Map<string, Episode> => new Map();

/** A failed call of a handler. */
export interface FailedCall {
  /** Names the receiver or consumer in the log. */
  readonly who: string;
  /** The id of its delivery or message. */
  readonly id: string;
  readonly call: object;
  readonly error: unknown;
}

/**
 * Decides whether a handler that met a stale prepared statement runs again without using an attempt.
 *
 * After a table is altered, each statement fails once on each connection, whichever delivery sends it. So the reruns
 * are limited per receiver or consumer. If a driver never prepares the statement again, they run out, and the failures
 * count.
 */
export function excuseStaleStatement(owner: Owner, { who, id, call, error }: FailedCall): boolean {
  if (isControlError(error) || !isStaleStatement(error)) return false;
  const episode = episodeOf(owner, who, id);
  if (episode.calls.has(call)) return true;
  const connections = Math.max(MIN_CONNECTIONS, owner.storage.capabilities.maxTransactions ?? 0);
  if (episode.reruns >= connections * STATEMENTS_PER_CONNECTION) return false;
  episode.reruns++;
  episode.calls.add(call);
  episode.ids.add(id);
  return true;
}

function episodeOf(owner: Owner, who: string, id: string): Episode {
  const now = owner.clock.monotonic();
  const episodes = stateOf(owner, createEpisodes);
  let episode = episodes.get(who);
  // A delivery that fails again after a long backoff is no sign of another migration.
  if (episode === undefined || (now - episode.failedAt >= QUIET_MS && !episode.ids.has(id))) {
    episodes.set(who, episode = { calls: new WeakSet(), ids: new Set(), reruns: 0, failedAt: now });
    bypassThrottle(() => {
      log.warn(
        "{who} sent a statement that was prepared before its table changed, and runs again without using an attempt. " +
          "To avoid such reruns, list columns instead of *",
        { who },
      );
    });
  }
  episode.failedAt = now;
  return episode;
}

/** Longer than the longest delay between two reruns. */
const REPORTED_FOR_MS = 45_000;

const createDeferralTimes = (): Map<string, number> => new Map();

/** Notes that a receiver or consumer waits for a rerun, because the prompt ones did not repair its statement. */
export function noteStaleDeferral(owner: Pick<Owner, "clock">, name: string): void {
  stateOf(owner, createDeferralTimes).set(name, owner.clock.monotonic());
}

/** The receivers, or the consumer, whose work has lately been deferred for a stale statement. */
export function deferredForStaleStatements(owner: Pick<Owner, "clock">): string[] {
  const now = owner.clock.monotonic();
  return [...stateOf(owner, createDeferralTimes)].filter(([, at]) => now - at < REPORTED_FOR_MS).map(([name]) => name);
}
