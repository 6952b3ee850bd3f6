import { type Core, coreOf, type Outbox } from "../../core.ts";
import { type AnyEventDefinition, isEvent } from "../../declaration/event.ts";
import type { Receiver } from "../../declaration/receiver.ts";
import { awaitsIntake, deliveriesOfStored } from "../../firing/stored_deliveries.ts";
import {
  type EventHeader,
  type EventLog,
  eventLogQueries,
  type EventMatch,
} from "../../storage/sql/queries/event_log.ts";
import type { EventRange } from "../../storage/sql/dialect.ts";
import type { Reopening } from "../../storage/contract/records.ts";
import { isErased } from "../../storage/contract/erased.ts";
import { logger } from "../../util/log.ts";
import { bypassThrottle } from "../../util/console_log.ts";
import { warnOnce } from "../../util/once.ts";
import { requireEventId } from "../../util/uuid.ts";
import { requireFlag, requireInteger, requireName } from "../../util/validation.ts";
import { BatchRateLimiter } from "../shared/batch_rate_limiter.ts";
import { type EventPeriod, PERIOD_OPTIONS, resolvePeriod, scanPages } from "../shared/event_scan.ts";
import { cursorOf, scanInWriteOrder, type ScanStart, startAfter } from "./write_order_scan.ts";
import { countChanges, onlyPreviewed } from "./reopen_preview.ts";
import { requireCanChange, requireValidOptions } from "../shared/filters.ts";
import { doubtfulGaps, recordBackfill } from "../missed/record_backfill.ts";
import { definedOptions } from "../../util/defined_options.ts";
import { confirmedCount } from "../shared/unchanged.ts";
import { replayQueries } from "./queries.ts";
import type { ResolvedSettings } from "../../declaration/settings.ts";
import type { Registry } from "../../declaration/registry.ts";

/** Options of {@linkcode backfill}. */
export interface BackfillOptions extends EventPeriod {
  /** Only these events, by declaration or name. Default: all that the receiver listens to. */
  readonly events?: readonly (string | AnyEventDefinition)[];
  /** Also delivers events that were fired with their deliveries suppressed. */
  readonly includeSuppressed?: boolean | undefined;
  /** Required with `keepSettled: false`, where delivered events look undelivered and are therefore repeated. */
  readonly allowRepeats?: boolean | undefined;
  /** Waits while the receiver has this many due deliveries. Default 1000. `Infinity` never waits for a relay. */
  readonly maxBacklog?: number | undefined;
  /** Maximum deliveries added per second (at least 1). Default: unlimited. */
  readonly rate?: number | undefined;
  /** Only counts. Anything that a `targets` or `due` function writes is rolled back. */
  readonly dryRun?: boolean | undefined;
  /** Aborts between batches; the call rejects with the signal's reason. Reported batches stay committed. */
  readonly signal?: AbortSignal | undefined;
  /** Called after each batch with the running totals. */
  readonly onProgress?: ((progress: BackfillProgress) => void) | undefined;
}

/** What {@linkcode backfill} did. */
export interface Backfilled {
  /** Selected events, whether or not the receiver already had them. */
  readonly events: number;
  /** Deliveries added. */
  readonly added: number;
  /** Selected events that were skipped because they are suppressed. */
  readonly suppressed: number;
}

/** The running totals of {@linkcode backfill}. */
export interface BackfillProgress extends Backfilled {
  /** Pass this as `after` to resume. Null once the backfill is complete. */
  readonly next: string | null;
}

const OPERATION = "backfill";
const FLAGS = ["includeSuppressed", "allowRepeats", "dryRun"] as const;
const OPTIONS = ["events", ...PERIOD_OPTIONS, ...FLAGS, "maxBacklog", "rate", "signal", "onProgress"];
/** Kept small because payloads are loaded too. */
const EVENTS_PER_QUERY = 200;
const SCAN_WINDOW = 2000;
const DEFAULT_MAX_BACKLOG = 1000;
const BACKLOG_POLL_MS = 100;
const STALL_WARNING_MS = 5000;

const log = logger(["firing"]);

/**
 * Adds the deliveries that a receiver lacks for past events, oldest first. Existing deliveries are unchanged, so it is
 * safe to repeat. `due` applies as if the receiver had existed when each event was fired. To keep live events from
 * queueing behind it, the call waits for a relay whenever the receiver has `maxBacklog` due deliveries. An ordered
 * receiver gets the events in the order in which they were written, whatever the clocks of the firing processes.
 *
 * With `keepSettled: false`, set `until` to the time when you deployed the receiver, and resume only with `after`. An
 * ordered receiver can still get events near that cursor twice.
 *
 * An overdue delivery's `giveUpAfter` counts from the backfill.
 *
 * @param receiverKey the key of a durable receiver
 * @throws {RangeError} for an unregistered receiver, an event that it does not listen to, or a value out of range
 * @throws {TypeError} for an invalid option, or with `keepSettled: false` unless `allowRepeats` is set
 * @throws {Error} naming the event for which `targets`, `due` or `key` failed; all earlier events are backfilled
 * @throws the signal's reason when it aborts, or the database's error if a query fails
 *
 * @example Give a new receiver this year's orders
 * ```ts
 * import { backfill, type Outbox } from "@owed/outbox";
 *
 * export async function awardPastOrders(outbox: Outbox) {
 *   const since = new Date("2026-01-01");
 *   const { added } = await backfill(outbox, "loyalty.points", { events: ["orders.placed"], since });
 *   console.log(`${added} orders will earn points`);
 * }
 * ```
 */
