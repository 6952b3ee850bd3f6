/** Runs a relay or consumer on a real database, one simulated minute at a time. */
import type { CreateOutboxOptions, Outbox, Storage } from "../../../mod.ts";
import { buildOutbox } from "../../../src/outbox.ts";
import { ManualClock } from "../../../src/testing/manual_clock.ts";
import { turn, waitFor } from "../../support/wait_for.ts";

/** Work has ended once this many turns of the event loop pass without a storage call. */
const QUIET_TURNS = 8;

/** An empty, migrated database that counts its work. */
export interface MeteredDatabase extends AsyncDisposable {
  readonly storage: Storage;
  /** The rows that the storage has read so far, or a count that grows with them. */
  reads(): Promise<number>;
  /** Updates the planner's statistics, where the server would do so by itself if the minutes were real. */
  refreshStatistics?(): Promise<void>;
}

export class Given {
  readonly clock: ManualClock = new ManualClock();
  readonly #database: MeteredDatabase;
  #pendingCalls = 0;

  constructor(database: MeteredDatabase) {
    this.#database = database;
  }

  /** Each outbox stands for a process. */
  outbox(
    receivers: NonNullable<CreateOutboxOptions["receivers"]>,
    settings: CreateOutboxOptions["settings"] = {},
  ): Outbox {
    const storage = this.#tracked(this.#database.storage);
    // The search for orphans begins only after `orphanAfter`.
    return buildOutbox(
      { storage, receivers, settings: { wake: "poll", orphanAfter: { minutes: 3 }, ...settings } },
      this.clock,
    );
  }

  /** Each minute passes in one step, which causes one poll and one round of maintenance. */
  async pass(minutes: number): Promise<void> {
    await this.#untilQuiet();
    for (let minute = 0; minute < minutes; minute++) {
      this.clock.advance({ minutes: 1 });
      await this.#untilQuiet();
    }
  }

  /** Passes an hour in one step. */
  async passHour(): Promise<void> {
    await this.#untilQuiet();
    this.clock.advance({ hours: 1 });
    await this.#untilQuiet();
  }

  /** The reads of an idle minute. It takes the cheapest of several, because heartbeats follow real time. */
  async idleReads(): Promise<number> {
    await this.#database.refreshStatistics?.();
    await this.pass(3);
    const counts: number[] = [];
    while (counts.length < 3) {
      const before = await this.#database.reads();
      await this.pass(1);
      counts.push(await this.#database.reads() - before);
    }
    return Math.min(...counts);
  }

  /** The reads of one call. */
  async readsOf(call: () => Promise<unknown>): Promise<number> {
    const before = await this.#database.reads();
    await call();
    return await this.#database.reads() - before;
  }

  async #untilQuiet(): Promise<void> {
    await waitFor(async () => {
      for (let turns = 0; turns < QUIET_TURNS && this.#pendingCalls === 0; turns++) await turn();
      return this.#pendingCalls === 0;
    }, { what: "the storage calls to end", everyMs: 1 });
  }

  #tracked<Part extends object>(part: Part): Part {
    return new Proxy({} as Part, {
      set: (_, name, member) => Reflect.set(part, name, member),
      get: (_, name) => {
        const member: unknown = Reflect.get(part, name);
        if (typeof member === "object" && member !== null && !Array.isArray(member)) return this.#tracked(member);
        if (typeof member !== "function") return member;
        return (...args: unknown[]) => {
          const result = member.apply(part, args);
          if (name === "queries") return this.#tracked(result);
          if (!(result instanceof Promise)) return result;
          this.#pendingCalls++;
          return result.finally(() => this.#pendingCalls--);
        };
      },
    });
  }
}
