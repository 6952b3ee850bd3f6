import process from "node:process";
import { createInterface } from "node:readline/promises";
import type { Outbox } from "../core.ts";
import { Preview, type PreviewOptions } from "../operations/shared/preview.ts";
import { escapeControls } from "../util/escape.ts";
import { UsageError } from "./exit_codes.ts";
import { isTerminal, printNotice } from "./output.ts";

/** With either flag, nothing is asked. */
export interface ConfirmFlags {
  readonly yes: boolean;
  readonly dryRun: boolean;
}

/** What the operator was asked about. */
interface Confirmation<Result> {
  /** Pass its options to the change. */
  readonly preview: Preview;
  readonly found: Result;
  /** There was nothing to do, so no prompt was shown. */
  readonly isEmpty: boolean;
}

/**
 * Previews an irreversible change and prompts for it. Returns undefined if a flag skips this.
 *
 * @param run calls the operation with the given options
 * @param question builds the prompt, or returns null if there is nothing to do
 * @throws {UsageError} without a terminal or `--yes`, even if no rows match, so a faulty script fails on its first run
 * @throws {Error} if the operator declines
 */
export async function confirm<Result>(
  outbox: Outbox,
  { yes, dryRun }: ConfirmFlags,
  run: (options: PreviewOptions) => Promise<Result>,
  question: (found: Result) => string | null,
): Promise<Confirmation<Result> | undefined> {
  if (yes || dryRun) return undefined;
  if (!isTerminal(process.stdin) || !isTerminal(process.stderr)) {
    throw new UsageError("no interactive terminal; pass --yes to confirm; --dry-run shows what it would do");
  }
  const { result: found, preview } = await Preview.take(outbox, run);
  const asked = question(found);
  if (asked !== null && !/^y(es)?$/i.test((await reply(asked)).trim())) throw new Error("nothing was changed");
  return { preview, found, isEmpty: asked === null };
}

/** Explains why a command changed fewer rows than it asked about. */
export function reportShortfall(preview: Preview | undefined, changed: number): void {
  if (preview === undefined || changed >= preview.size) return;
  const skipped = `${preview.size - changed} of the ${preview.size} previewed`;
  printNotice(`owed: skipped ${skipped}: changed since the preview, locked, or not reached`);
}

/** Reads one line. Returns an empty string on Ctrl-D or Ctrl-C. */
async function reply(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const ended = new Promise<null>((resolve) => terminal.once("close", () => resolve(null)));
  try {
    const detail = await Promise.race([terminal.question(`${escapeControls(question)} [y/N] `), ended]);
    if (detail !== null) return detail;
  } finally {
    terminal.close();
  }
  process.stderr.write("\n"); // ends the prompt's line
  return "";
}
