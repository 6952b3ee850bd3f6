/** Finds the cleanup steps that may have work, in one statement whose cost does not grow with the stored rows. */
import { DatabaseUnreachable } from "../../errors.ts";
import type { CleanupStep, FindCleanup } from "../contract/cleanup.ts";
import { rejectionScope } from "../connection/errors.ts";
import type { Runner } from "./runner.ts";

/** How many rows a probe examines. If it finds that many, the step must run to examine the rest. */
export const PROBED_ROWS = 100;

/**
 * A look at the first rows that a step would read. It may report work that the step then declines, but must miss none.
 */
export interface Probe {
  /** The SQL after `from`. It must read one range of an index, or a whole table, without discarding any row. */
  readonly rows: string;
  /** Whether the step may have work for a row. Default: it may for every row. */
  readonly isWork?: string;
}

/** A backend's probes. A step may have work if any of its probes says so. */
export type Probes = Readonly<Record<CleanupStep, readonly Probe[]>>;

/** Selects `step` for each of the steps that may have work. */
export function selectStepsWithWork(steps: readonly CleanupStep[], probes: Probes): string {
  return steps
    .map((step) => `select '${step}' as step where ${probes[step].map(findsWork).join(" or ")}`)
    .join(" union all ");
}

/** Avoids EXISTS, which would drop the order that keeps a probe on its index. */
function findsWork({ rows, isWork }: Probe): string {
  if (isWork === undefined) return `(select 1 from ${rows} limit 1) is not null`;
  return `(
    select count(*) = ${PROBED_ROWS} or count(case when probed.is_work then 1 end) > 0
    from (select ${isWork} as is_work from ${rows} limit ${PROBED_ROWS}) probed
  )`;
}

/** Builds a storage's search. */
export function cleanupFinderOn(runner: Runner): FindCleanup {
  // Schemas and roles that were made for an earlier release may lack the tables that `pruneTargets` reads.
  let mayProbeTargets = true;
  return async (search) => {
    const assumed: CleanupStep[] = search.steps.filter((step) => step === "pruneTargets" && !mayProbeTargets);
    const steps = search.steps.filter((step) => !assumed.includes(step));
    try {
      const found = await runner.on("find rows to clean up").run("stepsWithWork", { ...search, steps });
      return [...found.map(({ step }) => step as CleanupStep), ...assumed];
    } catch (error) {
      if (error instanceof DatabaseUnreachable) throw error;
      // Asking again would fill the server's log with errors.
      if (rejectionScope(error) === "statement" && steps.includes("pruneTargets")) mayProbeTargets = false;
      // Each step knows whether it can do without a table that is missing, forbidden or locked.
      return search.steps;
    }
  };
}
