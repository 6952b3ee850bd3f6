/**
 * Builds applications from the guides and the packed tarball, outside the checkout.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { readText } from "../support/source_files.ts";
import { buildPackage, freshClone, run, workspace } from "../install/project.ts";

/** File contents by relative path. */
export type Files = Readonly<Record<string, string>>;

/** The options of `nest new --type cjs` that decide what compiles. */
export const NEST_COMPILER_OPTIONS = {
  module: "nodenext",
  target: "es2023",
  types: ["node"],
  strict: true,
  strictPropertyInitialization: false,
  isolatedModules: true,
  declaration: true,
  skipLibCheck: true,
  experimentalDecorators: true,
  emitDecoratorMetadata: true,
};

let packing: Promise<string> | undefined;

/** The path of the built package, which is packed once per process. */
export function tarball(): Promise<string> {
  return packing ??= freshClone().then(buildPackage);
}

/** The text between a heading of a guide and the next heading. */
export function guideSection(heading: string, guide: string): string {
  const section = readText(guide).split(/^##+ /m).find((text) => text.startsWith(`${heading}\n`));
  assert.ok(section, `${guide} has no heading "${heading}"`);
  return section;
}

/** The blocks marked `file=PATH` between a heading of the guide and the next heading. */
export function guideFiles(heading: string, guide = "docs/guides/frameworks.md"): Files {
  const blocks = [...guideSection(heading, guide).matchAll(/^```\w+ file=(\S+)\n([^]*?)^```$/gm)];
  assert.ok(blocks.length > 0, `The guide has no files under "${heading}"`);
  return Object.fromEntries(blocks.map(([, path, code]) => [path, code]));
}

export function writeFiles(folder: string, files: Files): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
}

/** Writes the files to a new folder, installs the tarball and the packages there, and returns its path. */
export async function installApplication(packages: readonly string[], files: Files): Promise<string> {
  const folder = mkdtempSync(join(workspace, "app-"));
  writeFiles(folder, { "package.json": '{ "type": "module" }', ...files });
  await run(folder, "npm", "install", "--prefer-offline", await tarball(), ...packages);
  return folder;
}
