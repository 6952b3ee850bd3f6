import { declarationsOf, DECLARE_EVERY_MS } from "./declarations.ts";
import type { OutboxSetup, Role } from "../core.ts";
import { rejectionScope } from "../storage/connection/errors.ts";
import { owedCommand } from "../util/command_line.ts";
import { errorType, logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";
import { applicationQueries } from "../storage/sql/queries/applications.ts";

const log = logger(["firing"]);

const RETRY_MS = 60_000;

/**
 * Records in the database which events this process declares and how long it keeps them, so that no other application
 * on the same tables prunes them sooner. `prune_policy.ts` and `missed/listings.ts` read these declarations.
 */
export class Declarer {
  readonly #source: OutboxSetup;
  /** In monotonic time. */
  readonly #dueAt: Record<Role, number> = { fires: -Infinity, delivers: -Infinity };

  constructor(source: OutboxSetup) {
    this.#source = source;
  }

  isDue(role: Role): boolean {
    return this.#source.clock.monotonic() >= this.#dueAt[role];
  }

  /**
   * Declares once `announcement` has succeeded, so that both use one connection, and only one waits out an outage.
   * Never rejects, because deliveries do not depend on it.
   */
  async declareAfter(announcement: Promise<unknown> | undefined, role: Role): Promise<void> {
    const { storage, identity, clock } = this.#source;
    const startedAt = clock.monotonic();
    // Set now, so that calls in the meantime do not start another write.
    this.#dueAt[role] = startedAt + RETRY_MS;
    try {
      await announcement;
    } catch {
      return; // The announcer reports it.
    }
    try {
      const declarations = declarationsOf(this.#source, role);
      if (declarations.length > 0) {
        await storage.queries(applicationQueries).declare(identity.app, declarations, clock.now());
      }
      this.#dueAt[role] = startedAt + DECLARE_EVERY_MS;
    } catch (error) {
      if (rejectionScope(error) === undefined) {
        return log.debug("could not record the declarations ({error})", { error: errorType(error) });
      }
      // A rejection lasts, and the database may log each one.
      this.#dueAt[role] = startedAt + DECLARE_EVERY_MS;
      this.#reportRejection();
    }
  }

  /** Warns only if the application has chosen a retention, because most have their tables to themselves. */
  #reportRejection(): void {
    warnOnce(this, "rejected", null, () => {
      log[this.#source.settings.isRetentionSet ? "warn" : "info"](
        "could not record this application's retention, so another on the same tables may prune its events; " +
          "run `{migrate}`, or if that is done, grant select, insert and update on the table declarations",
        { migrate: owedCommand("migrate") },
      );
    });
  }
}
