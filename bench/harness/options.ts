import { parseArgs } from "node:util";

/** Parsed command-line options. */
export interface Options {
  readonly json: boolean;
  readonly help: boolean;
  /** Substrings of benchmark names; empty selects all. */
  readonly only: readonly string[];
  /** The name of the only contestant to run. */
  readonly contestant: string | undefined;
  readonly rounds: number;
  /** Overrides each benchmark's size. */
  readonly n: number | undefined;
}

export const USAGE = `Usage: deno task bench [--only <part of a name>]... [<option>]...
   or: bun bench/mod.ts ...

  --only        run benchmarks whose name contains this text, such as "drain" or "libsql"; repeatable
  --contestant  run only the contestant with this name, for example to profile it
  --rounds      runs per contestant, interleaved (default 3)
  --n           events, deliveries or samples per run (default depends on the benchmark)
  --json        print one JSON line per figure instead of tables

Benchmarks:`;

/**
 * Reads the command line.
 *
 * @throws {TypeError | RangeError} if an argument is invalid
 */
export function optionsOf(args: readonly string[]): Options {
  const { values } = parseArgs({
    args: [...args],
    options: {
      json: { type: "boolean", default: false },
      help: { type: "boolean", short: "h", default: false },
      only: { type: "string", multiple: true, default: [] },
      contestant: { type: "string" },
      rounds: { type: "string", default: "3" },
      n: { type: "string" },
    },
  });
  return {
    json: values.json,
    help: values.help,
    only: values.only,
    contestant: values.contestant,
    rounds: wholeNumber("--rounds", values.rounds),
    n: values.n === undefined ? undefined : wholeNumber("--n", values.n),
  };
}

/** @throws {RangeError} if the text is not a positive integer */
export function wholeNumber(name: string, text: string): number {
  if (!/^[1-9]\d{0,7}$/.test(text)) {
    throw new RangeError(`${name} must be a positive integer below 100,000,000, got "${text}"`);
  }
  return Number(text);
}
