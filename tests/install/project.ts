/**
 * Creates a clone of this repository and new applications, all outside the checkout.
 * @module
 */
import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { readText } from "../support/source_files.ts";
import { type Example, examples } from "../support/doc_examples.ts";
import { runtimePath } from "../support/processes.ts";

export const root: string = fileURLToPath(new URL("../../", import.meta.url));

// Not TMPDIR, which may be /dev/shm and forbid running programs.
export const workspace: string = mkdtempSync("/var/tmp/owed-install-");
process.on("exit", () => rmSync(workspace, { recursive: true, force: true }));

const runtimeFolders = (["node", "deno", "bun"] as const).map((runtime) => dirname(runtimePath(runtime)));
export const env: Record<string, string> = {
  PATH: [...runtimeFolders, process.env.PATH].join(delimiter),
  NO_COLOR: "1",
  npm_config_audit: "false",
  npm_config_fund: "false",
};

export const readme: Example = examples().find(({ title, prints }) =>
  title.startsWith("README.md") && prints.length > 0
)!;

/** Runs a command and returns its standard output. Rejects with all its output if it fails. */
export function run(cwd: string, command: string, ...args: string[]): Promise<string> {
  return new Promise((resolve, reject) =>
    execFile(
      command,
      args,
      { cwd, env: { ...process.env, ...env } },
      (error, stdout) => error ? reject(new Error(`${error.message}\n${stdout}`)) : resolve(stdout),
    )
  );
}

/** Commits the working tree, without ignored files, to a new repository. */
export async function freshClone(): Promise<string> {
  const clone = join(workspace, "owed");
  const files = await run(root, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard");
  for (const file of files.split("\0")) {
    if (file && existsSync(join(root, file))) cpSync(join(root, file), join(clone, file), { recursive: true });
  }
  await commitAll(clone);
  return clone;
}

/** The file that the package task writes. */
export const ARCHIVE: string = `owed-${JSON.parse(readText("package.json")).version}.tar.gz`;

/** Builds the package in a clone, and returns the archive's path. */
export async function buildPackage(clone: string): Promise<string> {
  await run(workspace, "npm", "--prefix", clone, "run", "package");
  return join(clone, ARCHIVE);
}

/** Makes a folder a repository, with one commit of every file that is not ignored. */
export async function commitAll(folder: string): Promise<void> {
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  await run(folder, "git", "init");
  await run(folder, "git", "add", ".");
  await run(folder, "git", ...author, "commit", "--no-gpg-sign", "-qm", "Test");
}

/** Writes an application's sources and its manifest. Installs nothing. */
export function newApplication(name: string): string {
  const folder = join(workspace, name);
  mkdirSync(folder);
  cpSync(join(root, "tests/install/app"), folder, { recursive: true });
  const imports = Object.keys(JSON.parse(readText("deno.json")).exports)
    .map((entry, index) => `export * as entry${index} from "@owed/outbox${entry.slice(1)}";\n`);
  writeFileSync(join(folder, "entry_points.ts"), imports.join(""));
  writeFileSync(join(folder, "readme.ts"), readme.code);
  writeFileSync(join(folder, "package.json"), '{ "type": "module" }');
  return folder;
}
