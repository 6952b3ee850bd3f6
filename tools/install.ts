/**
 * Installs the runtimes of this folder from npm, when they are missing or differ from the lockfile.
 * An argument names another folder to install, such as `site`.
 * @module
 */
import { execFileSync, type ExecFileSyncOptions } from "node:child_process";
import { copyFileSync, existsSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { posix } from "node:path";
import { arch, argv, execPath, platform } from "node:process";
import { fileURLToPath } from "node:url";

const here = (name: string) => fileURLToPath(new URL(name, import.meta.url));

/** Bun from `tools/`, so that every machine tests the same version. */
export const bunPath: string = here("./node_modules/.bin/bun");

/** Installs the packages of `tools/`, or of a folder relative to it, unless they are up to date. */
export function installTools(folder: string = ""): void {
  const [lock, installed] = ["package-lock.json", "node_modules/.installed-lock.json"].map((name) =>
    here(`./${folder}/${name}`)
  ) as [string, string];
  if (existsSync(installed) && readFileSync(installed, "utf8") === readFileSync(lock, "utf8")) return;
  console.error(`Installing ${posix.join("tools", folder)} from npm ...`);
  // Not "ci": it would first remove the Deno that may be running this from here.
  npm(["install", "--no-save", "--prefix", here(`./${folder}`), "--no-audit", "--no-fund", "--loglevel=error"]);
  if (folder === "") copyBunBinary();
  copyFileSync(lock, installed);
}

function npm(args: string[]): void {
  const options: ExecFileSyncOptions = { cwd: tmpdir(), stdio: ["ignore", 2, 2] };
  try {
    execFileSync("npm", args, options);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    // A machine with Deno alone. Install scripts would need Node.
    const flags = ["run", "--quiet", "-A", "--no-config", "--no-lock", "npm:npm@12.2.3", "--ignore-scripts"];
    execFileSync(execPath, [...flags, ...args], options);
  }
}

// Replaces Bun's install script, which npm skips when scripts are disabled.
function copyBunBinary(): void {
  const binary = here(`./node_modules/@oven/bun-${platform}-${arch === "arm64" ? "aarch64" : arch}/bin/bun`);
  if (existsSync(binary)) copyFileSync(binary, here("./node_modules/bun/bin/bun.exe"));
}

if (import.meta.main) installTools(argv[2]);