export async function backfill(
  outbox: Outbox,
  receiverKey: string,
  options: BackfillOptions = {},
): Promise<Backfilled> {
  const core = coreOf(outbox, OPERATION);
  requireName(receiverKey, OPERATION, "the receiver's key");
  core.registry.requireDurable([receiverKey], OPERATION);
  validate(core.settings, options);
  const names = eventNamesFor(core.registry, receiverKey, options.events);
  const receiver = core.registry.receivers.get(receiverKey)!;
  // An ordered receiver is backfilled in write order, where events after the cursor can have lower ids than it. So the
  // cursor must not narrow the id range; the scan applies it instead.
  const period = receiver.policy.ordered ? { ...options, after: undefined } : options;
  const { range, match } = resolvePeriod(period, "asc", OPERATION);
  requireCanChange(core.storage, options, OPERATION);
  const result = await new BackfillRun(core, receiver, options).run(range, { ...match, names });
  return { ...result, added: await confirmedCount(core.storage, OPERATION, result.added, options) };
}

function validate(settings: ResolvedSettings, options: BackfillOptions): void {
  requireValidOptions(options, OPTIONS, OPERATION);
  const { rate, maxBacklog = Infinity } = options;
  for (const flag of FLAGS) requireFlag(options[flag], OPERATION, flag);
  if (options.after !== undefined) requireEventId(options.after, `${OPERATION} after a cursor`);
  if (rate !== undefined) requireInteger(rate, 1, 1_000_000, "the option rate");
  if (maxBacklog !== Infinity) requireInteger(maxBacklog, 1, 1_000_000, "the option maxBacklog");
  if (settings.keepSettled || options.allowRepeats || options.dryRun) return;
  throw new TypeError(
    `Cannot ${OPERATION}: with keepSettled: false, events that were already delivered would be delivered again; ` +
      "limit the time range and set allowRepeats (--allow-repeats)",
  );
}

/**
 * Returns the names of the events to backfill.
 *
 * @throws {RangeError} if the receiver does not listen to one of `events`
 */
export function eventNamesFor(registry: Registry, receiverKey: string, events: BackfillOptions["events"]): string[] {
  const all = [...registry.events.keys()].filter((name) =>
    registry.receiversOf(name).some(({ key }) => key === receiverKey)
  );
  if (events === undefined) return all;
  if (!Array.isArray(events)) {
    throw new TypeError(`Cannot ${OPERATION}: events must be a list of events or their names`);
  }
  return events.map((event) => {
    const name: unknown = isEvent(event) ? event.name : event;
    requireName(name, OPERATION, "an event's name");
    if (all.includes(name)) return name;
    throw new RangeError(
      `Cannot ${OPERATION} event "${name}": receiver "${receiverKey}" listens only to ${all.join(", ")}`,
    );
  });
}

/** An event and the deliveries that the receiver should have for it. */
interface BatchEntry extends Reopening {
  /** Resumes the backfill after this event. */
  readonly cursor: string;
}

/** One pass over the selected events. Holds one page of payloads and one batch of deliveries at a time. */
class BackfillRun {
  readonly #core: Core;
  readonly #eventLog: EventLog;
  readonly #receiver: Receiver;
  readonly #options: BackfillOptions;
  readonly #limiter: BatchRateLimiter;
  readonly #maxBacklog: number;
  readonly #totals = { events: 0, added: 0, suppressed: 0 };

  constructor(core: Core, receiver: Receiver, options: BackfillOptions) {
    this.#core = core;
    this.#eventLog = core.storage.queries(eventLogQueries);
    this.#receiver = receiver;
    this.#options = options;
    this.#limiter = new BatchRateLimiter(core.clock, options.rate);
    this.#maxBacklog = options.maxBacklog ?? DEFAULT_MAX_BACKLOG;
  }

