/**
 * Parses environment files. `parseEnv` of `node:util` differs between runtimes, and silently changes what it cannot
 * read: it cuts a value off at a quote, and lets an unclosed quote swallow later lines. Either can select another
 * database.
 * @module
 */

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
  /** The numbers of the lines that are not assignments, comments or blank. */
  readonly malformedLines: readonly number[];
}

const SPACE = /[^\S\n]/.source;
const NAME = `(?:export${SPACE}+)?(?<name>[\\w.-]+)`;
// Only quoted values may span lines or contain "#".
const VALUE = /"(?<double>(?:\\"|[^"])*)"|'(?<single>[^']*)'|`(?<backtick>[^`]*)`|(?<bare>[^\s"'`#][^#\n]*)/.source;
const LINE = new RegExp(
  `${SPACE}*(?:${NAME}${SPACE}*=${SPACE}*(?:(?:${VALUE})${SPACE}*)?)?(?:#[^\\n]*)?\\n|(?<malformed>[^\\n]*\\n)`,
  "g",
);

/** Reads lines of the form `NAME=value`, with comments, quotes, `export` and any line ending. */
export function parseEnvFile(text: string): EnvFile {
  const assignments = new Map<string, Assignment>();
  const malformedLines: number[] = [];
  let line = 1;
  for (const match of `${text.replace(/\r\n?/g, "\n")}\n`.matchAll(LINE)) {
    const { name, double, single, backtick, bare, malformed } = match.groups!;
    if (malformed !== undefined) malformedLines.push(line);
    if (name !== undefined) {
      const value = double?.replaceAll("\\n", "\n") ?? single ?? backtick ?? bare?.trimEnd() ?? "";
      assignments.set(name, { value, isLiteral: single !== undefined });
    }
    line += match[0].split("\n").length - 1;
  }
  return { assignments, malformedLines };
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
