/**
 * Compiles the entry points of deno.json to JavaScript and declaration files.
 *
 * Package managers run this folder's scripts where Deno may be missing: hence plain JavaScript, not `deno pack`.
 * They may run inside node_modules, where Node refuses TypeScript.
 * @module
 */
import {
  appendFileSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, posix, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { runTool } from "./run_tool.mjs";

/**
 * The repository's folder, which must be the working directory. With `import.meta.dirname`, an old Node would fail
 * here, before npm can say which version it needs.
 */
export const root = fileURLToPath(new URL("../..", import.meta.url));

const readJson = (name) => JSON.parse(readFileSync(join(root, name), "utf8"));

/** The repository's package.json. */
export const sourceManifest = readJson("package.json");

/** @type {Record<string, string>} The source file of each entry point. */
export const entryPoints = readJson("deno.json").exports;

const ESBUILD = { name: "esbuild", version: sourceManifest.devDependencies.esbuild, executable: "esbuild" };
const TSC = { name: "typescript", version: sourceManifest.devDependencies.typescript, executable: "tsc" };
/** Not `esnext`, which keeps `using`. The Deno of Supabase's Edge Functions cannot parse that. */
const TARGET = "es2025";
const TSC_OPTIONS = ["--ignoreConfig", "--module", "nodenext", "--target", TARGET, "--lib", "esnext"];

/**
 * Each of these begins a chunk of the main entry point. A single chunk would load more slowly under Deno, and would
 * enlarge the bundle of a module that only declares events.
 */
const LAYERS = [
  "./src/declaration/event.ts",
  "./src/firing/fire.ts",
  "./src/delivery/pipeline.ts",
  "./src/outbox.ts",
  "./src/relay/relay.ts",
];

/** With this line in the declarations, applications need no `lib` setting. */
const DISPOSABLE_LIB = '/// <reference lib="esnext.disposable" />\n';

/** @param {string} folder receives the output, in place of what it holds */
export function compile(folder) {
  rmSync(folder, { recursive: true, force: true });
  bundle(folder);
  emitDeclarations(folder);

  const declarations = reachableDeclarations(folder);
  for (const file of readdirSync(folder, { recursive: true })) {
    const path = resolve(folder, file);
    if (path.endsWith(".js")) edit(path, (text) => restoreClassNames(withoutBareImports(text)));
    else if (declarations.has(path)) edit(path, (text) => DISPOSABLE_LIB + withLineDirectives(text));
    else if (path.endsWith(".d.ts")) rmSync(path);
  }
}

function edit(path, change) {
  writeFileSync(path, change(readFileSync(path, "utf8")));
}

/** Loading a file per source module would double the import time. Entry points share chunks, and so their state. */
function bundle(folder) {
  const copy = realpathSync(mkdtempSync(join(tmpdir(), "owed-source-")));
  try {
    for (const path of ["mod.ts", "relay.ts", "src"]) cpSync(path, join(copy, path), { recursive: true });
    // Without the manifest's `sideEffects`, which would let esbuild drop the imports that are added next.
    writeFileSync(join(copy, "package.json"), '{ "type": "module" }');
    importMainEverywhere(copy);
    esbuild(copy, [
      ...["--splitting", `--outdir=${resolve(folder)}`, "--outbase=."],
      ...Object.values(entryPoints),
      // This module compares its URL with relay.js's to detect an application's bundle, so it needs a file of its own.
      "./src/cli/entry_point.ts",
      ...LAYERS,
    ]);
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}

/**
 * esbuild makes a chunk for each combination of entry points that share code. That would cut the main entry point into
 * dozens of files, and every application would pay for loading them. Code that all entry points import stays together.
 */
function importMainEverywhere(copy) {
  esbuild(copy, [entryPoints["."], "--outfile=main.js", "--metafile=main.json"]);
  const { inputs } = JSON.parse(readFileSync(join(copy, "main.json"), "utf8"));
  const loaded = new Set([posix.normalize(entryPoints["."])]);
  for (const file of loaded) {
    for (const { path, kind, external } of inputs[file].imports) {
      if (kind === "import-statement" && !external) loaded.add(path);
    }
  }
  const statement = `\nimport ${JSON.stringify(join(copy, entryPoints["."]))};\n`;
  for (const file of readdirSync(copy, { recursive: true })) {
    if (file.endsWith(".ts") && !loaded.has(file.replaceAll("\\", "/"))) appendFileSync(join(copy, file), statement);
  }
}

function esbuild(cwd, args) {
  const flags = ["--bundle", "--packages=external", "--format=esm", "--platform=node", `--target=${TARGET}`];
  // The application's tsconfig.json may be in a parent folder.
  runTool(ESBUILD, [...flags, "--tsconfig-raw={}", "--log-level=warning", ...args], { cwd });
}

function emitDeclarations(folder) {
  // `bun add --trust` builds inside node_modules, where tsc emits only the files that it is given, not their imports.
  const sources = readdirSync("src", { recursive: true }).filter((file) => file.endsWith(".ts"));
  const listPath = join(folder, "sources.txt");
  writeFileSync(listPath, [...Object.values(entryPoints), ...sources.map((file) => join("src", file))].join("\n"));
  runTool(TSC, [
    ...TSC_OPTIONS,
    // `deno task check` checks the types. Public types are explicit, so emitting them needs no installed dependency.
    ...["--declaration", "--emitDeclarationOnly", "--noCheck", "--outDir", folder, "--rootDir", "."],
    `@${listPath}`,
  ]);
  rmSync(listPath);
}

/**
 * esbuild imports chunks for their side effects, and an application's bundler warns of each such import. They are not
 * needed, because a chunk affects only its own exports.
 */
function withoutBareImports(text) {
  return text.replace(/^import "[./]+chunk-\w+\.js";\n/gm, "");
}

/** tsc keeps a directive only if it is written as JSDoc, and Deno obeys it only as a line comment. */
function withLineDirectives(text) {
  return text.replace(/^\/\*\* (@ts-ignore .*) \*\/$/gm, "// $1");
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
function reachableDeclarations(folder) {
  const roots = Object.values(entryPoints).map((entry) => resolve(folder, `${entry.slice(0, -".ts".length)}.d.ts`));
  const lines = runTool(TSC, [...TSC_OPTIONS, "--listFilesOnly", ...roots], { output: "pipe" }).trim().split("\n");
  return new Set(lines.map((line) => resolve(line.trim())));
}
