/**
 * Opens terminals in which a package manager is installed.
 * @module
 */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { run, workspace } from "./project.ts";
import { Terminal } from "./terminal.ts";

export type PackageManager = "Bun" | "Deno" | "npm" | "npm 12" | "pnpm 10" | "pnpm 12" | "Yarn 1" | "Yarn 4";

/** The others come with the runtimes. */
const PACKAGES: Partial<Record<PackageManager, string>> = {
  "npm 12": "npm@12.2.3",
  "pnpm 10": "pnpm@10.34.11",
  "pnpm 12": "pnpm@12.31.0",
  "Yarn 1": "yarn@1.22.22",
  "Yarn 4": "@yarnpkg/cli-dist@4.19.0",
};

/** The name without a version, as in the headings of docs/installation.md. */
export function nameOf(manager: PackageManager): string {
  return manager.split(" ")[0]!;
}

/** Returns a terminal in a new, empty folder. */
export async function terminalWith(manager: PackageManager): Promise<Terminal> {
  const tools = mkdtempSync(join(workspace, "tools-"));
  if (PACKAGES[manager]) await run(tools, "npm", "install", "--prefix", tools, PACKAGES[manager]);
  const registry = (await run(tools, "npm", "config", "get", "registry")).trim();
  // In CI, pnpm and Yarn refuse to change a lockfile.
  const profile = [`PATH=${tools}/node_modules/.bin:$PATH`, "unset CI GITHUB_ACTIONS"];
  // Yarn 1 caches an archive by its name, so a shared cache would supply an earlier build.
  const yarn1 = { YARN_REGISTRY: registry, YARN_CACHE_FOLDER: join(tools, "cache") };
  return new Terminal(mkdtempSync(join(workspace, "project-")), profile)
    .with(manager === "Yarn 1" ? yarn1 : { YARN_NPM_REGISTRY_SERVER: registry });
}
