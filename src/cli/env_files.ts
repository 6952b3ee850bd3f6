/**
 * Loads environment files: those named with `--env-file`, or else those that the runtime gives an application.
 * @module
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, statSync } from "node:fs";
import { basename, resolve } from "node:path";
import process from "node:process";
import { parseEnv } from "node:util";
import { mayRead, readVariable } from "../util/environment.ts";
import { decodeText } from "./decode_text.ts";
import { UsageError } from "./exit_codes.ts";
import { printNotice } from "./output.ts";

type Variables = Record<string, string>;

/** The default database, in the working directory. */
export const DEFAULT_FILE = "owed.db";
const SELECTS_DATABASE = /^(DATABASE_URL|OWED_SCHEMA|OWED_PREFIX|TURSO_AUTH_TOKEN|PG[A-Z]+)$/;

/** Sets the variables that the environment lacks. Later files override earlier ones. */
export function loadEnvFiles(paths: readonly string[]): void {
  if (paths.length > 0) loadNamedFiles(paths);
  else if (isBunAsNode() && conventionalFiles().length > 0) loadBunFiles();
}

/** Warns if an environment file in the working directory names a database other than the default. */
export function warnOfUnusedDatabase(): void {
  const unused = conventionalFiles().find(({ variables: { DATABASE_URL } }) => !isDefault(DATABASE_URL));
  if (unused === undefined) return;
  printNotice(
    `relay: warning: ${unused.path} names another database than ${DEFAULT_FILE}, which this command uses; pass ` +
      `--env-file ${unused.path} to use that one, or set DATABASE_URL=file:${DEFAULT_FILE}`,
  );
}

function loadNamedFiles(paths: readonly string[]): void {
  // Bun has already put its own files into the environment. They must not override a file that the user named.
  const preloaded = process.versions.bun && !isBunAsNode() ? conventionalFiles() : [];
  const inherited = (name: string): string | undefined =>
    preloaded.some((file) => file.variables[name] === process.env[name] && name in file.variables)
      ? undefined
      : readVariable(name);
  const variables: Variables = {};
  for (const path of paths) Object.assign(variables, readEnvFile(path, variables, inherited));
  for (const [name, value] of Object.entries(variables)) {
    const current = inherited(name);
    if (!current) {
      process.env[name] = value;
    } else if (current !== value && SELECTS_DATABASE.test(name)) {
      printNotice(`relay: warning: ${name} is already set, so its value in --env-file is ignored`);
    }
  }
}

/** `bun run --bun` and `bunx --bun` start Bun under the name `node`, which turns off its loading of `.env`. */
function isBunAsNode(): boolean {
  return process.versions.bun !== undefined && basename(process.argv0, ".exe") === "node";
}

function loadBunFiles(): void {
  const variables = environmentOfBun();
  const added = Object.keys(variables).filter((name) => process.env[name] === undefined);
  // A deployment that has a database keeps it: it may hold owed deliveries, and the files may be a developer's.
  const setsDatabase = added.includes("DATABASE_URL") &&
    (!existsSync(DEFAULT_FILE) || isDefault(variables.DATABASE_URL));
  const ignored = setsDatabase ? [] : added.filter((name) => SELECTS_DATABASE.test(name));
  const loaded = added.filter((name) => !ignored.includes(name));
  for (const name of loaded) process.env[name] = variables[name];
  if (loaded.length > 0) printNotice(`relay: loaded ${loaded.join(", ")} from .env files`);
  if (ignored.length > 0) {
    printNotice(`relay: ignored ${ignored.join(", ")} in .env files to keep the current database; see --env-file`);
  }
}

/** Asks Bun itself, so that file order, expansion and bunfig.toml apply exactly as for the application. */
function environmentOfBun(): Variables {
  // Scripts that bunfig.toml preloads may print, or keep the process alive.
  const script = "console.log('\\n' + JSON.stringify(['environment', process.env])); process.exit()";
  const { stdout } = spawnSync(process.execPath, ["--eval", script], { encoding: "utf8", env: process.env });
  const [line] = /^\["environment",[^\n]*/m.exec(stdout ?? "") ?? [];
  if (line !== undefined) return JSON.parse(line)[1];
  printNotice("relay: warning: Bun could not load the .env files; name one with --env-file");
  return {};
}

/** The readable files that Bun and most frameworks load, highest priority first. */
function conventionalFiles(): { path: string; variables: Variables }[] {
  const mode = readVariable("NODE_ENV") || "development";
  return [`.env.${mode}.local`, ".env.local", `.env.${mode}`, ".env"].filter(mayRead).flatMap((path) => {
    try {
      // Secret managers mount named pipes, where a read would block.
      return statSync(path).isFile() ? { path, variables: readEnvFile(path) } : [];
    } catch {
      return []; // the user did not ask for this file
    }
  });
}

/** Parses a file and expands `${NAME}` outside single quotes. Unknown names are left as written. */
function readEnvFile(path: string, earlier: Variables = {}, inherited = readVariable): Variables {
  let text: string;
  try {
    text = decodeText(readFileSync(path)).replace(/\r\n?/g, "\n");
  } catch (error) {
    throw new UsageError(`Cannot read --env-file ${path}: ${(error as Error).message}`);
  }
  const parsed = parseEnv(text) as Variables;
  const names = Object.keys(parsed).filter((name) => /^[\w.-]+$/.test(name));
  if (names.length === 0 && /^\s*[^\s#]/m.test(text)) {
    throw new UsageError(`Cannot use --env-file ${path}: expected lines of the form NAME=value`);
  }
  const expand = (name: string, outer: readonly string[]): string | undefined => {
    if (!names.includes(name) || outer.includes(name)) return earlier[name];
    const value = parsed[name]!;
    if (text.includes(`'${value}'`)) return value;
    return value.replace(/\$\{(\w+)\}/g, (all, inner) => inherited(inner) || (expand(inner, [...outer, name]) ?? all));
  };
  return Object.fromEntries(names.map((name) => [name, expand(name, [])!]));
}

function isDefault(url: string | undefined): boolean {
  return !url || resolve(url.replace(/^file:/i, "")) === resolve(DEFAULT_FILE);
}
