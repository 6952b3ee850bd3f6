import { execFileSync } from "node:child_process";
import { existsSync, globSync } from "node:fs";
import process from "node:process";

/** A program from a Debian or Ubuntu package. */
export interface DebianProgram {
  readonly name: string;
  readonly aptPackage: string;
  /** Its path, or a pattern for it. */
  readonly program: string;
}

/** Installs the package if the program is missing. `hint` suggests an alternative in errors. */
export function installPackage({ name, aptPackage, program }: DebianProgram, hint?: string): void {
  if (globSync(program).length > 0) return;
  const what = `${hint === undefined ? "" : `${hint}, or `}install the package ${aptPackage}`;
  if (!existsSync("/usr/bin/apt-get")) throw new Error(`Cannot find ${name} at ${program}: ${what}`);
  console.log(`Installing ${aptPackage}`);
  const sudo = process.getuid?.() === 0 ? [] : ["sudo", "-n"];
  // Test files run in parallel, and a second apt-get would fail instead of waiting.
  const inTurn = ["flock", "/var/lock/owed-apt.lock"];
  // Do not start the package's service: tests run private servers.
  const apt = ["env", "DEBIAN_FRONTEND=noninteractive", "RUNLEVEL=1", "apt-get", "-qq"];
  const [command, ...before] = [...sudo, ...inTurn, ...apt];
  try {
    execFileSync(command!, [...before, "update"], { stdio: ["ignore", "ignore", "inherit"] });
    const options = ["install", "-y", "--no-install-recommends", aptPackage];
    execFileSync(command!, [...before, ...options], { stdio: ["ignore", "ignore", "inherit"] });
  } catch (cause) {
    throw new Error(`Cannot install ${name}: ${what}`, { cause });
  }
  if (globSync(program).length === 0) {
    throw new Error(`Cannot find ${name} at ${program}, though ${aptPackage} is installed: ${what}`);
  }
}
