/**
 * The one place that reads users' SQL: it finds transaction boundaries, savepoints and writes. A text may hold
 * comments, strings and several statements, so a pattern applied to it directly would miss commands or invent them.
 */

/** Whose SQL a text is. The databases differ in how they quote names and whether comments nest. */
export type DatabaseKind = "postgres" | "sqlite" | "mysql";

/** A statement that begins or ends a transaction. `COMMIT AND CHAIN` does both. */
export interface Boundary {
  /** Its leading keywords, as written. */
  readonly command: string;
  readonly begins: boolean;
  readonly ends: boolean;
}

/** A statement that sets a savepoint or rolls back to one. */
export interface SavepointCommand {
  readonly action: "set" | "rollback";
  /** Equal for every spelling of one savepoint's name. */
  readonly key: string;
}

/** A cheap pre-check that lets most texts skip the scan. */
const CANDIDATE = /(?:^|[;\r\n]|\*\/|\/\*!\d*)[^\S\r\n]*(?:begin|start|commit|end|abort|prepare|rollback)\b/i;

/** MySQL commits the open transaction before it runs one of these, even if the statement then fails. */
const IMPLICIT_COMMIT = new RegExp(
  "^(?:(?:create|drop)\\s+(?!temporary\\b|prepare\\b)\\w+|lock\\s+tables?|set\\s+password|" +
    "(?:alter|truncate|rename|grant|revoke|analyze|optimize|repair|check|flush|install|uninstall)\\b)",
  "i",
);
const COMMIT_CANDIDATE =
  /\b(?:create|drop|lock|password|alter|truncate|rename|grant|revoke|analyze|optimize|repair|check|flush|(?:un)?install)\b/i;

/** Statements that may set a savepoint. On MySQL, a procedure or a prepared statement can set one for its caller. */
const SAVEPOINTS: Record<DatabaseKind, RegExp> = {
  postgres: /\bsavepoint\b/i,
  sqlite: /\bsavepoint\b/i,
  mysql: /(?<![a-z_])(?:savepoint|call|execute)\b/i,
};

const SAVEPOINT_COMMAND = /^(?:(savepoint)|rollback\s+(?:work\s+)?to(?:\s+savepoint)?)\s+([^]+)/i;

/**
 * Matches the start of a write statement, capturing no values. Does not match fragments such as "deleted_at is null",
 * an upsert's "update set", or "for update".
 */
const POSTGRES_WRITE =
  /^(?:with\b[^]*?\b)?((?:insert\s+into|delete\s+from|merge\s+into|(?<!\b(?:for|key)\s+)update(?!\s+set\b)|truncate|call|copy)\b(?:\s+\w+)?)/i;

const SQLITE_READ = /^(?:select|values|explain|with(?![^]*\b(?:into|update|delete)\b))\b/i;
const SQLITE_STANDALONE = /^(?:pragma|vacuum|attach|detach|begin|commit|end|rollback|savepoint|release)\b/i;

const PRIVILEGE_CHANGE = /\b(?:role|authorization|read[\s_]+only|transaction_read_only)\b/i;

