/** Finds the statements in an SQL text that begin or end a transaction, or set a savepoint. */

/** The dialects differ in how they quote names and whether comments nest. */
export type Dialect = "postgres" | "sqlite" | "mysql";

/** A statement that begins or ends a transaction. `COMMIT AND CHAIN` does both. */
export interface Boundary {
  /** Its leading keywords, as written. */
  readonly command: string;
  readonly begins: boolean;
  readonly ends: boolean;
}

/** A cheap pre-check that lets most texts skip the scan. */
const CANDIDATE = /(?:^|[;\r\n]|\*\/)[^\S\r\n]*(?:begin|start|commit|end|abort|prepare|rollback)\b/i;

/** MySQL commits the open transaction before it runs one of these, even if the statement then fails. */
const IMPLICIT_COMMIT = new RegExp(
  "^(?:(?:create|drop)\\s+(?!temporary\\b|prepare\\b)\\w+|lock\\s+tables?|set\\s+password|" +
    "(?:alter|truncate|rename|grant|revoke|analyze|optimize|repair|check|flush|install|uninstall)\\b)",
  "i",
);
const COMMIT_CANDIDATE =
  /\b(?:create|drop|lock|password|alter|truncate|rename|grant|revoke|analyze|optimize|repair|check|flush|(?:un)?install)\b/i;

/** Statements that may set a savepoint. On MySQL, a procedure or a prepared statement can set one for its caller. */
const SAVEPOINTS: Record<Dialect, RegExp> = {
  postgres: /\bsavepoint\b/i,
  sqlite: /\bsavepoint\b/i,
  mysql: /(?<![a-z_])(?:savepoint|call|execute)\b/i,
};

const COMMAND = /^(?:begin|start\s+transaction|commit|end|abort|prepare\s+transaction|rollback)\b/i;

/** What may follow a command. Anything else, as in `begin desc`, is a fragment of another statement. */
const OPTIONS =
  /^\s*(?:$|[?\0]|(?:work|transaction|and|isolation|read|not?|with|release|deferr\w+|immediate|exclusive)\b)/i;

/** Opens an unquoted body of statements, whose END is not the transaction's. */
const BODIES: readonly RegExp[] = [
  /^create\s+(?:temp\w*\s+)?trigger\b[^]*\bbegin\s+(?:select|insert|update|delete|replace|with|values)\b/i,
  /^create\s+(?:or\s+replace\s+)?(?:function|procedure)\b[^]*\bbegin\s+atomic\b(?!\s+end$)/i,
];

/** The start of a comment, string or quoted name. */
const OPENERS: Record<Dialect, RegExp> = {
  postgres: /--|\/\*|['"]|(?<![\w$\x80-\uffff])(?:e'|\$(?!\d)[\w\x80-\uffff]*\$)/gi,
  sqlite: /--|\/\*|['"`[]/g,
  // The server runs the content of a comment that starts with `/*!`.
  mysql: /--(?=\s)|#|\/\*(?!!)|['"`]/g,
};

/** The first command in an SQL text that begins or ends a transaction, if any. */
export function boundaryIn(text: string, dialect: Dialect = "postgres"): string | undefined {
  return boundariesIn(text, dialect)[0]?.command;
}

/** The boundaries of a text that runs in an open transaction, in order. Write a template's values as `?`. */
export function boundariesIn(text: string, dialect: Dialect = "postgres"): Boundary[] {
  if (!CANDIDATE.test(text)) return [];
  const found: Boundary[] = [];
  const statements = statementsIn(text, dialect);
  let isInBody = false;
  for (const [index, statement] of statements.entries()) {
    if (isInBody) {
      isInBody = !/^end$/i.test(statement);
      continue;
    }
    isInBody = BODIES.some((body) => body.test(statement));
    const command = COMMAND.exec(statement)?.[0];
    if (command === undefined) continue;
    const options = statement.slice(command.length);
    if (!OPTIONS.test(options) || /\bto\b/i.test(options)) continue;
    const ends = !/^(?:begin|start)/i.test(command);
    // A redundant BEGIN does nothing. It matters only at the start, where it announces a nested transaction.
    if (!ends && index > 0 && found.length === 0) continue;
    found.push({ command, ends, begins: !ends || /\band\s+chain$/i.test(options) });
  }
  return found;
}

/** The first command that makes MySQL commit the open transaction implicitly, such as DDL or a second BEGIN. */
export function implicitCommitIn(text: string): string | undefined {
  if (!COMMIT_CANDIDATE.test(text) && !CANDIDATE.test(text)) return undefined;
  for (const statement of statementsIn(text, "mysql")) {
    const [boundary] = boundariesIn(statement, "mysql");
    if (boundary?.ends) return undefined;
    const command = boundary?.command ?? IMPLICIT_COMMIT.exec(statement)?.[0];
    if (command !== undefined) return command;
  }
  return undefined;
}

/** Whether any statement in an SQL text may set a savepoint. */
export function maySetSavepoint(text: string, dialect: Dialect = "postgres"): boolean {
  const keyword = SAVEPOINTS[dialect];
  return keyword.test(text) && statementsIn(text, dialect).some((statement) => statement.search(keyword) === 0);
}

function statementsIn(text: string, dialect: Dialect): string[] {
  const bare = withoutQuoted(text, dialect);
  const statements = (dialect === "mysql" ? bare.replaceAll(/\/\*!\d*|\*\//g, " ") : bare).split(";");
  return statements.map((part) => part.trim()).filter(Boolean);
}

/** Replaces comments with a space, and strings and quoted names with `?`. */
function withoutQuoted(text: string, dialect: Dialect): string {
  let result = "";
  for (let position = 0;;) {
    const match = search(OPENERS[dialect], text, position);
    if (match === null) return result + text.slice(position);
    const [opener] = match;
    result += text.slice(position, match.index) + (opener === "--" || opener === "#" || opener === "/*" ? " " : " ? ");
    position = endOfQuoted(text, opener, match.index + opener.length, dialect);
  }
}

/** Loops over delimiters, because one pattern for a whole literal overflows the stack on megabytes of text. */
function endOfQuoted(text: string, opener: string, start: number, dialect: Dialect): number {
  if (opener === "--" || opener === "#") {
    return search(dialect === "postgres" ? /[\r\n]/g : /\n/g, text, start)?.index ?? text.length;
  }
  if (dialect === "mysql" && (opener === "'" || opener === '"')) {
    const delimiters = /\\[^]|['"]/g;
    for (let match = search(delimiters, text, start); match !== null; match = delimiters.exec(text)) {
      if (match[0] === opener) return delimiters.lastIndex;
    }
    return text.length;
  }
  if (opener === "/*" || opener.toLowerCase() === "e'") {
    const delimiters = opener !== "/*" ? /\\[^]|''?/g : dialect === "postgres" ? /\/\*|\*\//g : /\*\//g;
    let depth = 1;
    for (let match = search(delimiters, text, start); match !== null; match = delimiters.exec(text)) {
      if (match[0] === "/*") depth++;
      else if ((match[0] === "*/" || match[0] === "'") && --depth === 0) return delimiters.lastIndex;
    }
    return text.length;
  }
  const end = text.indexOf(opener === "[" ? "]" : opener, start);
  return end === -1 ? text.length : end + opener.length;
}

function search(pattern: RegExp, text: string, start: number): RegExpExecArray | null {
  pattern.lastIndex = start;
  return pattern.exec(text);
}
