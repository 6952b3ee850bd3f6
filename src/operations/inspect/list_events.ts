import { coreOf, type Outbox, type OutboxSetup } from "../../core.ts";
import { dateOf } from "../../util/instant.ts";
import { isEventId } from "../../util/uuid.ts";
import { requireInteger } from "../../util/validation.ts";
import { type EventPeriod, type HeaderPage, PERIOD_OPTIONS, resolvePeriod, scanEvents } from "../shared/event_scan.ts";
import { requireText, requireValidOptions } from "../shared/filters.ts";
import { unmask } from "../shared/references.ts";
import { maskEvents } from "./masks.ts";
import { eventLogQueries } from "../../storage/sql/queries/event_log.ts";
import type { Backend } from "../../storage/contract/backend.ts";
import { lookupQueries } from "./lookup_queries.ts";

/** Options of {@linkcode listEvents}. All filters must match. */
export interface ListEventsOptions extends EventPeriod {
  /** Only events with this name. */
  readonly name?: string;
  /** Only events with this key. */
  readonly key?: string;
  /** Only events with this correlation id, including the event that started the chain. */
  readonly correlationId?: string;
  /** The page size, from 1 to 1000. Default 20. */
  readonly limit?: number | undefined;
  /**
   * The most events to examine for this page, up to 1,000,000. By default there is no limit. With one, a page can be
   * short or empty although older events match.
   */
  readonly scanLimit?: number | undefined;
  /** If already aborted, the call rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** An event without its payload. */
export interface ListedEvent {
  /** The event's UUID. */
  readonly id: string;
  /** The event's name. */
  readonly name: string;
  /** The version under which it was fired. */
  readonly version: number;
  /** The aggregate id with private values masked, or null. */
  readonly key: string | null;
  /** When it happened. */
  readonly occurredAt: Date;
}

/** A page of {@linkcode listEvents}. */
export interface EventPage {
  /** The matches, newest first. */
  readonly events: readonly ListedEvent[];
  /** Pass this as `after` to continue. Null on the last page. */
  readonly next: string | null;
}

const OPERATION = "list events";
const MAX_CHAIN_IDS = 10_000;
const OPTIONS = ["name", "key", "correlationId", ...PERIOD_OPTIONS, "limit", "scanLimit", "signal"];

/**
 * Lists stored events, newest first. Finds every match, however old: a page is full or the last. Names and keys are not
 * indexed, so a search for a rare one reads all events of the period; narrow it with `since` in a very large outbox.
 *
 * @throws {TypeError} for an unknown option, or an invalid filter or cursor
 * @throws {RangeError} for a limit out of range, or if `since` is later than `until`
 * @throws the database's error if a query fails
 *
 * @example Print an order's events
 * ```ts
 * import { listEvents, type Outbox } from "@owed/outbox";
 *
 * export async function printHistory(outbox: Outbox, key: string) {
 *   let after: string | undefined;
 *   do {
 *     const page = await listEvents(outbox, { key, after });
 *     for (const event of page.events) console.log(event.occurredAt, event.name);
 *     after = page.next ?? undefined;
 *   } while (after !== undefined);
 * }
 * ```
 */
export async function listEvents(outbox: Outbox, options: ListEventsOptions = {}): Promise<EventPage> {
  const core = coreOf(outbox, OPERATION);
  const eventLog = core.storage.queries(eventLogQueries);
  requireValidOptions(options, OPTIONS, OPERATION);
  const { name, key, correlationId, limit = 20, scanLimit: window } = await unmask(core, options, OPERATION);
  for (const [option, value] of Object.entries({ name, key, correlationId })) requireText(value, OPERATION, option);
  requireInteger(limit, 1, 1000, "the option limit");
  if (window !== undefined) requireInteger(window, 1, 1_000_000, "the option scanLimit");
  const { range, match } = resolvePeriod(options, "desc", OPERATION);
  options.signal?.throwIfAborted();
  const ids = correlationId === undefined
    ? undefined
    : await chainIds(core.storage, correlationId, window ?? MAX_CHAIN_IDS);
  const filters = { ...match, ids, names: name === undefined ? undefined : [name], key, correlationId };
  return await pageOf(core, await scanEvents(eventLog, range, filters, { limit, window }));
}

/** Lists an actor's newest events. Actors are not indexed, so this may read all events. */
export async function listEventsOfActor(core: OutboxSetup, actor: string, limit: number): Promise<EventPage> {
  const ids = await core.storage.queries(lookupQueries).idsOfActor(actor, limit + 1);
  if (ids.length === 0) return { events: [], next: null };
  const { range } = resolvePeriod({}, "desc", OPERATION);
  const eventLog = core.storage.queries(eventLogQueries);
  return await pageOf(core, await scanEvents(eventLog, range, { ids }, { limit, window: undefined }));
}

async function pageOf(core: OutboxSetup, { events, next }: HeaderPage): Promise<EventPage> {
  return {
    events: (await maskEvents(core, events)).map(({ id, name, version, key, occurredAt }) => (
      { id, name, version, key, occurredAt: dateOf(occurredAt) }
    )),
    next,
  };
}

/**
 * Returns the ids of the events with this correlation id. The correlation index is not ordered by id, so it cannot be
 * paged: with `window` or more events this returns undefined, and the caller scans the events instead.
 */
async function chainIds(
  storage: Backend,
  correlationId: string,
  window: number,
): Promise<string[] | undefined> {
  const ids = await storage.queries(lookupQueries).correlatedIds(correlationId, window);
  if (ids.length === window) return undefined;
  return isEventId(correlationId) ? [...ids, correlationId] : ids;
}
