/**
 * Writes the API reference of every entry point for the site. The arguments are a folder and the manual's address.
 *
 * `deno doc` groups by `@category` only for a single declaration file, and reads the tag only at a symbol's declaration.
 * So this documents a copy of the source, in which each symbol is tagged with the category of the list that exports it.
 * @module
 */
import { execFileSync } from "node:child_process";
import { appendFileSync, cpSync, globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import process from "node:process";
import { fileURLToPath, pathToFileURL } from "node:url";
import config from "../deno.json" with { type: "json" };

/** The part of `deno doc --json` that is used here. */
interface ModuleDoc {
  readonly module_doc?: { readonly doc?: string; readonly tags?: readonly { kind: string; doc?: string }[] };
  readonly symbols: readonly { readonly declarations: readonly { location: { filename: string; line: number } }[] }[];
}

/** Without these rules, long signatures and examples make the pages wider than the window. */
const NARROW_STYLES = `
.ddoc > div, .docEntryHeader > div { min-width: 0; }
@media (width >= 1024px) {
  .ddoc .markdown pre, .ddoc .markdown pre code { font-size: 13px; white-space: pre-wrap; overflow-wrap: anywhere; }
}
@media (width < 1024px) {
  .ddoc > div { padding-inline: 0 !important; overflow-wrap: anywhere; }
  #topnav { height: auto; position: static; }
  #topnav > div, #topnav .breadcrumbs { flex-wrap: wrap; gap: 0.5rem; }
}`;

const [folder = "_site/api-reference", manualUrl = "/"] = process.argv.slice(2);
const output = resolve(folder);
process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const entryPoints = Object.entries(config.exports);
// Inside the repository, so that the copy finds its dependencies.
const copy = resolve(mkdtempSync(".api-docs-"));
const denoDoc = (...args: string[]): string =>
  execFileSync(process.execPath, ["doc", ...args], { cwd: copy, encoding: "utf8", maxBuffer: Infinity });

try {
  for (const part of ["mod.ts", "relay.ts", "src"]) cpSync(part, join(copy, part), { recursive: true });
  // The first list that exports a symbol decides, so the core is what no group of mod.ts has.
  const lists = [...globSync("src/api/*.ts").map((path) => [".", path] as const), ...entryPoints];
  const modules: Record<string, ModuleDoc> = JSON.parse(denoDoc("--json", ...lists.map(([, path]) => path))).nodes;
  const sources = new Map<string, string[]>();
  const descriptions: Record<string, string | undefined> = {};
  for (const [name, path] of lists) {
    const { module_doc: header, symbols } = modules[pathToFileURL(join(copy, path)).href]!;
    const category = header?.tags?.find(({ kind }) => kind === "category")?.doc ?? `outbox${name.slice(1)}`;
    if (symbols.length > 0) descriptions[category] = header?.doc?.split("\n\n", 1)[0];
    for (const { location: { filename, line } } of symbols.flatMap(({ declarations }) => declarations)) {
      const file = fileURLToPath(filename);
      if (!sources.has(file)) sources.set(file, readFileSync(file, "utf8").split("\n"));
      tagComment(sources.get(file)!, line, category);
    }
  }
  for (const [file, lines] of sources) writeFileSync(file, withoutCompilerHints(lines.join("\n")));
  const [introduction] = readFileSync("mod.ts", "utf8").replace(" * @category Core\n", "").split(/(?<=\*\/\n)/, 1);
  const reexports = entryPoints.map(([, path]) => `export * from "${path}";\n`);
  writeFileSync(join(copy, "all.d.ts"), [introduction, ...reexports].join(""));
  writeFileSync(join(copy, "categories.json"), JSON.stringify(descriptions));
  denoDoc("--html", `--name=${config.name}`, "--category-docs=categories.json", `--output=${output}`, "all.d.ts");
} finally {
  rmSync(copy, { recursive: true });
}
appendFileSync(join(output, "page.css"), NARROW_STYLES);
for (const page of globSync("**/*.html", { cwd: output })) linkToManual(join(output, page));

/** Starts a page's breadcrumbs with a link to the manual, for which `deno doc` has no option. */
function linkToManual(page: string): void {
  const link = `<li style="margin-right: 1rem"><a href="${manualUrl}" class="contextLink">←&nbsp;Manual</a></li>`;
  writeFileSync(page, readFileSync(page, "utf8").replace('<ul class="breadcrumbs">', (list) => list + link));
}

/**
 * Removes the parts of types that only put advice into the compiler's errors: `| (T & { "advice": never })`, which no
 * value fits, and `& { "advice"?: never }`, which every value fits.
 */
function withoutCompilerHints(source: string): string {
  return source.replace(/\| \((\w+ & )+\{ "[^"]+": never \}\)|& \{ "[^"]+"\?: never \}/g, "");
}

/** Adds the tag to the comment that ends above a line, counted from 0, unless it has one. */
function tagComment(lines: string[], line: number, category: string): void {
  const index = lines.slice(0, line).findLastIndex((text) => !text.startsWith("//"));
  const end = lines[index];
  if (end?.endsWith("*/") && !end.includes("@category")) {
    lines[index] = `${end.slice(0, -2)}\n * @category ${category}\n */`;
  }
}
