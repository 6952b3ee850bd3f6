import { type Core, coreOf, type Outbox } from "../../core.ts";
import { isActive } from "../../delivery/pauses/periods.ts";
import { hasSqlState } from "../../storage/connection/errors.ts";
import { pauseQueries } from "../../storage/sql/queries/pauses.ts";
import type { Progress } from "../../util/progress.ts";
import { isEventId } from "../../util/uuid.ts";
import { requireFlag } from "../../util/validation.ts";
import { ErasureRun } from "./erasure_run.ts";
import { pruneQueries } from "../prune/queries.ts";
import { requireCanChange, requireEventIds, requireValidOptions } from "../shared/filters.ts";
import { scopeOf } from "../shared/preview.ts";
import { unmask } from "../shared/references.ts";
import { erasureQueries } from "./queries.ts";
import { type Covered, findRemainders, type Subject } from "./remainders.ts";
import type { Erased } from "./result.ts";
import { SearchTerm } from "./search_term.ts";

export type { Erased };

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

/** The places that no erasure reaches. */
export const OUTSIDE_THE_TABLES: readonly string[] = [
  "messages that brokers still hold or consumers are receiving, and other databases' inboxes",
  "whatever receivers, consumers and task queues have stored or sent",
  "logs, traces and error trackers",
  "the query planner's statistics, which sample column values until they are refreshed",
  "backups, replicas' archives, the write-ahead log, and free pages until the database reuses them",
];

const OPERATION = "erase";
const INSUFFICIENT_PRIVILEGE = "42501";
const SELECTORS = ["eventIds", "key", "actor"] as const;

/**
 * Erases one person's data. Removes the events' payloads, keys and attribution, their deliveries' errors, attempt
 * history and targets, and the messages that consumers have stored in this database. Cancels the deliveries that did
 * not succeed, which unblocks their ordered keys. An erased event cannot be replayed, and is pruned after the default
 * retention. This cannot be undone, and is safe to repeat.
 *
 * A running attempt may finish, but no other starts once the call has returned. A claimed delivery counts as `running`
 * until maintenance, `pruneEvents` or another call erases it.
 *
 * An erasure by key or actor ends by scanning all events, deliveries and stored messages for it, and lists what it
 * finds in `remaining`. An erasure by `eventIds` scans nothing.
 *
 * An erased event's dedupe key can be fired again. Erasing a key deletes its rank, so a consumer then accepts an older
 * message. While maintenance finishes the erasure of an event that caused others, it stores hashes of the key and
 * actor, against which a reader of the tables could test a guess.
 *
 * A backfill skips erased events. If you have deleted an event by hand, erasing it by its id clears its deliveries'
 * errors.
 *
 * @returns the counts, what remains, and what could not be reached
 * @throws {TypeError} unless exactly one valid selector is given, or for an unknown option
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails; call it again to finish
 *
 * @example A user closes their account
 * ```ts
 * import { erase, type Outbox } from "@owed/outbox";
 *
 * export async function forgetUser(outbox: Outbox, userId: number): Promise<boolean> {
 *   const { remaining } = await erase(outbox, { key: `user-${userId}`, includeCaused: true });
 *   for (const { description } of remaining) console.log(description);
 *   return remaining.length === 0;
 * }
 * ```
 */
export async function erase(outbox: Outbox, options: EraseOptions): Promise<Erased> {
  return await eraseWithReceipt(outbox, options, undefined);
}

/**
 * Like {@linkcode erase}, for a caller that cannot keep the list of caused events.
 *
 * @param receipt text that says nothing about the person, with which {@linkcode findLeftovers} lists those events
 */
export async function eraseWithReceipt(
  outbox: Outbox,
  options: EraseOptions,
  receipt: string | undefined,
): Promise<Erased> {
  const core = coreOf(outbox, OPERATION);
  options = await unmask(core, options, OPERATION);
  validate(options);
  const { key, includeCaused = false, signal } = options;
  requireCanChange(core.storage, options, OPERATION);
  const subject = subjectOf(options);
  const run = new ErasureRun(core, { ...options, scope: scopeOf(options) });
  const found = options.eventIds ?? await run.eventsOf(subject!.by, subject!.term.value);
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
  if (subject && !options.dryRun) await deleteEndedPauses(core, subject);
  const causedEventIds = run.remainingEffects();
  // With a receipt, a cause stays unfinished until maintenance has erased the effects that the preview lacked.
  if (includeCaused && receipt !== undefined) run.totals.running += causedEventIds.length;
  // Search before finishing: if the search fails, a repeated call can still report the caused events.
  const { covered, totals: { running } } = run;
  const { remaining, hasOtherPauses } = await findRemainders(core, subject, { covered, running, signal });
  await run.finish(receipt);
  // An earlier call may have erased some or all of it.
  if (!options.dryRun) await core.storage.standby.confirm(OPERATION, {});
  return {
    ...run.totals,
    causedEventIds,
    remaining,
    unreachable: unreachable(subject, causedEventIds.length, hasOtherPauses),
  };
}

