/**
 * Compiles the entry points of deno.json into dist/, because Node and Deno refuse TypeScript in node_modules.
 * Package managers run this as `prepare`, where Deno may be missing: hence plain JavaScript, not `deno pack`.
 * They run it with the system's Node, even for a Deno or Bun project. esbuild and tsc work on Node 18, which Debian 12
 * and Ubuntu 24.04 ship, while rolldown needs 20.19 and tsdown 22.18.
 * @module
 */
import { execFileSync } from "node:child_process";
import { closeSync, existsSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, resolve } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";

/** With this line in the declarations, applications need no `lib` setting. */
const DISPOSABLE_LIB = '/// <reference lib="esnext.disposable" />\n';
const TSC_OPTIONS = ["--ignoreConfig", "--module", "nodenext", "--target", "es2023", "--lib", "esnext"];

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const readJson = (path) => JSON.parse(readFileSync(path, "utf8"));
const entryPoints = Object.values(readJson("deno.json").exports);

rmSync("dist", { recursive: true, force: true });

// Loading a file per source module would double the import time. Entry points share chunks, and so their state.
runTool("esbuild", "esbuild", [
  ...["--bundle", "--splitting", "--packages=external", "--format=esm", "--platform=node", "--target=es2023"],
  // The application's tsconfig.json may be in a parent folder.
  ...["--outdir=dist", "--outbase=.", "--tsconfig-raw={}", "--log-level=warning"],
  ...entryPoints,
]);
runTool("typescript", "tsc", [
  ...TSC_OPTIONS,
  // `deno task check` checks the types. Public types are explicit, so emitting them needs no installed dependency.
  ...["--declaration", "--emitDeclarationOnly", "--noCheck", "--outDir", "dist", "--rootDir", "."],
  ...entryPoints,
]);

const declarations = reachableDeclarations();
for (const file of readdirSync("dist", { recursive: true })) {
  const path = resolve("dist", file);
  if (path.endsWith(".js")) writeFileSync(path, restoreClassNames(readFileSync(path, "utf8")));
  else if (declarations.has(path)) writeFileSync(path, DISPOSABLE_LIB + readFileSync(path, "utf8"));
  else if (path.endsWith(".d.ts")) rmSync(path);
}

/** By default the tool prints to standard error, because scripts read the output of `npm pack`. */
function runTool(name, executable, args, output = 2) {
  const [command, ...prefix] = commandFor(name, executable);
  execFileSync(command, [...prefix, ...args], { stdio: ["ignore", output, 2] });
}

/** The command that runs a package's executable. If it is not installed, the calling package manager fetches it. */
function commandFor(name, executable) {
  const installed = `node_modules/${name}/bin/${executable}`;
  if (existsSync(installed)) {
    // esbuild's install script replaces its launcher with the native program.
    return readFileSync(installed, "latin1").startsWith("#!") ? [process.execPath, installed] : [installed];
  }
  const pinned = `--package=${name}@${readJson("package.json").devDependencies[name]}`;
  const manager = process.env.npm_execpath ?? "";
  if (basename(manager).startsWith("bun")) return [manager, "x", pinned, executable];
  if (basename(manager).startsWith("npm")) {
    const flags = ["--yes", "--no-dry-run", "--include=optional"];
    return [process.execPath, manager, "exec", ...flags, pinned, "--", executable];
  }
  throw new Error(`Cannot build without ${name}: install the development dependencies first`);
}

/**
 * esbuild names a class `_Name` if it refers to itself. Its `--keep-names` would add a call for every function, which
 * keeps an application's bundler from dropping the unused ones.
 */
function restoreClassNames(text) {
  for (const [, name] of text.matchAll(/^var (\w+) = class _\1 /gm)) {
    text = text.replace(new RegExp(`\\b_${name}\\b`, "g"), name);
  }
  return text;
}

/** The absolute paths of the declaration files that the entry points import, directly or not. */
function reachableDeclarations() {
  const roots = entryPoints.map((entry) => resolve("dist", `${entry.slice(0, -".ts".length)}.d.ts`));
  // Not a pipe: under Bun, tsc can exit before it has written the whole list to one.
  const listPath = "dist/declarations.txt";
  const list = openSync(listPath, "w");
  runTool("typescript", "tsc", [...TSC_OPTIONS, "--listFilesOnly", ...roots], list);
  closeSync(list);
  const lines = readFileSync(listPath, "utf8").trim().split("\n");
  rmSync(listPath);
  return new Set(lines.map((line) => resolve(line.trim())));
}
