import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { runsTopic } from "../driver_sensitive.ts";
import type { OpenDatabase, StorageHarness } from "../storage/harness.ts";
import { type Cases, Given } from "./given.ts";
import { recordLogs } from "./logs.ts";
import { topics } from "./topics.ts";

/** Ends a case that hangs. The longest cases take over 30 seconds on a loaded machine. */
const CASE_TIMEOUT_MS = 120_000;

/**
 * Registers every outbox case against one backend. Call it inside a `describe`, so the report names the calling file.
 */
export function outboxSuite(harness: StorageHarness, cases: Readonly<Record<string, Cases>> = topics): void {
  const skips = reasons(harness, cases);
  const shared = new SharedDatabase(harness);
  after(() => shared.close());
  for (const [topic, ofTopic] of Object.entries<Cases>(cases)) {
    if (!runsTopic(harness, topic)) continue;
    describe(topic, () => {
      for (const [title, run] of Object.entries(ofTopic)) {
        const reason = skips.get(`${topic}: ${title}`);
        const options = reason === undefined ? { timeout: CASE_TIMEOUT_MS } : { skip: reason };
        it(title, options, () => shared.use(run));
      }
    });
  }
}

/** Skip reasons by case name. Unknown names throw, which keeps the list current. */
function reasons({ name, skip = [] }: StorageHarness, topics: Readonly<Record<string, Cases>>): Map<string, string> {
  const known = new Set(
    Object.entries<Cases>(topics).flatMap(([topic, cases]) => Object.keys(cases).map((title) => `${topic}: ${title}`)),
  );
  const skips = new Map(skip.flatMap(({ reason, tests }) => tests.map((test) => [test, reason])));
  assert.deepEqual([...skips.keys()].filter((test) => !known.has(test)), [], `${name} skips what is no case`);
  return skips;
}

/** One migrated database for all cases, cleared before each and replaced after a failure. */
class SharedDatabase {
  readonly #harness: StorageHarness;
  #database: Promise<OpenDatabase> | undefined;

  constructor(harness: StorageHarness) {
    this.#harness = harness;
  }

  async use(run: (given: Given) => Promise<void>): Promise<void> {
    const database = await (this.#database ??= this.#open());
    const random = Math.random;
    Math.random = () => 0.5; // no wait is drawn by chance
    try {
      await database.clear();
      const given = new Given(database, await recordLogs(), () => this.#harness.open());
      await run(given);
      await given.quiet();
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
