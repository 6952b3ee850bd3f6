/**
 * The progress part of a proof. It is separate from ../phase.ts because the simulation replaces global timers.
 * Usage: phase.ts progress BACKEND SEED COUNT
 * @module
 */
import { check, report } from "./check.ts";
import { argv, exit } from "node:process";
import { backendNamed } from "../backends.ts";
import type { Rule } from "./rules.ts";
import { generate } from "./scenario.ts";

async function run(backend: string, first: number, count: number): Promise<object> {
  await using database = await backendNamed(backend)!.openForOne();
  const applied = new Set<Rule>();
  const violations: string[] = [];
  for (let seed = first; seed < first + count; seed++) {
    const scenario = generate(seed);
    const [violation] = await check(database, scenario, applied);
    if (violation) violations.push(`Scenario ${seed}: ${await report(database, backend, scenario, violation)}`);
    const done = seed - first + 1;
    if (done % 50 === 0) console.error(`progress on ${backend}, seed ${first}: ${done} of ${count} scenarios`);
  }
  return { figures: { scenarios: count, rules: applied.size }, violations };
}

console.log(JSON.stringify(await run(argv[3]!, Number(argv[4]), Number(argv[5]))));
exit(0);
