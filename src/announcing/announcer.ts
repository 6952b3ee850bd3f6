import type { OutboxSetup, Role } from "../core.ts";
import { DatabaseUnreachable } from "../errors.ts";
import type { Clock } from "../util/clock.ts";
import { errorType, logger } from "../util/log.ts";
import type { Announcement, Backend } from "../storage/contract/backend.ts";
import { Declarer } from "./declarer.ts";
import { stateOf } from "../util/resettable_state.ts";
import { ROUTER_KEY } from "../storage/contract/routing.ts";

const log = logger(["firing"]);

const createAnnouncer = (source: OutboxSetup): Announcer => new Announcer(source);

/** The announcer of an outbox. */
export function announcerOf(source: OutboxSetup): Announcer {
  return stateOf(source, createAnnouncer);
}

/**
 * Regularly records in the database which receivers this process lists. Operators see these announcements, and relays
 * use them to tell a removed receiver from one that runs elsewhere: deliveries are marked as orphaned only if no
 * process has announced their receiver for `orphanAfter`. A process that delivers reopens them when it announces.
 */
export class Announcer {
  readonly #storage: Backend;
  readonly #announcement: Announcement;
  readonly #orphanAfterMs: number;
  readonly #clock: Clock;
  readonly #declarer: Declarer;
  readonly #attemptedAt: Record<Role, number> = { fires: -Infinity, delivers: -Infinity };
  /** When the current unbroken series of announcements began. All times are monotonic. */
  #since: number | undefined;
  #lastAt = -Infinity;

  constructor(source: OutboxSetup) {
    const { storage, identity, registry, settings, clock } = source;
    this.#storage = storage;
    this.#announcement = registry.isPlainProducer
      ? { app: ROUTER_KEY, release: "", receivers: [ROUTER_KEY] }
      : { ...identity, receivers: registry.durableKeys };
    this.#orphanAfterMs = settings.orphanAfterMs;
    this.#clock = clock;
    this.#declarer = new Declarer(source);
  }

  /** Announces now. Returns the receivers that may have orphans, if this process delivers. */
  async announce(role: Role): Promise<readonly string[]> {
    // An announcement for a fire does not look for orphans, so it cannot stand in for the other kind.
    this.#attemptedAt[role] = this.#attemptedAt.fires = this.#clock.monotonic();
    let withOrphans: readonly string[];
    try {
      const findsOrphans = role === "delivers";
      withOrphans = await this.#storage.announce({ ...this.#announcement, findsOrphans, now: this.#clock.now() });
    } catch (error) {
      this.#since = undefined;
      throw error;
    }
    const now = this.#clock.monotonic();
    // A long gap may have been an outage that also kept other processes from announcing.
    if (now - this.#lastAt > this.#orphanAfterMs / 2) this.#since = undefined;
    this.#since ??= now;
    this.#lastAt = now;
    return withOrphans;
  }

  /**
   * How long this process has been announcing without a break. The database was reachable for that long, so an outage
   * cannot be the reason why another process has not announced.
   */
  get announcingForMs(): number {
    return this.#since === undefined ? 0 : this.#lastAt - this.#since;
  }

  /**
   * Announces and declares, each if due. Returns undefined if neither is. Failures are only logged.
   *
   * @param reopenAfter gets the result of `announce`, and is awaited too
   */
  announceIfDue(
    role: Role,
    reopenAfter?: (announcement: Promise<readonly string[]>) => Promise<void>,
  ): Promise<"done" | "unreachable"> | undefined {
    // An announcement protects rows only for `orphanAfter`, so it is repeated well before then.
    const isDue = this.#clock.monotonic() - this.#attemptedAt[role] >= this.#orphanAfterMs / 3;
    const announcement = isDue ? this.announce(role) : undefined;
    const reopening = announcement && reopenAfter?.(announcement);
    const declaration = this.declareIfDue(announcement, role);
    if (announcement === undefined && declaration === undefined) return undefined;
    return Promise.all([announcement, declaration, reopening]).then(() => "done", (error) => {
      log.debug("could not announce the receivers ({error})", { error: errorType(error) });
      return error instanceof DatabaseUnreachable ? "unreachable" : "done";
    });
  }

  /** Declares after an announcement; see `Declarer.declareAfter`. Returns undefined if that is not due. */
  declareIfDue(announcement: Promise<unknown> | undefined, role: Role): Promise<void> | undefined {
    return this.#declarer.isDue(role) ? this.#declarer.declareAfter(announcement, role) : undefined;
  }
}
