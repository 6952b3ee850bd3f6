import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, lstatSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";

// The marker is written last, so an interrupted installation is redone.
const INSTALL = `
[ -e "$1/.installed" ] && exit
umask 022
rm -rf "$1"
micromamba create --quiet --yes --prefix "$1" --override-channels --channel conda-forge "$2" && touch "$1/.installed"`;

/** Whether conda-forge packages can be installed here. */
export function hasMicromamba(): boolean {
  return process.platform === "linux" && spawnSync("micromamba", ["--version"]).status === 0;
}

/** Installs a conda-forge package once for all checkouts on this machine, and returns its prefix. */
export function installCondaPackage(name: string, version: string): string {
  // Outside the home directory, because servers started by root run as another user.
  const uid = process.getuid?.();
  const cache = `/var/tmp/owed-conda-${uid}`;
  mkdirSync(cache, { recursive: true, mode: 0o755 });
  if (lstatSync(cache).uid !== uid) throw new Error(`Cannot use ${cache}: another user owns it; remove it`);
  const prefix = join(cache, `${name}-${version}`);
  if (existsSync(join(prefix, ".installed"))) return prefix;
  console.error(`Installing ${name} ${version} from conda-forge into ${prefix}`);
  execFileSync("flock", [`${prefix}.lock`, "sh", "-c", INSTALL, "sh", prefix, `${name}=${version}`], {
    stdio: ["ignore", "ignore", "inherit"],
  });
  return prefix;
}
