import { readFile, writeFile } from "node:fs/promises";
import { object } from "@optique/core/constructs";
import { message, optionName } from "@optique/core/message";
import { optional } from "@optique/core/modifiers";
import type { InferValue } from "@optique/core/parser";
import { option } from "@optique/core/primitives";
import { choice } from "@optique/core/valueparser";
import { path } from "@optique/run/valueparser";
import type { Catalogue } from "../../catalogue/catalogue.ts";
import { comparisonNotes } from "../../catalogue/comparison_notes.ts";
import type { BreakingChange } from "../../catalogue/rules.ts";
import { catalogue, compareCatalogues, consumersSeen, renderCatalogue } from "../../operations/catalogue.ts";
import { type Command, defineCommand, exampleFooter, printResult } from "../command.ts";
import { decodeText } from "../decode_text.ts";
import { exitCodes, UsageError } from "../exit_codes.ts";
import { openApp } from "../open_app.ts";
import { printLines, printNotice } from "../output.ts";
import { appArgument } from "../options.ts";
import { withOutboxName } from "../../util/outbox_name.ts";
import { type CommandArgument, owedCommand, shellWord } from "../../util/command_line.ts";

const parser = object({
  app: appArgument(),
  format: optional(
    option("--format", choice(["markdown", "json", "asyncapi"], { metavar: "FORMAT", caseInsensitive: true }), {
      description: message`${"markdown"} to read (default), ${"json"} to compare, ${"asyncapi"} 3.0 for tools.`,
    }),
  ),
  output: optional(option("--output", path({ metavar: "FILE" }), {
    description: message`Write it to this file instead.`,
  })),
  against: optional(option("--against", path({ metavar: "FILE" }), {
    description:
      message`Compare with an earlier catalogue in JSON, and exit with 3 if anything breaks or cannot be checked.`,
  })),
  allowUnchecked: option("--allow-unchecked", {
    description: message`With ${optionName("--against")}, pass although an event or change cannot be checked.`,
  }),
  seen: option("--seen", {
    description: message`Ask the database which consumers read which version of which topic, and list them too.`,
  }),
  json: option("--json", {
    description: message`The same as ${optionName("--format")} json; with ${
      optionName("--against")
    }, print what breaks as JSON.`,
  }),
});

/** `owed catalogue [APP]`. */
export const catalogueCommand: Command = defineCommand("catalogue", parser, {
  brief: message`Describe the events and receivers that the application declares.`,
  description: message`Describes each event's payload and each receiver's policy. Needs no database, except with \
${optionName("--seen")}.`,
  footer: exampleFooter(
    ["owed catalogue ./shop/outbox.ts --output EVENTS.md", "a page for the repository"],
    ["owed catalogue ./shop/outbox.ts --json --output events.json", "save a baseline for --against"],
    ["owed catalogue ./shop/outbox.ts --seen", "who still reads version 1"],
    ["owed catalogue ./shop/outbox.ts --against events.json", "in the pull request: fails on a breaking change"],
  ),
}, execute);

async function execute(args: InferValue<typeof parser>): Promise<number> {
  const { app, output, against, allowUnchecked, json, seen: includeConsumers } = args;
  if (json && (args.format ?? "json") !== "json") {
    throw new UsageError(`--json is --format json, and --format ${args.format} was given; give one of them`);
  }
  if (allowUnchecked && against === undefined) throw new UsageError("--allow-unchecked needs --against FILE");
  const { outbox, outboxName } = await openApp({ app, fallback: "example", isOffline: !includeConsumers });
  const shellCommand = (file: string, ...flags: CommandArgument[]): string =>
    `${withOutboxName(outboxName, () => owedCommand("catalogue", ...flags))} > ${shellWord(file)}`;
  try {
    const declared = catalogue(outbox);
    const format = args.format ?? (json ? "json" : "markdown");
    // With --against, stdout is reserved for the comparison.
    const isWanted = against === undefined || output !== undefined;
    const before = against === undefined ? undefined : await readCatalogue(against, shellCommand(against, "--json"));
    if (isWanted) {
      const readers = includeConsumers ? { seen: await consumersSeen(outbox) } : {};
      const byShell = shellCommand(output ?? "", ["--format", format], ...includeConsumers ? ["--seen"] : []);
      await writeCatalogue(renderCatalogue(declared, format, readers), output, byShell);
    }
    if (before === undefined) return exitCodes.ok;
    const { broken = [], allowed = [] } = Object.groupBy(
      compared(before, declared, against!),
      ({ rule }) => allowUnchecked && rule === "cannot be checked" ? "allowed" : "broken",
    );
    const notes = [
      ...allowed.map((change) => `did not check ${summaryOf(change)}`),
      ...comparisonNotes(before as Catalogue, declared),
    ];
    if (notes.length > 0) printNotice(notes.map((note) => `owed: ${note}`));
    await printResult(json, broken, () => textOf(broken));
    return broken.length > 0 ? exitCodes.negative : exitCodes.ok;
  } finally {
    await outbox.close();
  }
}

/** Prints the text, or writes it to `file`. `byShell` is the redirection to suggest if writing is not permitted. */
async function writeCatalogue(text: string, file: string | undefined, byShell: string): Promise<void> {
  if (file === undefined) return await printLines(text.trimEnd().split("\n"));
  try {
    await writeFile(file, text);
  } catch (error) {
    // Deno's permission error. `deno task relay` cannot grant access to a path that it does not know in advance.
    if ((error as Error).name === "NotCapable") {
      throw new Error(
        `Cannot write the catalogue to ${file}: this process may not write; let the shell do it, as ${byShell}, or give ` +
          `deno run the flag --allow-write=${shellWord(file)}`,
      );
    }
    throw new Error(`Cannot write the catalogue to ${file}`, { cause: error });
  }
}

/** @param byShell the command that writes the file */
async function readCatalogue(file: string, byShell: string): Promise<unknown> {
  let bytes: Uint8Array;
  try {
    bytes = await readFile(file);
  } catch (error) {
    throw new UsageError(`Cannot compare with ${file}: it cannot be read (${(error as { code?: string }).code})`);
  }
  const text = decodeText(bytes, file);
  try {
    return JSON.parse(text);
  } catch {
    throw new UsageError(
      `Cannot compare with ${file}: it is not valid JSON; restore it from version control, or check out the ` +
        `last release and write it with "${byShell}"`,
    );
  }
}

function compared(before: unknown, after: Catalogue, file: string): BreakingChange[] {
  try {
    return compareCatalogues(before as Catalogue, after);
  } catch (error) {
    throw new UsageError(`Cannot compare with ${file}: ${(error as Error).message}`);
  }
}

const CAVEAT = "Changes to a field's meaning cannot be detected, nor those to custom checks, transforms or coercion.";

/** Formats breaking changes for a terminal. */
export function textOf(broken: readonly BreakingChange[]): string[] {
  if (broken.length === 0) return [`No breaking changes found. ${CAVEAT}`];
  const lines = broken.flatMap((change) => [
    summaryOf(change),
    `  ${change.rule === "cannot be checked" ? change.rule : `breaks the rule "${change.rule}"`}: ${change.instead}`,
  ]);
  const isOnlyUnchecked = broken.every(({ rule }) => rule === "cannot be checked");
  return isOnlyUnchecked ? [...lines, "To pass without checking these, add --allow-unchecked."] : lines;
}

function summaryOf({ event, path, what }: BreakingChange): string {
  return `${event}${path === "" ? "" : ` ${path}`}: ${what}`;
}
