import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { arch, platform } from "node:process";
import { fileURLToPath } from "node:url";

/** Installs a release of Bun from npm, beside the pinned one, and returns its executable. */
export function installBun(version: string): string {
  const prefix = fileURLToPath(new URL(`../../tools/node_modules/.cache/bun-${version}`, import.meta.url));
  // Unlike `bun`, the platform's own package needs no install script.
  const name = `@oven/bun-${platform}-${arch === "arm64" ? "aarch64" : arch}`;
  const flags = ["--prefix", prefix, "--no-audit", "--no-fund", "--loglevel=error"];
  execFileSync("npm", ["install", ...flags, `${name}@${version}`], { stdio: ["ignore", "ignore", "inherit"] });
  return join(prefix, "node_modules", name, "bin/bun");
}
