/**
 * Runs the build's tools under npm, Bun or Deno, whether or not the development dependencies are installed.
 * @module
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { basename, resolve } from "node:path";
import process from "node:process";

/**
 * Runs an executable of an npm package.
 *
 * @param {{ name: string, version: string, executable: string }} tool
 * @param {string[]} args
 * @param {{ cwd?: string, output?: number | "ignore" | "pipe" }} options `output` is where it prints. The default is
 * standard error, because scripts read the output of `npm pack`.
 * @returns {string | null} the output, if it is piped
 */
export function runTool(tool, args, { cwd, output = 2 } = {}) {
  const [command, ...prefix] = commandFor(tool);
  return execFileSync(command, [...prefix, ...args], { cwd, stdio: ["ignore", output, 2], encoding: "utf8" });
}

/** If the tool is not installed, the calling package manager fetches it. */
function commandFor({ name, version, executable }) {
  const runtime = process.versions.deno ? [process.execPath, "run", "--quiet", "-A"] : [process.execPath];
  const installed = resolve(`node_modules/${name}/bin/${executable}`);
  if (existsSync(installed)) {
    // esbuild's install script replaces its launcher with the native program.
    return readFileSync(installed, "latin1").startsWith("#!") ? [...runtime, installed] : [installed];
  }
  // `deno task` has installed every tool but npm. That matters, because tsc cannot run from Deno's global cache.
  if (process.versions.deno) return [...runtime, "--no-config", `npm:${name}@${version}/${executable}`];
  const pinned = `--package=${name}@${version}`;
  const manager = process.env.npm_execpath ?? "";
  if (basename(manager).startsWith("bun")) return [manager, "x", pinned, executable];
  if (basename(manager).startsWith("npm")) {
    const flags = ["--yes", "--no-dry-run", "--include=optional"];
    return [process.execPath, manager, "exec", ...flags, pinned, "--", executable];
  }
  throw new Error(`Cannot fetch ${name}: start this script with "npm run", "bun run" or "deno task"`);
}
