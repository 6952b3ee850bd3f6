/** One lapse usually means that the process died for an unrelated reason, such as a deploy. */
const SUSPECT_LAPSES = 2;

/** What is logged before a suspect runs, after the name of its receiver or consumer. */
export const SUSPECT_WARNING = "runs {what} alone, in case it crashes the process (lapsed leases: {lapses})";
export const SUSPECT_HINT =
  "If deploys killed the process, make the host's stop timeout longer than the worker's grace";

/**
 * Whether a row may be what crashes the process, and must therefore run alone. A lapse is a claim that expired without
 * an outcome, and a row with more than `maxLapses` is dead. A crash lapses every row that the process held, so running
 * suspects alone keeps one bad row from taking the others with it.
 */
export function isCrashSuspect(lapses: number, maxLapses: number): boolean {
  // With a low `maxLapses`, isolation begins at the first lapse, so that an innocent row runs alone before it has used
  // them all up. Beyond `maxLapses`, no handler runs, so there is nothing to isolate.
  const threshold = maxLapses > SUSPECT_LAPSES ? SUSPECT_LAPSES : 1;
  return lapses >= threshold && lapses <= maxLapses;
}