/** What an erasure has left. */
export type Leftovers = Pick<Erased, "remaining" | "causedEventIds" | "unreachable">;

/**
 * Finds what is left of an earlier erasure by now. Changes nothing.
 *
 * @param selector that of the erasure, or no event ids if it is not known any more
 * @param receipt what {@linkcode eraseWithReceipt} was given
 */
export async function findLeftovers(
  outbox: Outbox,
  selector: Pick<EraseOptions, typeof SELECTORS[number]>,
  receipt: string | undefined,
): Promise<Leftovers> {
  const core = coreOf(outbox, OPERATION);
  selector = await unmask(core, selector, OPERATION);
  validate(selector);
  const subject = subjectOf(selector);
  const run = new ErasureRun(core, { dryRun: true });
  const found = new Set(selector.eventIds ?? await run.eventsOf(subject!.by, subject!.term.value));
  const begun = [...await run.eventsIn("unfinished"), ...await run.eventsIn("cascading")];
  const unfinished = new Set(begun.filter((id) => found.has(id)));
  const causes = [...found, ...receipt === undefined ? [] : await run.eventsOf("key", receipt)];
  const causedEventIds = (await run.effectsOf(causes)).filter((id) => !found.has(id)).sort();
  const covered: Covered = {
    hasEvent: (id) => unfinished.has(id),
    hasMessage: (_, messageId) => unfinished.has(messageId),
    hasRank: () => false,
  };
  // Without a subject to search for, only a count shows the rows that a lock kept from being marked.
  const queries = core.storage.queries(erasureQueries);
  const ids = subject ? [] : [...found];
  const skipped = ids.length === 0
    ? 0
    : (await queries.count(ids, core.clock.now())).remaining + (await queries.findMessages({ ids })).length;
  const running = Math.max(unfinished.size, skipped);
  const { remaining, hasOtherPauses } = await findRemainders(core, subject, { covered, running });
  return { remaining, causedEventIds, unreachable: unreachable(subject, causedEventIds.length, hasOtherPauses) };
}

/** Does now what the next prune would, if a target that holds the subject has been resumed. */
async function deleteEndedPauses({ storage, clock }: Core, { term }: Subject): Promise<void> {
  const { records, nowMs } = await storage.queries(pauseQueries).read(clock.now());
  if (!records.some((record) => !isActive(record, nowMs) && term.isIn(record.target?.name))) return;
  try {
    for (let deleted = 1; deleted > 0;) deleted = await storage.queries(pruneQueries).pruneTargets(clock.now());
  } catch (error) {
    // A role may lack these privileges for good. The pause is then reported as remaining.
    if (!hasSqlState(error, INSUFFICIENT_PRIVILEGE)) throw error;
  }
}

function subjectOf({ key, actor }: EraseOptions): Subject | undefined {
  if (key !== undefined) return { by: "key", term: new SearchTerm(key) };
  return actor === undefined ? undefined : { by: "actor", term: new SearchTerm(actor) };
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

function unreachable(subject: Subject | undefined, effects: number, hasOtherPauses: boolean): string[] {
  return [
    ...effects === 0 ? [] : [`${effects} other ${effects === 1 ? "event" : "events"} that these events caused`],
    subject?.term.isDistinctive
      ? "rows that name the person in another way, or hold an encrypted or hashed value"
      : "other events' payloads, errors and text, which were not searched",
    ...hasOtherPauses ? ["the names of paused targets, until they are resumed and then pruned"] : [],
    ...subject?.by === "key" ? [] : ["consumers' ranks and messages from other producers, which are found only by key"],
    ...OUTSIDE_THE_TABLES,
  ];
}
