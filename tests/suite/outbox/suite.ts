import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { runsTopic } from "../driver_sensitive.ts";
import type { OpenDatabase, StorageHarness } from "../storage/harness.ts";
import { type Case, type Cases, Given } from "./given.ts";
import { recordLogs } from "./logs.ts";
import { topics } from "./topics.ts";
import { isAboutTime, needsRealTime } from "./timing.ts";
import { inVirtualTime } from "../../support/virtual_time.ts";
import { withinHangLimit } from "../../support/wait_for.ts";

/**
 * Registers every outbox case against one backend. Call it inside a `describe`, so the report names the calling file.
 */
export function outboxSuite(harness: StorageHarness, cases: Readonly<Record<string, Cases>> = topics): void {
  const skips = reasons(harness, cases);
  const shared = new SharedDatabase(harness);
  after(() => shared.close());
  for (const [topic, ofTopic] of Object.entries<Cases>(cases)) {
    const selected = Object.entries(ofTopic).filter(([, run]) =>
      isAboutTime(run) ? harness.followsVirtualTime : runsTopic(harness, topic)
    );
    if (selected.length === 0) continue;
    describe(topic, () => {
      for (const [title, run] of selected) {
        it(title, { skip: skips.get(`${topic}: ${title}`) ?? false }, () => shared.use(run));
      }
    });
  }
}

/** Skip reasons by case name. Naming a case that the harness never runs throws, which keeps the list current. */
function reasons(harness: StorageHarness, topics: Readonly<Record<string, Cases>>): Map<string, string> {
  const { name, skip = [], followsVirtualTime } = harness;
  const known = new Set(
    Object.entries<Cases>(topics).flatMap(([topic, cases]) =>
      Object.entries(cases).filter(([, run]) => followsVirtualTime || !isAboutTime(run)).map(([title]) =>
        `${topic}: ${title}`
      )
    ),
  );
  const skips = new Map(skip.flatMap(({ reason, tests }) => tests.map((test) => [test, reason])));
  assert.deepEqual([...skips.keys()].filter((test) => !known.has(test)), [], `${name} skips cases that it never runs`);
  return skips;
}

/** One migrated database for all cases, cleared before each and replaced after a failure. */
class SharedDatabase {
  readonly #harness: StorageHarness;
  #database: Promise<OpenDatabase> | undefined;

  constructor(harness: StorageHarness) {
    this.#harness = harness;
  }

  async use(run: Case): Promise<void> {
    const database = await (this.#database ??= this.#open());
    const random = Math.random;
    Math.random = () => 0.5; // no wait is drawn by chance
    try {
      await database.clear();
      const logs = await recordLogs();
      const test = async (): Promise<void> => {
        const given = new Given(database, logs, () => this.#harness.open());
        await run(given);
        await given.quiet();
      };
      const isVirtual = this.#harness.followsVirtualTime && !needsRealTime(run);
      await (isVirtual ? inVirtualTime(test) : withinHangLimit(test()));
    } catch (error) {
      await this.close().catch(() => {}); // the case's own error is the one to show
      throw error;
    } finally {
      Math.random = random;
    }
  }

  async close(): Promise<void> {
    const database = this.#database;
    this.#database = undefined;
    await (await database)?.[Symbol.asyncDispose]();
  }

  async #open(): Promise<OpenDatabase> {
    const database = await this.#harness.open();
    await database.storage.migrate();
    await database.query(`create table ${database.table("notes")} (note text)`);
    return database;
  }
}
