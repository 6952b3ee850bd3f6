import process from "node:process";
import { createInterface } from "node:readline/promises";
import type { Outbox } from "../core.ts";
import { Preview, type PreviewOptions } from "../operations/preview.ts";
import { exitCodes, UsageError } from "./exit_codes.ts";
import { isTerminal, printNotice, sanitize } from "./output.ts";

/** The result of a prompt. */
export interface Confirmation {
  /** `skipped` means there was nothing to do, so no prompt was shown. */
  readonly answer: "confirmed" | "declined" | "skipped";
  /** What the question was about; pass its options to the change. Absent with `--yes`. */
  readonly preview?: Preview;
}

/**
 * Prompts before an irreversible change, unless `--yes` was passed.
 *
 * @param question runs the operation with the given options and builds the prompt, such as "Delete 12 events from
 * db/shop?", or null if there is nothing to do
 * @throws {UsageError} without a terminal or `--yes`, even if no rows match, so a faulty script fails on its first run
 */
export async function confirm(
  outbox: Outbox,
  yes: boolean,
  question: (dryRun: PreviewOptions) => Promise<string | null>,
): Promise<Confirmation> {
  if (yes) return { answer: "confirmed" };
  if (!isTerminal(process.stdin) || !isTerminal(process.stderr)) {
    throw new UsageError("no interactive terminal; pass --yes to confirm; --dry-run shows what it would do");
  }
  const { result: asked, preview } = await Preview.take(outbox, question);
  if (asked === null) return { answer: "skipped", preview };
  return { answer: /^y(es)?$/i.test((await reply(sanitize(asked))).trim()) ? "confirmed" : "declined", preview };
}

/** Explains why a command changed fewer rows than it asked about. */
export function reportShortfall(preview: Preview | undefined, changed: number): void {
  if (preview === undefined || changed >= preview.size) return;
  const skipped = `${preview.size - changed} of the ${preview.size} previewed`;
  printNotice(`relay: skipped ${skipped}: changed since the preview, locked, or not reached`);
}

/** Reads one line. Returns an empty string on Ctrl-D or Ctrl-C. */
async function reply(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  const ended = new Promise<null>((resolve) => terminal.once("close", () => resolve(null)));
  try {
    const detail = await Promise.race([terminal.question(`${question} [y/N] `), ended]);
    if (detail !== null) return detail;
  } finally {
    terminal.close();
  }
  process.stderr.write("\n"); // ends the prompt's line
  return "";
}

/** Reports a declined prompt and returns the exit code. */
export function declined(): number {
  printNotice("relay: nothing was changed");
  return exitCodes.failed;
}
