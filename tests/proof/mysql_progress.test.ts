import { check, report } from "./progress/check.ts";
import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import type { OpenDatabase } from "../suite/storage/harness.ts";
import { mysqlBackend } from "./backends.ts";
import { EXAMPLES } from "./progress/examples.ts";
import { generate, type Scenario } from "./progress/scenario.ts";

// Fixed seeds, so a failure points to a code change. `deno task proof --mysql` uses random ones.
const SEEDS = 4;
/** Larger examples take too long here. The other backends run them. */
const MAX_EVENTS = 100;

describe("due deliveries start and limits hold on MySQL", () => {
  // One database for all scenarios, because creating MySQL's tables takes longer than most of them.
  let opening: Promise<OpenDatabase> | undefined;
  after(async () => await (await opening)?.[Symbol.asyncDispose]());

  async function assertProgress(scenario: Scenario): Promise<void> {
    const database = await (opening ??= mysqlBackend.open());
    const [violation] = await check(database, scenario);
    if (violation) assert.fail(await report(database, mysqlBackend.name, scenario, violation));
  }

  for (const [title, scenario] of Object.entries(EXAMPLES)) {
    const events = scenario.receivers.flatMap(({ loads }) => loads).reduce((sum, { count }) => sum + count, 0);
    if (events <= MAX_EVENTS) it(title, () => assertProgress(scenario));
  }
  for (let seed = 1; seed <= SEEDS; seed++) it(`generated scenario ${seed}`, () => assertProgress(generate(seed)));
});
