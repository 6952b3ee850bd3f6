/**
 * Runs model-based tests, storms of killed and frozen processes, fault injection between statements, the progress
 * checker and the rehearsal, under Deno and Bun. It uses Postgres and libSQL, or with `--mysql` MySQL.
 * A failure prints its seed, which `--seed` reproduces.
 * Usage: prove.ts [--quick] [--mysql] [--seed=N] [--only=model|storm|messages|faults|progress|rehearsal]
 *                 [--simulated=N] [--scenarios=N] [--database=Postgres|libSQL]
 *
 * `--simulated` and `--scenarios` set how many progress scenarios run in memory and on each database. If only one is
 * given, the other is 0.
 *
 * Progress goes to stderr, the summary to stdout. Exit codes: 0 passed, 1 failed, 2 invalid arguments.
 * @module
 */
import process from "node:process";
import { parseArgs } from "node:util";
import { bunPath, installTools } from "../../tools/install.ts";
import { KEEP_FREED_MEMORY } from "../support/allocator.ts";
import type { Runtime } from "../support/processes.ts";
import type { BackendName } from "./backends.ts";
import { type Servers, serversForProof } from "./servers.ts";

const PARTS = ["model", "storm", "messages", "faults", "progress", "rehearsal"] as const;

interface Part {
  readonly part: typeof PARTS[number];
  readonly backend: BackendName | "memory";
  readonly runtime: Runtime;
  readonly seed: number;
  readonly count: number;
  /** Set for a storm on a shared `pg` pool. */
  readonly driver?: "pg";
}

/** Per backend: model scripts, storms, faults per storm, injection points, and progress scenarios. `simulated` ones need none. */
const SIZES = {
  quick: { scripts: 1_000, storms: 1, faults: 20, points: 80, scenarios: 50, simulated: 1_000 },
  whole: { scripts: 10_000, storms: 4, faults: 75, points: 10_000, scenarios: 500, simulated: 10_000 },
} as const;

/** A rehearsal on a server waits in real time, so its incidents are shared among this many shops. */
const SHOPS = 6;

type Size = Record<keyof typeof SIZES.quick, number>;

function partsOf(size: Size, seed: number, onMysql: boolean): Part[] {
  const parts: Part[] = [{ part: "progress", backend: "memory", runtime: "bun", seed, count: size.simulated }];
  for (const backend of onMysql ? ["MySQL"] as const : ["Postgres", "libSQL"] as const) {
    // Each backend plays the same scripts, half of them under each runtime.
    for (const [i, runtime] of (["deno", "bun"] as const).entries()) {
      parts.push({ part: "model", backend, runtime, seed: seed + i, count: size.scripts / 2 });
    }
    for (let i = 0; i < size.storms; i++) {
      parts.push({ part: "storm", backend, runtime: i % 2 === 0 ? "deno" : "bun", seed: seed + i, count: size.faults });
    }
    if (backend === "Postgres") {
      parts.push({ part: "storm", backend, runtime: "bun", seed, count: size.faults, driver: "pg" });
    }
    parts.push({ part: "messages", backend, runtime: "bun", seed, count: size.storms * size.faults });
    // One fault per statement comes first. A full run's limit exceeds the number of points.
    parts.push({ part: "faults", backend, runtime: "deno", seed, count: size.points });
    parts.push({ part: "progress", backend, runtime: "bun", seed, count: size.scenarios });
    parts.push({ part: "rehearsal", backend, runtime: "bun", seed, count: backend === "libSQL" ? 1 : SHOPS });
  }
  return parts;
}

interface Result {
  readonly figures: Readonly<Record<string, number>>;
  readonly violations: readonly string[];
}

