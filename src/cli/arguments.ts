import { longestMatch } from "@optique/core/constructs";
import { runParser as runCommandLine } from "@optique/core/facade";
import { formatMessage, type Message } from "@optique/core/message";
import type { Parser } from "@optique/core/parser";
import { extractCommandNames, extractOptionNames, type Usage } from "@optique/core/usage";
import { commandNames } from "./command_names.ts";
import { commands } from "./commands.ts";
import { UsageError } from "./exit_codes.ts";
import { formatMainHelp, type HelpLayout, isMainHelp } from "./help.ts";
import { didYouMean, hasColors, widthOf } from "./output.ts";
import { durationFromText } from "../util/duration.ts";
import { parseTimestamp } from "../util/instant.ts";
import { VERSION } from "../version.ts";
import { existsSync } from "node:fs";
import process from "node:process";

const MAX_TIME_WORDS = 9;

/** A parsed command with its arguments, or text to print (help, version, completion). */
export type Arguments = { readonly command: string } | { readonly shown: string };

interface CommonOptions {
  readonly envFiles: string[];
  readonly outboxes: string[];
  readonly line: string[];
}

/** Separates the options that every command takes, anywhere and repeatedly, from the rest of the command line. */
export function extractCommonOptions(args: readonly string[]): CommonOptions {
  const found: CommonOptions = { envFiles: [], outboxes: [], line: [] };
  const { envFiles, outboxes, line } = found;
  const rest = [...args];
  while (rest.length > 0 && rest[0] !== "--" && line[0] !== "completion") {
    const word = rest.shift()!;
    const flag = /^--(?:env-file|(outbox))(?:=(.*))?$/is.exec(word);
    const value = flag && (flag[2] ?? rest.shift() ?? "");
    if (value === null) line.push(word);
    else if (flag![1]) outboxes.push(...value.split(",").map((name) => name.trim()));
    else envFiles.push(value);
  }
  const isMissing = (value: string) => value === "" || value.startsWith("--");
  if (envFiles.some(isMissing)) {
    throw new UsageError("--env-file needs a path, as in --env-file .env; see owed --help");
  }
  if (outboxes.some(isMissing)) throw new UsageError("--outbox needs a name, as in --outbox eu; see owed --help");
  line.push(...rest);
  return found;
}

/**
 * Reads the command line.
 *
 * @throws {UsageError} describing the mistake and pointing to the help
 */
export function parseArguments(typed: readonly string[]): Arguments {
  const shown: string[] = [];
  const show = () => ({ shown: shown.join("\n") });
  const width = widthOf(process.stdout);
  const layout: HelpLayout = { colors: hasColors(process.stdout), ...width !== undefined && { maxWidth: width } };
  const args = withLowercaseCommand(typed);
  const complete = withCommand(args);
  const isImplicit = complete[0] !== args[0];
  if (isImplicit && isBareWord(args[0]) && !existsSync(args[0])) throw unknownCommand(args[0]);
  const usage = commands.find(({ name }) => name === complete[0])?.parser.usage ?? [];
  const line = normalizeArguments(complete, usage);
  const subcommands = subcommandsIn(usage);
  if (subcommands.length > 0 && isBareWord(line[1]) && !subcommands.includes(line[1])) {
    const hint = didYouMean(line[1], subcommands);
    throw new UsageError(`${line[0]} has no command ${JSON.stringify(line[1])}${hint}; see owed ${line[0]} --help`);
  }
  // The parser looks shells up in a plain object, so inherited names such as "constructor" would match.
  if (line[0] === "completion" && (line[1] ?? "") in {}) {
    throw new UsageError(`There is no shell ${JSON.stringify(line[1])}; see owed --help`);
  }
  const read = runCommandLine(anyCommand, "owed", line, {
    version: { value: VERSION, option: { names: ["--version"] }, onShow: show },
    help: {
      option: { names: ["-h", "--help"] },
      onShow: (_code, page) => isMainHelp(page) ? { shown: formatMainHelp(page, layout) } : show(),
    },
    completion: { command: true, onShow: show },
    ...layout,
    aboveError: "none",
    stdout: (page) => void shown.push(page),
    stderr: () => {},
    onError: (_code, error) => {
      const detail = formatMessage(error, { colors: false, quotes: true }).replaceAll(/\s*\n\s*/g, " ");
      // A mistyped command parses as APP, so the parser would blame the argument after it.
      if (isImplicit && isBareWord(args[0])) throw unknownCommand(args[0]);
      if (isImplicit && !typed[0]?.startsWith("-") && isBareWord(args[1]) && !commandNames.includes(args[1])) {
        throw unknownCommand(args[1]);
      }
      const page = commandNames.includes(line[0] ?? "") && line[0] !== "completion" ? `owed ${line[0]}` : "owed";
      throw new UsageError(
        `${detail.replace(/[.!]$/, "")}${suggestionFor(error, line[0], args[0])}; see ${page} --help`,
      );
    },
  }) as Arguments;
  // The parser ignores an APP placed before the command, which would then run on the wrong application.
  if ("command" in read && read.command !== line[0]) {
    throw new UsageError(`${read.command} is a command and comes first: owed ${read.command} ...; see owed --help`);
  }
  return read;
}

