import fc from "fast-check";
import type { OpenDatabase } from "../suite/storage/harness.ts";
import { Play, type Reached } from "./play.ts";
import { formatScript, RARE_SITUATIONS_SCRIPT, scripts } from "./steps.ts";

/** Which scripts are played, and how many. */
export interface ProveModelOptions {
  readonly seed: number;
  readonly runs: number;
  /** A time budget. Reaching it ends the run without failing. */
  readonly withinMs?: number;
  readonly onRun?: (run: number) => void;
}

/** The coverage of a run. */
export interface ModelProof {
  /** How many random scripts were played. */
  readonly runs: number;
  /** How often each situation occurred. */
  readonly reached: ReadonlyMap<Reached, number>;
}

/**
 * Plays one fixed script and then random ones on a storage and on the model, until they differ. The same seed gives the
 * same scripts on every backend and runtime.
 *
 * @throws {Error} with the difference and, for a random script, the seed and the shortest script that still differs
 */
export async function proveModel(database: OpenDatabase, options: ProveModelOptions): Promise<ModelProof> {
  const { seed, runs, withinMs, onRun } = options;
  let played = 0;
  const reached = new Map<Reached, number>();
  const reach = (what: Reached, times: number) => void reached.set(what, (reached.get(what) ?? 0) + times);
  await database.clear();
  await new Play(database, reach).run(RARE_SITUATIONS_SCRIPT);
  let last: Play | undefined;
  const property = fc.asyncProperty(scripts, async (script) => {
    await database.clear();
    last = new Play(database, reach);
    await last.run(script);
    onRun?.(++played);
  });
  const details = await fc.check(property, {
    seed,
    numRuns: runs,
    ...(withinMs === undefined ? {} : { interruptAfterTimeLimit: withinMs, markInterruptAsFailure: false }),
  });
  if (!details.failed) return { runs: details.numRuns, reached };
  // Drop the steps after the first mismatch.
  const [script] = details.counterexample ?? [[]];
  await database.clear();
  last = new Play(database, reach);
  await last.run(script).catch(() => {});
  const error = details.errorInstance;
  throw new Error(
    `Seed ${seed}, path ${details.counterexamplePath}: the storage and the model differ after\n${
      formatScript(script.slice(0, last.begun))
    }\n\n` +
      `${error instanceof Error ? error.stack : error}`,
  );
}
