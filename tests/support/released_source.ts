import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { env } from "node:process";
import { root } from "./doc_pages.ts";

const PATHS = ["README.md", "deno.json", "docs", "mod.ts", "relay.ts", "src"];

/** The reason to skip a test of this commit in a clone without its history, or false. In CI, it throws instead. */
export function skipWithout(commit: string): string | false {
  if (spawnSync("git", ["cat-file", "-e", commit], { cwd: root }).status === 0) return false;
  const reason = `this clone lacks the release's commit ${commit}; run "git fetch --unshallow", or clone in full`;
  if (env.CI) throw new Error(`Cannot test compatibility: ${reason}`);
  return reason;
}

/** Extracts a release's source and docs to a temporary folder, from which Bun can import the source. */
export function releasedSource(commit: string): { readonly folder: string } & Disposable {
  const folder = mkdtempSync(join(tmpdir(), "owed-release-"));
  execFileSync("git", ["archive", "-o", join(folder, "source.tar"), commit, ...PATHS], { cwd: root });
  execFileSync("tar", ["xf", "source.tar"], { cwd: folder });
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  return { folder, [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
}
