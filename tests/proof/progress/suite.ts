import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import { check, type Database, openerOf, report } from "./check.ts";
import { eventCount, generate, type Scenario } from "./scenario.ts";

const SEEDS_PER_TEST = 25;
/** Larger examples take too long on a database, and run only in memory. */
const MAX_DATABASE_EVENTS = 100;

/** Opens the database on first use, for all tests of the enclosing `describe`. */
export function sharedDatabase(backend: string): () => Promise<Database> {
  let opening: Promise<Database> | undefined;
  after(async () => await (await opening)?.[Symbol.asyncDispose]());
  return () => opening ??= openerOf(backend)!();
}

/** Tests the examples and the first seeds, so a failure points to a code change. `deno task proof` uses random ones. */
export function describeProgress(backend: string, examples: Readonly<Record<string, Scenario>>, seeds: number): void {
  describe(`due deliveries start and limits hold on ${backend}`, () => {
    const open = sharedDatabase(backend);

    async function assertProgress(name: string, scenario: Scenario): Promise<void> {
      const [violation] = await check(await open(), scenario);
      if (violation) assert.fail(`Shrunk from ${name}, ${await report(await open(), backend, scenario, violation)}`);
    }

    for (const [title, scenario] of Object.entries(examples)) {
      if (backend !== "memory" && eventCount(scenario) > MAX_DATABASE_EVENTS) continue;
      it(title, () => assertProgress("the example", scenario));
    }
    for (let first = 1; first <= seeds; first += SEEDS_PER_TEST) {
      const last = Math.min(seeds, first + SEEDS_PER_TEST - 1);
      it(`generated scenarios ${first} to ${last}`, async () => {
        for (let seed = first; seed <= last; seed++) await assertProgress(`seed ${seed}`, generate(seed));
      });
    }
  });
}
