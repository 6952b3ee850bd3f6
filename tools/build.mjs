/**
 * Compiles the entry points of deno.json into dist/, because Node and Deno refuse TypeScript in node_modules.
 * Package managers run this as `prepare`, where Deno may be missing: hence plain JavaScript, not `deno pack`.
 * @module
 */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";

/** Node prints the whole line that threw an uncaught error, so lines are wrapped at this column. */
const LINE_LIMIT = 120;

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const readJson = (path) => JSON.parse(readFileSync(path, "utf8"));
const entryPoints = Object.values(readJson("deno.json").exports);

rmSync("dist", { recursive: true, force: true });

// Loading a file per source module would double the import time. Entry points share chunks, and so their state.
runTool("esbuild", "esbuild", [
  ...["--bundle", "--splitting", "--packages=external", "--format=esm", "--platform=node", "--target=es2023"],
  // The source is installed too, so the build needs no comments or indentation. Names are kept for stack traces.
  ...["--minify-whitespace", `--line-limit=${LINE_LIMIT}`],
  // The application's tsconfig.json may be in a parent folder.
  ...["--outdir=dist", "--outbase=.", "--tsconfig-raw={}", "--log-level=warning"],
  ...entryPoints,
]);
runTool("typescript", "tsc", [
  ...["--outDir", "dist", "--rootDir", ".", "--module", "nodenext", "--target", "es2023", "--lib", "esnext"],
  // `deno task check` checks the types. Public types are explicit, so emitting them needs no installed dependency.
  ...["--declaration", "--emitDeclarationOnly", "--noCheck", "--ignoreConfig"],
  ...entryPoints,
]);

const declarations = reachableDeclarations();
for (const file of readdirSync("dist", { recursive: true })) {
  const path = join("dist", file);
  if (path.endsWith(".js")) writeFileSync(path, restoreClassNames(joinAmbiguousLines(readFileSync(path, "utf8"))));
  else if (declarations.has(path)) fixDeclarations(path);
  else if (path.endsWith(".d.ts")) rmSync(path);
}

function runTool(name, executable, args) {
  const [command, ...prefix] = commandFor(name, executable);
  execFileSync(command, [...prefix, ...args], { stdio: ["ignore", 2, 2] });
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

/** esbuild names a class `_Name` if it refers to itself. `--keep-names` would add a call wherever a closure is named. */
function restoreClassNames(text) {
  for (const [, name] of text.matchAll(/\b(\w+)\s*=\s*class\s+_\1\b/g)) {
    text = text.replace(new RegExp(`\\b_${name}\\b`, "g"), name);
  }
  return text;
}

/**
 * esbuild may wrap `state.observer instanceof Tracker` after the dot. That is valid JavaScript, but when two words
 * follow on the next line, TypeScript assumes that they begin a new statement. ts-jest would then emit a syntax error.
 *
 * Lines under the limit are left alone, because their line break may be part of a template literal. Call this before
 * any rewrite that shortens lines.
 */
function joinAmbiguousLines(text) {
  const wrappedAfterDot = new RegExp(`^(.{${LINE_LIMIT - 1},}\\.)\\n(?=#?[\\w$]+ (?:instanceof|in|of)\\b)`, "gm");
  return text.replace(wrappedAfterDot, "$1");
}

/** The declaration files that the entry points import, directly or not. */
function reachableDeclarations() {
  const paths = new Set(entryPoints.map((entry) => join("dist", entry.replace(/\.ts$/, ".d.ts"))));
  for (const path of paths) {
    for (const [, module] of readFileSync(path, "utf8").matchAll(/"(\.\.?\/[^"]+)\.[jt]s"/g)) {
      const imported = join(dirname(path), `${module}.d.ts`);
      if (existsSync(imported)) paths.add(imported);
    }
  }
  return paths;
}

function fixDeclarations(path) {
  // tsc does not rewrite extensions in declarations. Lines of comments keep theirs.
  const text = readFileSync(path, "utf8").replace(
    /^(?!\s*\/?\*).*$/gm,
    (line) => line.replace(/("\.\.?\/[^"]+)\.ts"/g, '$1.js"'),
  );
  // Applications then need no `lib` setting.
  const reference = /Disposable\b|Symbol\.\w*[dD]ispose/.test(text)
    ? '/// <reference lib="esnext.disposable" />\n'
    : "";
  writeFileSync(path, reference + text);
}
