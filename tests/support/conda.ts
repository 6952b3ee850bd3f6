import { spawnSync } from "node:child_process";
import process from "node:process";
import { installOnce } from "./install_once.ts";

const INSTALL = 'micromamba create --quiet --yes --prefix "$1" --override-channels --channel conda-forge "$2"';

/** Whether conda-forge packages can be installed here. */
export function hasMicromamba(): boolean {
  return process.platform === "linux" && spawnSync("micromamba", ["--version"]).status === 0;
}

/** Installs a conda-forge package once for all checkouts on this machine, and returns its prefix. */
export function installCondaPackage(name: string, version: string): string {
  return installOnce("conda", `${name}-${version}`, INSTALL, () => [`${name}=${version}`]);
}
