/**
 * Replays a scenario of the progress checker, and prints its timeline and violations.
 * Usage: replay.ts BACKEND SCENARIO [--statements]
 *
 * SCENARIO is JSON, a seed or the title of an example. Exit codes: 0 passed, 1 failed, 2 invalid arguments.
 * @module
 */
import process from "node:process";
import { serversForProof } from "../servers.ts";
import { openerOf } from "./check.ts";
import { EXAMPLES } from "./examples.ts";
import { judge } from "./oracle.ts";
import { run } from "./run.ts";
import { generate, type Scenario } from "./scenario.ts";
import { timeline } from "./timeline.ts";

function scenarioOf(text = ""): Scenario | undefined {
  if (/^\d+$/.test(text)) return generate(Number(text));
  return text.startsWith("{") ? JSON.parse(text) : EXAMPLES[text];
}

async function main([name, text, flag]: string[]): Promise<number> {
  const [open, scenario] = [openerOf(name), scenarioOf(text)];
  if (!open || !scenario) {
    console.error("Usage: replay.ts memory|Postgres|libSQL|MySQL JSON|SEED|TITLE [--statements]");
    return 2;
  }
  await using servers = name === "Postgres" || name === "MySQL" ? await serversForProof(name === "MySQL") : undefined;
  Object.assign(process.env, servers?.env);
  await using database = await open();
  const history = await run(database.storage, scenario);
  console.log(JSON.stringify(scenario));
  console.log(timeline(history, { statements: flag === "--statements" }).join("\n"));
  const violations = judge(history);
  console.log(violations.map(({ kind, detail }) => `${kind}: ${detail}`).join("\n") || "No violations");
  return violations.length === 0 ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2));