  async run(range: EventRange, match: EventMatch): Promise<Backfilled> {
    // The end is fixed now; otherwise a slow backfill could follow live events forever.
    const [last = range.above] = await this.#eventLog.windowEnd({ ...range, order: "desc" }, 1);
    const { after, since, byOccurredAt, dryRun, signal } = this.#options;
    const gaps = dryRun || byOccurredAt ? [] : await doubtfulGaps(this.#core, this.#receiver.key, match.names!);
    const { ordered } = this.#receiver.policy;
    const start = await startAfter(this.#eventLog, ordered ? after : undefined);
    const options = { start, last, limit: EVENTS_PER_QUERY, window: SCAN_WINDOW, signal };
    const scan = ordered ? scanInWriteOrder : scanPages;
    for await (const { events, next } of scan(this.#eventLog, range, match, options)) {
      await this.#addPage(events, start);
      this.#report(next);
    }
    // Not `range.above`, because a resumed backfill has covered the events before its cursor too.
    const { above } = resolvePeriod(definedOptions({ since }), "asc", OPERATION).range;
    await recordBackfill(this.#core, gaps, above, last);
    return this.#totals;
  }

  async #addPage(headers: readonly EventHeader[], start: ScanStart): Promise<void> {
    if (headers.length === 0) return;
    const { includeSuppressed, dryRun } = this.#options;
    const records = await this.#core.storage.findEvents({ ids: headers.map(({ id }) => id) });
    const byId = new Map(records.map((event) => [event.id, event]));
    const unrouted = await this.#core.storage.queries(replayQueries).unrouted([...byId.keys()]);
    const batch: BatchEntry[] = [];
    let rows = 0;
    for (const header of headers) {
      const { id, recordedAt: firedAt, isSuppressed } = header;
      const cursor = this.#receiver.policy.ordered ? cursorOf(header) : id;
      const event = byId.get(id);
      if (event === undefined || isErased(event)) continue; // pruned or erased since the scan
      const isLeftOut = isSuppressed && (!includeSuppressed || await awaitsIntake(this.#core.storage, id));
      // The router gives an unrouted event its deliveries.
      if (unrouted.has(id) || isLeftOut) {
        if (isSuppressed) this.#totals.suppressed++;
        batch.push({ eventId: id, cursor, deliveries: [] });
        continue;
      }
      try {
        const all = await deliveriesOfStored(this.#core, event, this.#receiver, { firedAt, dryRun });
        const deliveries = onlyPreviewed(all, this.#options);
        batch.push({ eventId: id, cursor, deliveries });
        rows += deliveries.length;
      } catch (cause) {
        // The operator may already have skipped this event. If two failing events have opposite id and write orders,
        // resuming after either would otherwise stop at the other, forever.
        if (start.mayHavePassed?.(header)) {
          bypassThrottle(() => {
            log.warn("backfill skips event {id}: its targets, due time or key failed, and it precedes the cursor", {
              id,
            });
          });
          continue;
        }
        // Committing the earlier events makes it safe to resume after this one.
        await this.#commit(batch);
        const advice = `fix the cause and run the backfill again, or skip the event by resuming after ${cursor}`;
        throw new Error(`Cannot compute the targets, due time or key of event ${id}; ${advice}`, { cause });
      }
      if (rows < Math.min(this.#limiter.batch, this.#maxBacklog)) continue;
      await this.#commit(batch.splice(0));
      rows = 0;
    }
    await this.#commit(batch);
  }

  async #commit(batch: readonly BatchEntry[]): Promise<void> {
    if (batch.length === 0) return;
    const { dryRun, signal } = this.#options;
    // Counting first lets a repeated run pass over finished batches without locking or waiting.
    let { added } = await countChanges(this.#core.storage, batch, (counts) => counts.added, this.#options);
    if (added > 0 && !dryRun) {
      await this.#waitForCapacity();
      const deliveries = batch.flatMap(({ deliveries }) => deliveries);
      added = await this.#limiter.next(
        () => this.#core.storage.queries(replayQueries).addMissing(deliveries, this.#core.clock.now()),
        signal,
      );
      this.#core.wake();
    }
    this.#totals.events += batch.length;
    this.#totals.added += added;
    this.#report(batch.at(-1)!.cursor);
  }

  async #waitForCapacity(): Promise<void> {
    const { clock } = this.#core;
    const { signal } = this.#options;
    const [receiver, limit] = [this.#receiver.key, this.#maxBacklog];
    if (limit === Infinity) return;
    const began = clock.monotonic();
    while (await this.#core.storage.queries(replayQueries).backlog(receiver, limit, clock.now()) >= limit) {
      if (clock.monotonic() - began >= STALL_WARNING_MS) {
        warnOnce(this, "waiting", null, () => {
          log.warn(
            "backfill is waiting until receiver {receiver} has fewer than {limit} due deliveries; " +
              "check that a relay is running and that the receiver is not paused or blocked. " +
              "If the relays are only behind, raise maxBacklog (--max-backlog) to wait less",
            { receiver, limit },
          );
        });
      }
      await clock.sleep(BACKLOG_POLL_MS, signal);
      signal?.throwIfAborted();
    }
  }

  #report(next: string | null): void {
    this.#options.onProgress?.({ ...this.#totals, next });
  }
}
