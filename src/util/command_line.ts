// Builds the commands that logs, errors, findings and pages suggest, so that each runs as printed.
import { CONTROL_CHARACTERS } from "./escape.ts";
import { currentOutboxName } from "./outbox_name.ts";

/** Stands for the application's module where it is unknown. The CLI recognises it, and says what to put there. */
export const MODULE_PLACEHOLDER = "PATH/TO/outbox.ts";

/** How a command that is run in this folder and environment reaches this process's outboxes. */
export interface Invocation {
  /** The APP argument; null if the command needs none. */
  readonly module: string | null;
  /** False if this process reads the tables without an application. */
  readonly hasDeclarations: boolean;
  readonly envFiles: readonly string[];
}

/** The commands that cannot work from the tables alone. */
export const NEED_DECLARATIONS: readonly string[] = [
  "run",
  "replay",
  "backfill",
  "unblock",
  "quiet",
  "check",
  "catalogue",
];

let invocation: Invocation = { module: MODULE_PLACEHOLDER, hasDeclarations: true, envFiles: [] };

/** Records how the CLI was started. Inside an application nothing calls this, so commands show the placeholder. */
export function setInvocation(known: Invocation): void {
  invocation = known;
}

/** A word, or an option and its value. An option whose value is undefined is left out. */
export type CommandArgument = string | readonly [option: `--${string}`, value: string | number | undefined];

/**
 * A command line for the current outbox, quoted for a shell: `owed show ./outbox.ts 7 --outbox eu`. In a log record,
 * pass it as a property, because a path may contain braces.
 *
 * @param command a command's name, followed by its subcommand if it has one
 */
export function owedCommand(command: string, ...args: readonly CommandArgument[]): string {
  const { module, hasDeclarations, envFiles } = invocation;
  const app = !hasDeclarations && NEED_DECLARATIONS.includes(command) ? MODULE_PLACEHOLDER : module;
  const all: CommandArgument[] = [
    ...app === null ? [] : [app],
    ...args,
    ["--outbox", currentOutboxName()],
    ...envFiles.map((path): CommandArgument => ["--env-file", path]),
  ];
  return ["owed", command, ...all.flatMap(wordsOf)].join(" ");
}

function wordsOf(argument: CommandArgument): string[] {
  if (typeof argument === "string") return [shellWord(argument)];
  const [option, value] = argument;
  if (value === undefined) return [];
  const word = shellWord(String(value));
  // As a word of its own, such a value would be read as an option.
  return /^-./s.test(String(value)) ? [`${option}=${word}`] : [option, word];
}

/** Needs no quotes. Punctuation at its end would pass for that of the sentence, and fish expands a leading `%`. */
const PLAIN_WORD = /^(?!%)[\p{L}\p{N}_@%+:,./…-]+(?<![:,.])$/u;

/** An apostrophe inside single quotes. */
const APOSTROPHE = "'\\''";

/** The characters that let a shell run, expand or redirect something. */
const SHELL_SYNTAX = /[$`;&|<>(){}*?[!]/;

/** Output escapes control characters, and a browser copies a no-break space as a plain one. */
export const UNCOPYABLE: RegExp = new RegExp(`${CONTROL_CHARACTERS.source}|\u00a0`, "u");

/** Quotes text as one word of a POSIX shell, unless it needs no quotes. Uncopyable characters need bash or zsh. */
export function shellWord(text: string): string {
  if (PLAIN_WORD.test(text)) return text;
  const quoted = Array.from(text, (character) => {
    if (character === "'") return APOSTROPHE;
    // In fish, a backslash is an escape inside single quotes too.
    if (character === "\\") return "'\\\\'";
    return UNCOPYABLE.test(character) ? `'$'${octalOf(character)}''` : character;
  });
  return `'${quoted.join("")}'`;
}

/**
 * Rewrites a command with a stranger's value so that it runs nothing if it is copied from a line of JSON. JSON doubles
 * the backslash of a quoted apostrophe, which leaves the rest of the word outside its quotes.
 */
export function harmlessInJson(command: string): string {
  return SHELL_SYNTAX.test(command) ? command.replaceAll(APOSTROPHE, () => `'$'${octalOf("'")}''`) : command;
}

function octalOf(character: string): string {
  return Array.from(new TextEncoder().encode(character), (byte) => `\\${byte.toString(8).padStart(3, "0")}`).join("");
}
