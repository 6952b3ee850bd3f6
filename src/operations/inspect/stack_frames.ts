// Separates the application's stack frames from this library's, which say nothing about why a receiver failed.

import { escapedLines } from "../../util/escape.ts";

/** An installed or unpacked package, wherever the process that recorded the stack was deployed. */
const INSTALLED = /[\\/](@owed[\\/]outbox|@jsr[\\/]owed__outbox|owed[\\/]esm)[\\/]/;
const RUNTIME = /[( ](node:|ext:|native[:)]|<anonymous>\)|index \d+\)|unknown\))/;
/** This copy's source folder; undefined in a bundle. Read from a stack, because Jest rejects `import.meta`. */
const SOURCE_ROOT = /(?:file:\/\/|\(|at )((?:\/|\w:\\).*[\\/])operations[\\/]inspect[\\/]stack_frames\.[jt]s/
  .exec(new Error().stack ?? "")?.[1];

/** Consecutive lines of an error's text. */
export interface StackSection {
  readonly lines: readonly string[];
  /** Set for the library's frames and the runtime's among them: an indented line that stands in for them. */
  readonly summary?: string;
}

/** Splits a formatted error into the escaped sections to show and those to fold. */
export function foldStack(text: string): StackSection[] {
  const runs: { isInternal: boolean; lines: string[] }[] = [];
  for (const line of escapedLines(text)) {
    const isInternal = /^\s+at /.test(line) && (isOwn(line) || RUNTIME.test(line));
    if (runs.at(-1)?.isInternal !== isInternal) runs.push({ isInternal, lines: [] });
    runs.at(-1)!.lines.push(line);
  }
  return runs.map(({ isInternal, lines }) => {
    if (!isInternal || !lines.some(isOwn)) return { lines };
    const [indent] = /^\s*/.exec(lines[0]!)!;
    return { lines, summary: `${indent}… ${lines.length} ${lines.length === 1 ? "frame" : "frames"} in owed` };
  });
}

function isOwn(frame: string): boolean {
  return INSTALLED.test(frame) || (SOURCE_ROOT !== undefined && frame.includes(SOURCE_ROOT));
}
