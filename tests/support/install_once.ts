import { execFileSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";

// The marker is written last, so an interrupted installation is redone.
const guarded = (script: string): string => `
[ -e "$1/.installed" ] && exit
set -e
umask 022
rm -rf "$1"
${script}
touch "$1/.installed"`;

/**
 * Fills a folder once for all checkouts on this machine, and returns its path. The shell script gets the path as `$1`,
 * and then `args`.
 */
export function installOnce(source: string, name: string, script: string, args: () => readonly string[]): string {
  // Outside the home directory, because servers started by root run as another user.
  const uid = process.getuid?.();
  const cache = `/var/tmp/owed-${source}-${uid}`;
  mkdirSync(cache, { recursive: true, mode: 0o755 });
  if (lstatSync(cache).uid !== uid) throw new Error(`Cannot use ${cache}: another user owns it; remove it`);
  const prefix = join(cache, name);
  if (existsSync(join(prefix, ".installed"))) return prefix;
  console.error(`Installing ${name} into ${prefix}`);
  execFileSync("flock", [`${prefix}.lock`, "sh", "-c", guarded(script), "sh", prefix, ...args()], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  return prefix;
}
