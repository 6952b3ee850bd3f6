import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { env } from "node:process";
import { hasMicromamba, installCondaPackage } from "./conda.ts";

/** The first version that parses `using`, which the source needs and the built package does not. */
const RUNS_SOURCE = 24;

/** The Node executable to test: OWED_TEST_NODE, else conda-forge's, else the system's if it is recent enough. */
export function nodePath(): string {
  if (env.OWED_TEST_NODE) return env.OWED_TEST_NODE;
  if (hasMicromamba()) return join(installCondaPackage("nodejs", String(RUNS_SOURCE)), "bin/node");
  const { stdout } = spawnSync("node", ["--print", "process.versions.node"], { encoding: "utf8" });
  if (parseInt(stdout) >= RUNS_SOURCE) return "node";
  throw new Error(`Cannot find Node ${RUNS_SOURCE} or later: install it or micromamba, or set OWED_TEST_NODE`);
}

/** The oldest major version that the built package supports: OWED_TEST_NODE22, else conda-forge's. */
export function node22Path(): string {
  if (env.OWED_TEST_NODE22) return env.OWED_TEST_NODE22;
  if (hasMicromamba()) return join(installCondaPackage("nodejs", "22"), "bin/node");
  throw new Error("Cannot find Node 22: install micromamba, or set OWED_TEST_NODE22 to its executable");
}
