/**
 * Reads environment files with the runtime's parser, and expands their references.
 * @module
 */
import { parseEnv } from "node:util";

/** A variable's value as written, without its quotes. */
export interface Assignment {
  readonly value: string;
  /** Whether it was in single quotes, which turn off expansion. */
  readonly isLiteral: boolean;
}

/** The contents of an environment file. */
export interface EnvFile {
  /** The last assignment to each name. */
  readonly assignments: ReadonlyMap<string, Assignment>;
  /** The numbers of the lines that the parser skipped, other than comments and blank lines. */
  readonly malformedLines: readonly number[];
}

/** Reads lines of the form `NAME=value`, with comments, quotes, `export` and any line ending. */
export function parseEnvFile(saved: string): EnvFile {
  // Without the trimming, Node and Deno take the next line as the value of `NAME= `.
  const lines = saved.split(/\r*\n|\r/).map((line) => line.trimEnd());
  const text = lines.join("\n");
  const assignments = new Map<string, Assignment>();
  for (const [name, value = ""] of Object.entries(parseEnv(text))) {
    const isWrittenAs = (written: string): boolean =>
      new RegExp(`(^|\\s)${RegExp.escape(name)}\\s*=\\s*${RegExp.escape(written)}`).test(text);
    const hasOpenQuote = /^["'`]/.test(value) && isWrittenAs(value);
    if (/^[\w.-]+$/.test(name) && !hasOpenQuote) assignments.set(name, { value, isLiteral: isWrittenAs(`'${value}'`) });
  }
  // The parser skips lines silently, and a lost OWED_SCHEMA would select other tables.
  const continued = new Set(assignments.values().flatMap(({ value }) => value.split("\n").slice(1)));
  const endsValue = (line: string): boolean => {
    const [, rest = "", quote] = /^(.*?)(["'`])\s*(#.*)?$/.exec(line) ?? [];
    return quote !== undefined && !rest.includes(quote) && continued.has(rest);
  };
  const isRead = (line: string): boolean =>
    /^\s*(#|$)/.test(line) || assignments.has(/^\s*(?:export +)?([\w.-]+)\s*[=:]/.exec(line)?.[1] ?? "") ||
    continued.has(line) || endsValue(line);
  return { assignments, malformedLines: lines.flatMap((line, index) => isRead(line) ? [] : index + 1) };
}

/** A variable's value after expansion. */
export interface Expanded {
  readonly value: string;
  /** Whether a `${...}` was left as written, because it names no variable that is set. */
  readonly isIncomplete: boolean;
}

/**
 * Returns a file's variables, with `${NAME}` expanded.
 *
 * @param inherited looks a name up in the environment, which wins over the file
 * @param earlier the variables of earlier files
 */
export function expandVariables(
  { assignments }: EnvFile,
  inherited: (name: string) => string | undefined,
  earlier: ReadonlyMap<string, Expanded> = new Map(),
): Map<string, Expanded> {
  const expand = (name: string, outer: readonly string[]): Expanded | undefined => {
    const assignment = assignments.get(name);
    if (assignment === undefined || outer.includes(name)) return earlier.get(name);
    let isIncomplete = false;
    const resolve = (reference: string, inner: string): string => {
      const set = /^\w+$/.test(inner) && inherited(inner);
      if (set) return set;
      const found = expand(inner, [...outer, name]);
      isIncomplete ||= found?.isIncomplete ?? true;
      return found?.value ?? reference;
    };
    const value = assignment.isLiteral ? assignment.value : assignment.value.replace(/\$\{([^}]+)\}/g, resolve);
    return { value, isIncomplete };
  };
  return new Map(assignments.keys().map((name) => [name, expand(name, [])!]));
}

const BUN_REFERENCE = /\\\$|\$(?<bare>\w+)|\$\{(?<braced>\w+)(?::-(?<fallback>(?:\$\{\w+\}|[^}])*))?\}/g;

/**
 * Returns a file's variables as Bun expands them when it loads the file itself: with `$NAME` and `${NAME:-default}`
 * too, inside any quotes, and with nothing in place of an unknown name.
 *
 * @param loaded looks a name up in the environment that Bun has filled
 */
export function expandAsBun(
  { assignments }: EnvFile,
  loaded: (name: string) => string | undefined,
): Map<string, string> {
  const expand = (value: string, ownName: string): string =>
    value.replace(BUN_REFERENCE, (reference, bare, braced, fallback = "") => {
      if (reference === "\\$") return "$";
      const name = bare ?? braced;
      // Looking up a variable's own name would make a value from the shell pass for the file's.
      return name === ownName ? reference : loaded(name) ?? expand(fallback, ownName);
    });
  return new Map([...assignments].map(([name, { value }]) => [name, expand(value, name)]));
}
