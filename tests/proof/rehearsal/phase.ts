/**
 * The rehearsal part of a proof. A server keeps real time, so its incidents are dealt to SHOPS shops, which run side by
 * side, each with its own process and server. Name incidents to play only those, in one shop.
 * Usage: phase.ts rehearsal Postgres|libSQL|MySQL SEED SHOPS [INCIDENT...]
 *
 * Progress goes to stderr. So do the shop's warnings and findings, after a failure or with `OWED_LOG` set. The last line
 * of stdout is the result, as JSON.
 * @module
 */
import { argv, env, exit } from "node:process";
import { startProcess } from "../../support/processes.ts";
import type { BackendName } from "../backends.ts";
import type { Checker } from "./checker.ts";
import { incidentsOn, type Rehearsal, rehearse } from "./rehearse.ts";

const [backend, seed, shops, named] = [argv[3] as BackendName, Number(argv[4]), Number(argv[5]), argv.slice(6)];
const possible = incidentsOn(backend, seed);

function onIncident(name: string, { violations, log, findings }: Checker): void {
  console.error(`rehearsal on ${backend}, seed ${seed}: ${name}: ${violations.length > 0 ? "FAILED" : "passed"}`);
  for (const line of violations) console.error(`  ${line}`);
  if (violations.length === 0 && !env.OWED_LOG) return;
  for (const line of new Set([...log, ...findings])) console.error(`    ${line}`);
}

async function inOwnProcess(incidents: string[]): Promise<Rehearsal> {
  await using shop = startProcess(new URL(import.meta.url), { args: [...argv.slice(2, 6), ...incidents] });
  const { code } = await shop.exited;
  console.error(shop.stderr.join("\n"));
  if (shop.stdout.length > 0) return JSON.parse(shop.stdout.at(-1)!);
  return { figures: {}, violations: [`${incidents.join(", ")}: exited with code ${code} and no result`] };
}

async function sideBySide(): Promise<Rehearsal> {
  const results = await Promise.all([...Map.groupBy(possible, (_, i) => i % shops).values()].map(inOwnProcess));
  const figures: Record<string, number> = {};
  for (const [name, count] of results.flatMap((result) => Object.entries(result.figures))) {
    figures[name] = (figures[name] ?? 0) + count;
  }
  return { figures, violations: results.flatMap(({ violations }) => violations) };
}

if (named.some((name) => !possible.includes(name))) {
  console.error(`The incidents on ${backend} are: "${possible.toSorted().join('", "')}"`);
  exit(2);
}
const result = named.length === 0 && shops > 1
  ? await sideBySide()
  : await rehearse(backend, { seed, incidents: named.length > 0 ? named : possible, onIncident });
console.log(JSON.stringify(result));
exit(result.violations.length > 0 ? 1 : 0);