async function run(
  { part, backend, runtime, seed, count, driver }: Part,
  servers: Servers | undefined,
): Promise<Result> {
  const folder = part === "progress" || part === "rehearsal" ? part : ".";
  const script = new URL(`${folder}/phase.ts`, import.meta.url).pathname;
  const [command, before] = runtime === "deno"
    ? [Deno.execPath(), ["run", "--no-check", "--quiet", "-A"]]
    : [bunPath, ["run"]];
  const { stdout, code } = await new Deno.Command(command, {
    args: [...before, script, part, backend, `${seed}`, `${count}`, ...driver ? [driver] : []],
    // An hour of virtual time can outlast the usual limit on a busy machine.
    env: { ...KEEP_FREED_MEMORY, ...servers?.env, ...part === "rehearsal" && { OWED_TEST_HANG_LIMIT_MS: "600000" } },
    stdin: "null",
    stdout: "piped",
    stderr: "inherit",
  }).spawn().output();
  const last = new TextDecoder().decode(stdout).trim().split("\n").at(-1) ?? "";
  try {
    return JSON.parse(last);
  } catch {
    return { figures: {}, violations: [`The process exited with code ${code} and no result`] };
  }
}

interface Request {
  readonly parts: readonly Part[];
  readonly seed: number;
  readonly onMysql: boolean;
}

function countOf(option: string, text: string | undefined): number {
  if (text === undefined || /^\d+$/.test(text)) return Number(text ?? 0);
  throw new TypeError(`Cannot use --${option} "${text}": it must be a whole number`);
}

function asked(): Request | undefined {
  try {
    const { values } = parseArgs({
      options: {
        quick: { type: "boolean" },
        mysql: { type: "boolean", default: false },
        seed: { type: "string" },
        only: { type: "string" },
        simulated: { type: "string" },
        scenarios: { type: "string" },
        database: { type: "string" },
      },
    });
    const seed = values.seed === undefined ? Math.floor(Math.random() * 2 ** 31) : Number(values.seed);
    if (!Number.isSafeInteger(seed)) {
      throw new TypeError(`Cannot use --seed "${values.seed}": it must be a whole number`);
    }
    if (values.only !== undefined && !PARTS.some((part) => part === values.only)) {
      throw new TypeError(`Cannot use --only "${values.only}": it must be one of "${PARTS.join('", "')}"`);
    }
    const { quick, mysql: onMysql, only, simulated, scenarios, database } = values;
    const counts = (simulated ?? scenarios) !== undefined &&
      { simulated: countOf("simulated", simulated), scenarios: countOf("scenarios", scenarios) };
    const all = partsOf({ ...SIZES[quick ? "quick" : "whole"], ...counts }, seed, onMysql);
    if (database !== undefined && !all.some(({ backend }) => backend === database)) {
      throw new TypeError(
        `Cannot use --database "${database}": it must be "Postgres" or "libSQL"; for MySQL pass --mysql`,
      );
    }
    const parts = all.filter(({ part, backend, count }) =>
      count > 0 && part === (only ?? part) && ["memory", database ?? backend].includes(backend)
    );
    return { parts, seed, onMysql };
  } catch (error) {
    console.error((error as Error).message);
    return undefined;
  }
}

async function main(): Promise<number> {
  const request = asked();
  if (request === undefined) return 2;
  const { parts, seed, onMysql } = request;
  const options = process.argv.slice(2);
  if (!options.some((option) => option.startsWith("--seed"))) options.push(`--seed=${seed}`);
  const again = `deno task proof ${options.join(" ")}`;
  console.error(`Seed ${seed}; to reproduce: ${again}`);
  installTools();
  // A rehearsal starts its own servers, side by side. Starting Postgres here keeps them from racing to install it.
  const needsServer = parts.some(({ part, backend }) =>
    part === "rehearsal" ? backend === "Postgres" : backend !== "memory"
  );
  await using servers = needsServer ? await serversForProof(onMysql) : undefined;
  let failed = 0;
  for (const part of parts) {
    const startedAt = performance.now();
    const { figures, violations } = await run(part, servers);
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(0);
    const told = Object.entries(figures).map(([name, count]) => `${count} ${name}`).join(", ");
    const verdict = violations.length === 0 ? "passed" : "FAILED";
    const database = part.driver ? `${part.backend} through ${part.driver}` : part.backend;
    console.log(
      `${verdict}: ${part.part} on ${database} under ${part.runtime}, seed ${part.seed}: ${told} (${seconds} s)`,
    );
    for (const violation of violations) console.log(`  ${violation}`);
    if (violations.length > 0) failed++;
  }
  console.log(failed === 0 ? `All parts passed. Seed ${seed}` : `${failed} parts failed; to reproduce: ${again}`);
  return failed === 0 ? 0 : 1;
}

process.exitCode = await main();
