/**
 * Loads environment files: those named with `--env-file`, or else those that the runtime gives an application.
 * @module
 */
import { spawnSync } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { basename } from "node:path";
import process from "node:process";
import { shellWord } from "../util/command_line.ts";
import { mayRead, maySet, readVariable } from "../util/environment.ts";
import { decodeText } from "./decode_text.ts";
import { type EnvFile, expandAsBun, type Expanded, expandVariables, parseEnvFile } from "./env_syntax.ts";
import { UsageError } from "./exit_codes.ts";
import { printNotice } from "./output.ts";

const SELECTS_DATABASE = /^(DATABASE_URL|OWED_SCHEMA|OWED_PREFIX|TURSO_AUTH_TOKEN|PG[A-Z]+)$/;
/** Drivers connect by these when an application passes them no URL. */
const POSTGRES_ADDRESS = ["PGHOST", "PGDATABASE"];

let hasNamedFiles = false;

/** Sets the variables that the environment lacks. Later files override earlier ones. */
export function loadEnvFiles(paths: readonly string[]): void {
  hasNamedFiles = paths.length > 0;
  if (hasNamedFiles) loadNamedFiles(paths);
  else if (isBunAsNode() && conventionalFiles().length > 0) loadBunFiles();
}

/** Warns if an application that opens its own database was loaded without the URL in its environment file. */
export function warnOfUnloadedUrl(): void {
  const path = readVariable("DATABASE_URL") ? undefined : fileNamingDatabase();
  if (path === undefined) return;
  printNotice(
    `owed: warning: DATABASE_URL is not set; if the application needs the one in ${path}, pass --env-file ${path}`,
  );
}

/** Warns, after an application has failed to load, of the environment files whose variables it did not get. */
export function warnOfUnreadFiles(): void {
  // A user who has named a file has chosen among them, and the others may be a developer's.
  const unread = hasNamedFiles ? [] : conventionalFiles().filter(hasUnsetVariable).map(({ path }) => path);
  const hasUrl = (path: string): boolean => !readVariable("DATABASE_URL") && path === fileNamingDatabase();
  if (unread.every(hasUrl)) return warnOfUnloadedUrl();
  unread.reverse(); // the last flag wins
  printNotice(
    `owed: warning: variables in ${unread.join(" and ")} are not set; if the application needs them, pass ` +
      unread.map((path) => `--env-file ${shellWord(path)}`).join(" "),
  );
}

/** Whether naming the file would change anything. The runtime or the shell may have loaded it. */
function hasUnsetVariable({ variables }: ConventionalFile): boolean {
  return [...variables].some(([name, value]) => maySet(name) && !readVariable(name) && readVariable(name) !== value);
}

/** The environment file in the working directory that sets `DATABASE_URL`, whether or not it was loaded. */
export function fileNamingDatabase(): string | undefined {
  return conventionalFiles().find(({ variables }) => variables.get("DATABASE_URL"))?.path;
}

function loadNamedFiles(paths: readonly string[]): void {
  // Bun has already put its own files into the environment. They must not override a file that the user named.
  const preloaded = hasBunLoadedFiles() ? conventionalFiles() : [];
  const inherited = (name: string): string | undefined => {
    const value = readVariable(name);
    return preloaded.some(({ variables }) => variables.get(name) === value) ? undefined : value;
  };
  let variables = new Map<string, Expanded>();
  for (const path of paths) {
    variables = new Map([...variables, ...expandVariables(readNamedFile(path), inherited, variables)]);
  }
  for (const [name, { value, isIncomplete }] of variables) {
    if (readVariable(name) === value) continue;
    if (maySet(name) && !inherited(name)) {
      if (isIncomplete) reportIncomplete(name, value);
      process.env[name] = value;
    } else if (selectsDatabase(name, value)) {
      const reason = maySet(name) ? "is already set" : "is not covered by Deno's --allow-env";
      printNotice(`owed: warning: ${name} ${reason}, so its value in --env-file is ignored`);
    }
  }
  for (const file of preloaded) warnOfRemainingSettings(file, variables);
}

/** Another variable may be a template that the application fills, or one that it never reads. */
function reportIncomplete(name: string, value: string): void {
  // The reference itself may be part of a password.
  const problem = `${name} in --env-file has a \${...} that names no variable that is set; set that variable, or put ` +
    `the value in single quotes to keep it as written`;
  if (selectsDatabase(name, value)) throw new UsageError(`Cannot choose a database: ${problem}`);
  printNotice(`owed: warning: ${problem}`);
}

/** Warns if a file that Bun loaded still has a say in the database, because the named files do not override it. */
function warnOfRemainingSettings({ path, variables }: ConventionalFile, named: ReadonlyMap<string, unknown>): void {
  const remaining = [...variables]
    .filter(([name, value]) => !named.has(name) && readVariable(name) === value && selectsDatabase(name, value))
    .map(([name]) => name);
  if (remaining.length === 0) return;
  printNotice(
    `owed: warning: this command takes ${remaining.join(", ")} from ${path}, which Bun loads too; if the application ` +
      `uses that, set it in your --env-file, or start Bun with --no-env-file`,
  );
}

