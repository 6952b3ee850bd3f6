/** Runs the search for missed events in relays and passes, saves it, and logs each new gap. */
import type { Core, OutboxSetup } from "../core.ts";
import { reportOf } from "../operations/missed/report.ts";
import { MissedEventSearch } from "../operations/missed/search.ts";
import { DatabaseUnreachable } from "../errors.ts";
import { owedCommand } from "../util/command_line.ts";
import { bypassThrottle } from "../util/console_log.ts";
import { errorType, logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";
import { stateOf } from "../util/resettable_state.ts";
import { idleAware } from "./idle_aware.ts";
import type { UpkeepTask } from "./upkeep.ts";

const log = logger(["relay"]);

const RELAY_LIMIT_MS = 20_000;
const PASS_LIMIT_MS = 1_000;
/** Under a minute, so that passes which are scheduled every minute all search. */
const PASS_INTERVAL_MS = 50_000;

/** A gap as the last search saw it. */
interface LoggedGap {
  /** The event id at which it began. */
  readonly above: string;
  /** The event id up to which a backfill had been recorded. */
  readonly backfilledTo: string;
  readonly advice: string;
}

const createWatch = (core: OutboxSetup & Pick<Core, "observers">): MissedEventWatch => new MissedEventWatch(core);

/** The watch that an outbox's relays and passes share. */
export function missedEventWatchOf(core: OutboxSetup & Pick<Core, "observers">): MissedEventWatch {
  return stateOf(core, createWatch);
}

/** No method rejects, because deliveries do not depend on the search. */
class MissedEventWatch {
  readonly #core: OutboxSetup;
  readonly #searchInPass: UpkeepTask["run"];
  /** By the name of the gap's listing. */
  #logged = new Map<string, LoggedGap>();
  #isUnfinished = false;
  /** In monotonic time. */
  #dueAt: number;
  #hasSearched = false;

  constructor(core: OutboxSetup & Pick<Core, "observers">) {
    this.#core = core;
    this.#searchInPass = idleAware(core, (isIdle, signal) => this.#search(isIdle, PASS_LIMIT_MS, signal));
    this.#dueAt = core.clock.monotonic() + PASS_INTERVAL_MS;
  }

  async inRelay(isIdle: boolean, signal: AbortSignal): Promise<void> {
    this.#postponePassSearch();
    await this.#search(isIdle, RELAY_LIMIT_MS, signal);
  }

  /**
   * Searches about once a minute. Returns undefined if that is not due.
   *
   * @param mayBeFirst whether a new process searches at once. An idle one on a schedule would pay for that every time.
   */
  afterPass(mayBeFirst: boolean, signal: AbortSignal): Promise<unknown> | undefined {
    const isDue = mayBeFirst && !this.#hasSearched || this.#core.clock.monotonic() >= this.#dueAt;
    if (!isDue || signal.aborted) return undefined;
    this.#postponePassSearch();
    return this.#searchInPass(signal);
  }

  #postponePassSearch(): void {
    this.#hasSearched = true;
    this.#dueAt = this.#core.clock.monotonic() + PASS_INTERVAL_MS;
  }

  async #search(isIdle: boolean, limitMs: number, signal: AbortSignal): Promise<void> {
    if (isIdle && !this.#isUnfinished) return;
    try {
      const search = await MissedEventSearch.load(this.#core);
      await search.run(limitMs, signal);
      this.#logNewGaps(search);
      await search.save();
      this.#isUnfinished = search.unsearchedSince !== undefined;
    } catch (error) {
      this.#isUnfinished = true;
      const isUnexpected = !(error instanceof DatabaseUnreachable) && !signal.aborted;
      const report = (level: "warn" | "debug"): void =>
        log[level]("could not look for missed events ({error}); trying again later", { error: errorType(error) });
      if (!isUnexpected || !warnOnce(this.#core, "search failed", null, () => report("warn"))) report("debug");
    }
  }

  /**
   * A gap is logged again only if it now starts earlier, its risks differ, or events remain after a backfill that
   * `recordBackfill` has recorded. One that merely grows would otherwise be logged every minute.
   */
  #logNewGaps({ gaps }: MissedEventSearch): void {
    const previous = this.#logged;
    this.#logged = new Map();
    for (const gap of gaps) {
      const { above, listing: { name, eventName: event, doubt, above: backfilledTo } } = gap;
      const { receiverKey: receiver, what, advice, command } = reportOf(gap);
      this.#logged.set(name, { above, backfilledTo, advice });
      const logged = previous.get(name);
      if (logged?.advice === advice && logged.above <= above && logged.backfilledTo >= backfilledTo) continue;
      const template = "receiver {receiver} {what}. {advice} `{command}`" +
        (doubt ? ". For the final range, run `{check}`" : "");
      const properties = { receiver, event, what, advice, command, ...doubt && { check: owedCommand("check") } };
      bypassThrottle(() => log.warn(template, properties));
    }
  }
}
