/**
 * Builds the site of the repository in the working directory, into its folder _site.
 *
 * `SITE_URL` is the address that will serve it, or only its path. `SITE_REPOSITORY_URL` adds links to GitHub.
 * @module
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import process from "node:process";
import { toString } from "mdast-util-to-string";
import { build } from "vitepress";
import type { Site } from "./config.ts";
import { CONTENTS, llmsText, readContents, unlistedPages } from "./contents.ts";
import { HOME, markdown, readPages, sitePath } from "./pages.ts";

const here = import.meta.dirname!;
const output = resolve("_site");
const siteUrl = (process.env.SITE_URL ?? "").replace(/\/?$/, "/");

const sections = readContents();
const { pages, images, deadLinks } = readPages([HOME, CONTENTS]);
const problems = [...deadLinks, ...unlistedPages(sections).map((path) => `${path}: add this page to ${CONTENTS}`)];
if (problems.length > 0) {
  console.error(problems.join("\n"));
  process.exit(1);
}

const site: Site = {
  base: new URL(siteUrl, "http://localhost").pathname,
  repository: process.env.SITE_REPOSITORY_URL,
  summary: toString(pages.get(HOME)!.children.find(({ type }) => type === "paragraph")).replace(/\s+/g, " "),
  sections,
  files: Object.fromEntries([...pages.keys()].map((path) => [sitePath(path), path])),
};

// Inside this folder, so that the pages find its dependencies.
const project = mkdtempSync(join(here, ".build-"));
try {
  writePages(project);
  write(join(project, ".vitepress/theme/index.js"), 'export { default } from "../../../theme/index.ts";\n');
  write(
    join(project, ".vitepress/config.js"),
    `import { siteConfig } from "../../config.ts";\nexport default siteConfig(${JSON.stringify(site)});\n`,
  );
  await build(project, { outDir: output });
} finally {
  rmSync(project, { recursive: true });
}
// The Markdown is published too, because llms.txt links to it.
writePages(output);
write(join(output, "llms.txt"), llmsText(sections, site.summary, siteUrl));
const apiDocs = ["run", "-A", join(here, "../api_docs.ts"), join(output, "api-reference"), `${site.base}docs/`];
execFileSync(process.execPath, apiDocs, { stdio: "inherit" });

function writePages(folder: string): void {
  for (const [path, page] of pages) write(join(folder, sitePath(path)), markdown.stringify(page));
  for (const path of images) write(join(folder, path), readFileSync(path));
}

function write(path: string, content: string | Uint8Array): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}