/** Applications also keep database URLs under names of their own. */
function selectsDatabase(name: string, value: string): boolean {
  return SELECTS_DATABASE.test(name) || /^(postgres|mysql|libsql|file)\w*:/i.test(value);
}

/** Shells put their own words before the name, so this tries every word that has more text after it. */
function maySelectDatabase(malformedLine: string): boolean {
  const candidates = malformedLine.trim().matchAll(/\b(\w+)(?=[\s=:"'`]+(\w*:?))/g);
  return candidates.some(([, name, valueStart]) => selectsDatabase(name!, valueStart!));
}

function readNamedFile(path: string): EnvFile {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    throw new UsageError(`Cannot read --env-file ${path}: ${(error as Error).message}`);
  }
  const text = decodeText(bytes, `--env-file ${path}`);
  const file = parseEnvFile(text);
  if (file.assignments.size === 0 && file.malformedLines.length > 0) {
    throw new UsageError(`Cannot use --env-file ${path}: expected UTF-8 lines of the form NAME=value`);
  }
  const lines = text.split(/\r\n?|\n/);
  for (const number of file.malformedLines) {
    // The line itself may hold a secret.
    const problem = `line ${number} of ${path}: expected NAME=value, with matching quotes if any`;
    if (maySelectDatabase(lines[number - 1]!)) throw new UsageError(`Cannot choose a database: ${problem}`);
    printNotice(`owed: warning: ignored ${problem}`);
  }
  return file;
}

/** `bun run --bun` and `bunx --bun` start Bun under the name `node`, which turns off its loading of `.env`. */
function isBunAsNode(): boolean {
  return process.versions.bun !== undefined && basename(process.argv0, ".exe") === "node";
}

function hasBunLoadedFiles(): boolean {
  return process.versions.bun !== undefined && !isBunAsNode();
}

function loadBunFiles(): void {
  const variables = environmentOfBun();
  const added = Object.keys(variables).filter((name) => process.env[name] === undefined);
  // Take the database from the files only if none is in use yet. The current one may hold owed deliveries, and the
  // files may be a developer's.
  const setsDatabase = added.includes("DATABASE_URL");
  const address = POSTGRES_ADDRESS.find(readVariable);
  if (setsDatabase && variables.DATABASE_URL !== "" && address !== undefined) {
    const path = fileNamingDatabase() ?? ".env";
    throw new UsageError(
      `Cannot choose a database: ${address} is set, and ${path} sets DATABASE_URL. To use that URL, pass ` +
        `--env-file ${path}; otherwise remove it from the file`,
    );
  }
  const ignored = setsDatabase ? [] : added.filter((name) => SELECTS_DATABASE.test(name));
  const loaded = added.filter((name) => !ignored.includes(name));
  for (const name of loaded) process.env[name] = variables[name];
  if (loaded.length > 0) printNotice(`owed: loaded ${loaded.join(", ")} from .env files`);
  if (ignored.length > 0) {
    printNotice(`owed: ignored ${ignored.join(", ")} in .env files to keep the current database; see --env-file`);
  }
}

/** Asks Bun itself, so that file order, expansion and bunfig.toml apply exactly as for the application. */
function environmentOfBun(): Record<string, string> {
  // Scripts that bunfig.toml preloads may print, or keep the process alive.
  const script = "console.log('\\n' + JSON.stringify(['environment', process.env])); process.exit()";
  const { stdout } = spawnSync(process.execPath, ["--eval", script], { encoding: "utf8", env: process.env });
  const [line] = /^\["environment",[^\n]*/m.exec(stdout ?? "") ?? [];
  if (line !== undefined) return JSON.parse(line)[1];
  printNotice("owed: warning: Bun could not load the .env files; name one with --env-file");
  return {};
}

interface ConventionalFile {
  readonly path: string;
  readonly variables: ReadonlyMap<string, string>;
}

/** The readable files that Bun and most frameworks load, highest priority first. */
function conventionalFiles(): ConventionalFile[] {
  const mode = readVariable("NODE_ENV") || "development";
  return [`.env.${mode}.local`, ".env.local", `.env.${mode}`, ".env"].filter(mayRead).flatMap((path) => {
    try {
      // Secret managers mount named pipes, where a read would block.
      return statSync(path).isFile() ? { path, variables: variablesIn(path) } : [];
    } catch {
      return []; // the user did not ask for this file
    }
  });
}

function variablesIn(path: string): ReadonlyMap<string, string> {
  // Not `decodeText`: the runtime loads a file with invalid bytes too.
  const file = parseEnvFile(new TextDecoder().decode(readFileSync(path)));
  if (hasBunLoadedFiles()) return expandAsBun(file, readVariable);
  return new Map(expandVariables(file, readVariable).entries().map(([name, { value }]) => [name, value]));
}
