import { coreOf, type Outbox } from "../../core.ts";
import type { Progress } from "../../util/progress.ts";
import { isEventId } from "../../util/uuid.ts";
import { requireFlag } from "../../util/validation.ts";
import { ErasureRun } from "./erasure_run.ts";
import { requireCanChange, requireEventIds, requireValidOptions } from "../shared/filters.ts";
import { scopeOf } from "../shared/preview.ts";
import { pausedTargets, unmask } from "../shared/references.ts";
import { erasureQueries } from "./queries.ts";

/** Options of {@linkcode erase}. Give exactly one of `eventIds`, `key` and `actor`. */
export interface EraseOptions {
  /** These events, and the stored messages that have their ids. An empty list selects none. */
  readonly eventIds?: readonly string[];
  /** All events with exactly this key, and the stored messages and ranks that have it. */
  readonly key?: string;
  /** All events with exactly this actor, such as `user:42`, and the stored messages that have their ids. */
  readonly actor?: string;
  /**
   * Also erases the events that these events and messages caused, directly or not, and continues earlier erasures that
   * had this option. Maintenance erases those that a running handler fires afterwards. Default: false.
   */
  readonly includeCaused?: boolean | undefined;
  /** Only counts. */
  readonly dryRun?: boolean | undefined;
  /** Aborts between batches; the call rejects with the signal's reason. Call it again to finish. */
  readonly signal?: AbortSignal | undefined;
  /** Called after each batch with the numbers of events processed and selected. */
  readonly onProgress?: ((progress: Progress) => void) | undefined;
}

/** What {@linkcode erase} did. Rows that an earlier call finished are not counted again. */
export interface Erased {
  /** Events erased. */
  readonly events: number;
  /** Their deliveries, in any status. */
  readonly deliveries: number;
  /** Deliveries that were owed, dead or orphaned, and are now cancelled. */
  readonly cancelled: number;
  /** Deliveries, messages and ranks that are in use and not erased yet. Erase again until this is 0. */
  readonly running: number;
  /** Stored messages and ranks, counted once for each consumer. */
  readonly messages: number;
  /** Events that the selected ones caused, and that are not erased. Their payloads may hold the same data. */
  readonly causedEventIds: string[];
  /** The places where copies may remain, as phrases to show to an operator. */
  readonly unreachable: string[];
}

const OPERATION = "erase";
const SELECTORS = ["eventIds", "key", "actor"] as const;

/**
 * Erases one person's data. Removes the events' payloads, keys and attribution, their deliveries' errors, attempt
 * history and targets, and the messages that consumers have stored in this database. Cancels the deliveries that did
 * not succeed, which unblocks their ordered keys. An erased event cannot be replayed, and is pruned after the default
 * retention. This cannot be undone, and is safe to repeat.
 *
 * A running attempt may finish, but no other starts once the call has returned. A claimed delivery counts as `running`
 * until maintenance, `pruneEvents` or another call erases it. Scans the events table, unless `eventIds` is given.
 *
 * A backfill skips erased events. If you have deleted an event by hand, erasing it by its id clears its deliveries'
 * errors.
 *
 * @returns the counts, and what could not be reached
 * @throws {TypeError} unless exactly one valid selector is given, or for an unknown option
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails; call it again to finish
 *
 * @example A user closes their account
 * ```ts
 * import { erase, type Outbox } from "@owed/outbox";
 *
 * export async function forgetUser(outbox: Outbox, userId: number): Promise<boolean> {
 *   const about = await erase(outbox, { key: `user-${userId}`, includeCaused: true });
 *   const by = await erase(outbox, { actor: `user:${userId}` });
 *   return about.running + by.running === 0;
 * }
 * ```
 */
export async function erase(outbox: Outbox, options: EraseOptions): Promise<Erased> {
  const core = coreOf(outbox, OPERATION);
  options = await unmask(core, options, OPERATION);
  validate(options);
  const { eventIds, key, actor, includeCaused = false } = options;
  requireCanChange(core.storage, options, OPERATION);
  // Pauses are only reported. A target may serve other people too, and ending its pause would start their deliveries.
  const hasPauses = (await pausedTargets(core)).length > 0;
  const run = new ErasureRun(core, { ...options, scope: scopeOf(options) });
  const found = eventIds ?? await run.eventsOf(key === undefined ? "actor" : "key", key ?? actor!);
  // Continue interrupted erasures. Erasing an event removes the link to its cause, so a half-erased caused event can be
  // found only by its `cascading` state.
  const begun = includeCaused ? await run.eventsIn("cascading") : [];
  const messages = includeCaused && key !== undefined
    ? await core.storage.queries(erasureQueries).findMessages({ key })
    : [];
  // Follow only message ids that are UUIDs. Another id, such as "17", may identify another person's message too.
  const messageIds = messages.map(([, id]) => id).filter(isEventId);
  await run.eraseEvents([...found, ...begun, ...await run.effectsOf(messageIds)]);
  if (key !== undefined) await run.eraseKey(key);
  const causedEventIds = run.remainingEffects();
  await run.finish();
  // An earlier call may have erased some or all of it.
  if (!options.dryRun) await core.storage.standby.confirm(OPERATION, {});
  return {
    ...run.totals,
    causedEventIds,
    unreachable: unreachable(key !== undefined, causedEventIds.length, hasPauses),
  };
}

// These errors never quote a value, because it may be personal data.
function validate(options: EraseOptions): void {
  requireValidOptions(options, [...SELECTORS, "includeCaused", "dryRun", "signal", "onProgress"], OPERATION);
  if (SELECTORS.filter((name) => options[name] !== undefined).length !== 1) {
    throw new TypeError(`Cannot ${OPERATION}: give exactly one of eventIds, key and actor`);
  }
  requireEventIds(options.eventIds, OPERATION);
  for (const name of ["key", "actor"] as const) {
    const value: unknown = options[name];
    if (value === undefined) continue;
    if (typeof value !== "string" || value === "" || value.includes("\0") || !value.isWellFormed()) {
      throw new TypeError(`Cannot ${OPERATION}: ${name} must be a non-empty string, without NUL or a lone surrogate`);
    }
    // A longer value is stored in a shortened form, which it would not match.
    if (value.length > 255) {
      throw new TypeError(`Cannot ${OPERATION}: ${name} must have at most 255 characters; give it as it is stored`);
    }
  }
  requireFlag(options.includeCaused, OPERATION, "includeCaused");
}

function unreachable(isByKey: boolean, effects: number, hasPauses: boolean): string[] {
  return [
    ...effects === 0 ? [] : [`${effects} other ${effects === 1 ? "event" : "events"} that these events caused`],
    ...hasPauses ? ["the names of paused targets, until they are resumed and then pruned"] : [],
    ...isByKey ? [] : ["consumers' ranks and messages from other producers, which are found only by key"],
    "messages that brokers still hold or consumers are receiving, and other databases' inboxes",
    "whatever receivers, consumers and task queues have stored or sent",
    "logs, traces and error trackers",
    "the query planner's statistics, which sample column values until they are refreshed",
    "backups, replicas' archives, the write-ahead log, and free pages until the database reuses them",
  ];
}