/** Longer SQL is not searched for role changes. */
const MAX_ROLE_SCAN_LENGTH = 10_000;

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
const OPENERS: Record<DatabaseKind, RegExp> = {
  postgres: /--|\/\*|['"]|(?<![\w$\x80-\uffff])(?:e'|\$(?!\d)[\w\x80-\uffff]*\$)/gi,
  sqlite: /--|\/\*|['"`[]/g,
  // The server runs the content of a comment that starts with `/*!`.
  mysql: /--(?=\s)|#|\/\*(?!!)|['"`]/g,
};

/** The first command in an SQL text that begins or ends a transaction, if any. */
export function boundaryIn(text: string, dialect: DatabaseKind = "postgres"): string | undefined {
  return boundariesIn(text, dialect)[0]?.command;
}

/** The boundaries of a text that runs in an open transaction, in order. Write a template's values as `?`. */
export function boundariesIn(text: string, dialect: DatabaseKind = "postgres"): Boundary[] {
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
export function maySetSavepoint(text: string, dialect: DatabaseKind = "postgres"): boolean {
  const keyword = SAVEPOINTS[dialect];
  return keyword.test(text) && statementsIn(text, dialect).some((statement) => statement.search(keyword) === 0);
}

/** The statements of a MySQL text that set a savepoint or roll back to one, in order. */
export function savepointCommandsIn(text: string): SavepointCommand[] {
  if (!/savepoint|rollback/i.test(text)) return [];
  return statementsIn(text, "mysql", asWord).flatMap((statement): SavepointCommand[] => {
    const [, sets, name] = SAVEPOINT_COMMAND.exec(statement) ?? [];
    return name === undefined ? [] : [{ action: sets ? "set" : "rollback", key: name.toLowerCase() }];
  });
}

/** Whether MySQL may answer a text with a list of results: it has several statements, or calls a procedure. */
export function mayHaveSeveralResults(text: string): boolean {
  if (!/;|call\b/i.test(text)) return false;
  return statementsIn(text, "mysql").some((statement, index) => index > 0 || /^call\b/i.test(statement));
}

/** Whether a text only begins a transaction, without options such as an isolation level. */
export function isPlainBegin(text: string, dialect: DatabaseKind): boolean {
  return /^(?:begin|start\s+transaction)$/i.test(statementsIn(text, dialect).join(";"));
}

/** The first words of the first statement in a Postgres text that changes rows, such as "insert into orders". */
export function writeIn(text: string): string | undefined {
  return statementsIn(text, "postgres").map((statement) => POSTGRES_WRITE.exec(statement)?.[1]).find(Boolean);
}

/**
 * Whether a Postgres text may change the role or make the transaction read-only. Strings count too, because
 * `set_config('role', ...)` and the body of a DO block can do both.
 */
export function mayChangePrivileges(text: string): boolean {
  return text.length <= MAX_ROLE_SCAN_LENGTH && PRIVILEGE_CHANGE.test(text);
}

/** What a SQLite text does. A "standalone" one cannot be wrapped in a transaction. */
export type SqliteAccess = "read" | "write" | "standalone";

/** Classifies a SQLite text. Unrecognised statements count as writes. */
export function sqliteAccessOf(text: string): SqliteAccess {
  const firstChange = statementsIn(text, "sqlite").find((statement) => !SQLITE_READ.test(statement));
  if (firstChange === undefined) return "read";
  return SQLITE_STANDALONE.test(firstChange) ? "standalone" : "write";
}

/** Gives the text that replaces a string or a quoted name. Its argument includes the quotes. */
type Mask = (quoted: string) => string;

/** A {@linkcode Mask} that keeps names: it drops the quotes, and escapes what an unquoted name cannot contain. */
function asWord(quoted: string): string {
  if (quoted.startsWith("'")) return "?";
  return quoted.slice(1, -1).replace(/[^\w$\x80-\uffff]/g, (character) => `%${character.charCodeAt(0)}%`);
}

/** Splits a text into statements, after removing comments and masking quoted text, where a semicolon means nothing. */
function statementsIn(text: string, dialect: DatabaseKind, mask: Mask = () => "?"): string[] {
  const bare = withoutQuoted(text, dialect, mask);
  const statements = (dialect === "mysql" ? bare.replaceAll(/\/\*!\d*|\*\//g, " ") : bare).split(";");
  return statements.map((part) => part.trim()).filter(Boolean);
}

/** Replaces comments with a space, and masks strings and quoted names. */
function withoutQuoted(text: string, dialect: DatabaseKind, mask: Mask): string {
  let result = "";
  for (let position = 0;;) {
    const match = search(OPENERS[dialect], text, position);
    if (match === null) return result + text.slice(position);
    const [opener] = match;
    const end = endOfQuoted(text, opener, match.index + opener.length, dialect);
    const isComment = opener === "--" || opener === "#" || opener === "/*";
    result += text.slice(position, match.index) + (isComment ? " " : ` ${mask(text.slice(match.index, end))} `);
    position = end;
  }
}

/**
 * The position at which the comment, string or quoted name that `opener` began is over. Loops over delimiters, because
 * one pattern for a whole literal overflows the stack on megabytes of text.
 */
function endOfQuoted(text: string, opener: string, start: number, dialect: DatabaseKind): number {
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
