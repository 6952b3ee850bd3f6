/**
 * Replays a scenario of the progress checker, and prints its timeline and violations.
 * Usage: replay.ts BACKEND SCENARIO [--statements]
 *
 * SCENARIO is JSON or a seed. Exit codes: 0 passed, 1 failed, 2 invalid arguments.
 * @module
 */
import { run } from "./run.ts";
import process from "node:process";
import { backendNamed } from "../backends.ts";
import { serversForProof } from "../servers.ts";
import { judge } from "./oracle.ts";
import { generate } from "./scenario.ts";

async function main([name, text, flag]: string[]): Promise<number> {
  const backend = backendNamed(name);
  if (!backend || !text) {
    console.error("Usage: replay.ts Postgres|libSQL|MySQL JSON|SEED [--statements]");
    return 2;
  }
  await using servers = backend.name === "libSQL" ? undefined : await serversForProof(backend.name === "MySQL");
  Object.assign(process.env, servers?.env);
  await using database = await backend.openForOne();
  const given = JSON.parse(text);
  const history = await run(database.storage, typeof given === "number" ? generate(given) : given);

  const lines: [at: number, text: string][] = [];
  for (const { at, worker, method, rows } of flag === "--statements" ? history.statements : []) {
    lines.push([at, `  ${worker.name} ${method} ${rows ?? ""}`]);
  }
  for (const { start, end, worker, isEager, deliveries } of history.calls) {
    const names = deliveries.map(({ name }) => name).join(" ");
    lines.push([start, `${worker.name} runs ${names}${isEager ? " eagerly" : ""} until ${end}`]);
  }
  for (const { start, end, delivery } of history.deferrals) lines.push([start, `${delivery.name} defers until ${end}`]);
  for (const { start, end, subject } of history.pauses) {
    lines.push([start, `${JSON.stringify(subject)} is paused until ${end}`]);
  }
  for (const { name, end } of history.workers) if (end < Infinity) lines.push([end, `${name} crashes`]);
  console.log(JSON.stringify(history.scenario));
  for (const [at, line] of lines.sort(([a], [b]) => a - b)) console.log(`${at}`.padStart(6), line);
  const violations = judge(history);
  console.log(violations.map(({ kind, detail }) => `${kind}: ${detail}`).join("\n") || "No violations");
  return violations.length === 0 ? 0 : 1;
}

process.exitCode = await main(process.argv.slice(2));
