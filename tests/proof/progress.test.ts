import { check, report } from "./progress/check.ts";
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Backend, backends } from "./backends.ts";
import { EXAMPLES } from "./progress/examples.ts";
import { generate, type Scenario } from "./progress/scenario.ts";

// Fixed seeds, so a failure points to a code change. `deno task proof` uses random ones.
const SEEDS = 8;

async function assertProgress({ name, openForOne }: Backend, scenario: Scenario): Promise<void> {
  await using database = await openForOne();
  const [violation] = await check(database, scenario);
  if (violation) assert.fail(await report(database, name, scenario, violation));
}

for (const backend of backends()) {
  describe(`due deliveries start and limits hold on ${backend.name}`, () => {
    for (const [title, scenario] of Object.entries(EXAMPLES)) it(title, () => assertProgress(backend, scenario));
    for (let seed = 1; seed <= SEEDS; seed++) {
      it(`generated scenario ${seed}`, () => assertProgress(backend, generate(seed)));
    }
  });
}