const anyCommand = longestMatch(...commands.map(({ parser }) => parser) as [Parser<"sync", unknown, unknown>]);

/** Lowercases a leading command, and reads `help [COMMAND]` as `[COMMAND] --help`. */
function withLowercaseCommand(args: readonly string[]): readonly string[] {
  const first = args[0]?.toLowerCase() ?? "";
  if (first === "help") return [...withLowercaseCommand(args.slice(1)), "--help"];
  return [...commandNames, "--help", "--version"].includes(first) ? [first, ...args.slice(1)] : args;
}

/** Whether an argument looks like a command, not like a path, URL, id or option. */
function isBareWord(argument: string | undefined): argument is string {
  return /^\p{L}[\p{L}_-]*$/u.test(argument ?? "");
}

function unknownCommand(word: string): UsageError {
  // By spelling alone, "unpause" would suggest "pause", which does the opposite.
  const hint = /^un-?pause$/i.test(word)
    ? ' (did you mean the command "resume"?)'
    : didYouMean(word, commandNames, "the command ");
  return new UsageError(
    `There is no command "${word}"${hint}; see owed --help`,
  );
}

/** Suggests the closest option, or the closest command if none was named. */
function suggestionFor(error: Message, command: string | undefined, first = ""): string {
  const wrong = error.find((term) => term.type === "optionName")?.optionName ?? "";
  const { parser } = commands.find(({ name }) => name === command) ?? {};
  const options = parser === undefined ? new Set<string>() : extractOptionNames(parser.usage);
  if (wrong.startsWith("-")) {
    return options.has(wrong) ? "" : didYouMean(wrong, [...options, "--outbox", "--help", "--version"]);
  }
  if (wrong !== "" && ["pause", "resume", "backfill"].includes(command ?? "")) {
    return " (name a receiver with --receiver KEY)";
  }
  return first === command || first.startsWith("-") ? "" : didYouMean(first, commandNames, "the command ");
}

/** Inserts the default command, `run`, except while the shell is completing the first word. */
function withCommand(args: readonly string[], isCompleting = false): readonly string[] {
  const [first, ...rest] = args;
  if (first === "completion") return [first, ...rest.slice(0, 1), ...withCommand(rest.slice(1), true)];
  if (commandNames.includes(first ?? "") || ["--help", "-h", "--version"].includes(first ?? "")) return args;
  if (isCompleting && rest.length === 0 && !first?.startsWith("-")) return args;
  return ["run", ...args];
}

/**
 * Lowercases a command's subcommand and option names, and joins unquoted times such as `--since 30 days`. Other values
 * are unchanged. `line` begins with the command.
 */
function normalizeArguments(line: readonly string[], usage: Usage): string[] {
  const metavars = new Map([["--help", undefined], ...optionsIn(usage)]);
  const rest = [...line];
  const normalized = rest.splice(0, 1);
  if (subcommandsIn(usage).includes(rest[0]?.toLowerCase() ?? "")) normalized.push(rest.shift()!.toLowerCase());
  while (rest.length > 0 && rest[0] !== "--") {
    const word = rest.shift()!.replace(
      /^--[^=]+/,
      (name) => metavars.has(name.toLowerCase()) ? name.toLowerCase() : name,
    );
    normalized.push(word);
    const metavar = metavars.get(word);
    if (metavar === undefined || rest.length === 0) continue;
    normalized.push(rest.splice(0, /DURATION|TIME/.test(metavar) ? wordsOfTime(rest) : 1).join(" "));
  }
  return [...normalized, ...rest];
}

/** The names of a command's subcommands. */
function subcommandsIn(usage: Usage): string[] {
  return [...extractCommandNames(usage.slice(1))];
}

function optionsIn(usage: Usage): [name: string, metavar: string | undefined][] {
  return usage.flatMap((term): ReturnType<typeof optionsIn> => {
    if (term.type === "option") return term.names.map((name) => [name, term.metavar]);
    return "terms" in term ? optionsIn(term.terms.flat()) : [];
  });
}

/** The length of the longest prefix that is a duration or timestamp, or 1. */
function wordsOfTime(words: readonly string[]): number {
  for (let count = Math.min(words.length, MAX_TIME_WORDS); count > 1; count--) {
    const text = words.slice(0, count).join(" ");
    if (durationFromText(text.replace(/ ago$/i, "")) ?? parseTimestamp(text)) return count;
  }
  return 1;
}
