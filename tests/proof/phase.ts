/**
 * One part of a proof, in a process of its own so that either runtime can run it. Started by prove.ts.
 * Usage: phase.ts model|storm|faults|messages Postgres|libSQL|MySQL SEED COUNT [pg]
 *
 * Progress goes to stderr; the last line of stdout is the result, as JSON.
 * @module
 */
import { argv, exit } from "node:process";
import { type BackendName, backendNamed } from "./backends.ts";
import { explore } from "./faults/explore.ts";
import { messageStorm } from "./messages/storm.ts";
import { REACHED } from "./play.ts";
import { proveModel, proveRareSituations } from "./prove_model.ts";
import { storm } from "./storm.ts";

const [part, backend, seed, count] = [argv[2], argv[3] as BackendName, Number(argv[4]), Number(argv[5])];
const say = (done: number, of: number, what: string) => {
  if (done % Math.ceil(of / 10) === 0) console.error(`${part} on ${backend}, seed ${seed}: ${done} of ${of} ${what}`);
};

/** Runs the part and returns its counts and violations. */
async function run(): Promise<{ figures: Record<string, number>; violations: readonly string[] }> {
  if (part === "storm") {
    const { violations, ...figures } = await storm(backend, {
      seed,
      faults: count,
      isOnPg: argv[6] === "pg",
      onFault: (done) => say(done, count, "faults"),
    });
    return { figures, violations };
  }
  if (part === "messages") {
    const { violations, ...figures } = await messageStorm(backend, { seed, kills: count });
    return { figures, violations };
  }
  if (part === "faults") {
    const onFault = (done: number, of: number) => say(done, of, "faults");
    const { violations, ...figures } = await explore(backend, { seed, faults: count, onFault });
    return { figures, violations };
  }
  await using database = await backendNamed(backend)!.openForOne();
  try {
    const onRun = (done: number) => say(done, count, "scripts");
    const { runs, reached } = await proveModel(database, { seed, runs: count, onRun });
    const rare = await proveRareSituations(database);
    const missing = REACHED.filter((what) => !reached.get(what) && !rare.has(what))
      .map((what) => `No script covered: ${what}`);
    const situations = [...reached.values()].reduce((sum, times) => sum + times, 0);
    return { figures: { scripts: runs, situations }, violations: missing };
  } catch (error) {
    return { figures: {}, violations: [String((error as Error).message)] };
  }
}

console.log(JSON.stringify(await run()));
exit(0);
