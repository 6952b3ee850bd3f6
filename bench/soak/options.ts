import { parseArgs } from "node:util";

/** Parsed command-line options. */
export interface SoakOptions {
  readonly help: boolean;
  /** Length of each of the two runs. */
  readonly minutes: number;
  /** Events per second; null uses 60% of the measured maximum sustainable rate. */
  readonly rate: number | null;
  /** Whether to resume an interrupted run. */
  readonly resume: boolean;
}

export const SOAK_USAGE = `Usage: deno task bench:soak [--minutes <number>] [--rate <number>] [--resume]
   or: bun bench/soak/mod.ts ...

Fires, delivers and prunes at a steady rate for 20 minutes, then for 20 more with a transaction held open in the
middle, then for two while the tables are vacuumed and reindexed.
Writes samples to bench/results/soak.json and a chart to bench/results/soak.svg.

  --minutes  length of each run (default 20); the checks need at least 10
  --rate     events per second (default 60% of the maximum sustainable rate)
  --resume   resume an interrupted run, skipping the phases already in soak.json`;

/**
 * Reads the command line.
 *
 * @throws {TypeError | RangeError} if an argument is invalid
 */
export function soakOptionsOf(args: readonly string[]): SoakOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      help: { type: "boolean", short: "h", default: false },
      minutes: { type: "string", default: "20" },
      rate: { type: "string" },
      resume: { type: "boolean", default: false },
    },
  });
  return {
    help: values.help,
    minutes: positive("--minutes", values.minutes),
    rate: values.rate === undefined ? null : positive("--rate", values.rate),
    resume: values.resume,
  };
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (text.trim() === "" || !Number.isFinite(value) || value <= 0 || value > 1_000_000) {
    throw new RangeError(`${name} must be a number above 0 and up to 1,000,000, got "${text}"`);
  }
  return value;
}
