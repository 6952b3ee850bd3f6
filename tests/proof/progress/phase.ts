/**
 * The progress part of a proof: the examples and COUNT generated scenarios. It is separate from ../phase.ts because the
 * simulation replaces global timers.
 * Usage: phase.ts progress BACKEND SEED COUNT
 * @module
 */
import { argv, exit } from "node:process";
import { check, openerOf, report } from "./check.ts";
import { EXAMPLES } from "./examples.ts";
import type { Violation } from "./oracle.ts";
import type { Rule } from "./rules.ts";
import { generate, type Scenario } from "./scenario.ts";

/** How many failing scenarios are named for each kind of violation. */
const MAX_NAMED = 12;

interface Failure {
  /** A seed, or an example's title in quotes. */
  readonly name: string;
  readonly scenario: Scenario;
  readonly violation: Violation;
}

async function run(backend: string, first: number, count: number): Promise<object> {
  await using database = await openerOf(backend)!();
  const applied = new Set<Rule>();
  const failures: Failure[] = [];
  const play = async (name: string, scenario: Scenario): Promise<void> => {
    for (const violation of await check(database, scenario, applied)) failures.push({ name, scenario, violation });
  };
  for (const [title, scenario] of Object.entries(EXAMPLES)) await play(`"${title}"`, scenario);
  for (let done = 1; done <= count; done++) {
    await play(`${first + done - 1}`, generate(first + done - 1));
    if (done % Math.max(50, Math.ceil(count / 10)) > 0) continue;
    console.error(
      `progress on ${backend}, seed ${first}: ${done} of ${count} scenarios, ${failures.length} violations`,
    );
  }
  const violations: string[] = [];
  for (const [kind, all] of Map.groupBy(failures, ({ violation }) => violation.kind)) {
    const names = all.slice(0, MAX_NAMED).map(({ name }) => name).join(", ") + (all.length > MAX_NAMED ? ", ..." : "");
    const { name, scenario, violation } = all.reduce((a, b) => sizeOf(b) < sizeOf(a) ? b : a);
    const shrunk = await report(database, backend, scenario, violation);
    violations.push(`${all.length} × ${kind}: ${names}\n    Shrunk from ${name}, ${shrunk}`);
  }
  return { figures: { scenarios: count, examples: Object.keys(EXAMPLES).length, rules: applied.size }, violations };
}

function sizeOf({ scenario }: Failure): number {
  return JSON.stringify(scenario).length;
}

console.log(JSON.stringify(await run(argv[3]!, Number(argv[4]), Number(argv[5]))));
exit(0);
