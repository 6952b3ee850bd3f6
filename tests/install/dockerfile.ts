/**
 * A stand-in for `docker build`, because CI has no Docker engine. It runs a Dockerfile's steps in a new folder, with
 * empty package caches and this machine's runtimes in place of the base image. It does not change the user.
 * @module
 */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, readFileSync } from "node:fs";
import { join, matchesGlob, relative } from "node:path";
import { run, workspace } from "./project.ts";

export interface Image {
  /** The argument of `FROM`. */
  readonly base: string;
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /** The command of a container that is started with these arguments. */
  command(args: readonly string[]): string[];
}

export async function buildImage(context: string, dockerfile: string): Promise<Image> {
  const linesOf = (file: string) => readFileSync(join(context, file), "utf8").match(/^[^#\n].*/gm) ?? [];
  const ignored = linesOf(".dockerignore");
  const isCopied = (path: string) => !ignored.some((pattern) => matchesGlob(relative(context, path), pattern));

  const root = mkdtempSync(join(workspace, "image-"));
  const env: Record<string, string> = { DENO_DIR: join(root, "deno-dir"), BUN_INSTALL_CACHE_DIR: join(root, "bun") };
  let [base, cwd] = ["", root];
  let entrypoint: string[] = [];
  let defaultArgs: string[] = [];
  for (const line of linesOf(dockerfile)) {
    const [instruction, ...words] = line.split(" ");
    const argument = words.join(" ");
    switch (instruction) {
      case "FROM":
        base = argument;
        break;
      case "WORKDIR":
        cwd = join(root, argument);
        mkdirSync(cwd, { recursive: true });
        break;
      case "COPY":
        assert.equal(argument, ". .", "The stand-in can only copy the whole context");
        cpSync(context, cwd, { recursive: true, filter: isCopied });
        break;
      case "RUN":
        await run(cwd, "env", ...Object.entries(env).map((pair) => pair.join("=")), "sh", "-c", argument);
        break;
      case "ENV":
        Object.assign(env, Object.fromEntries(words.map((word) => word.split("="))));
        break;
      case "ENTRYPOINT":
        entrypoint = JSON.parse(argument);
        break;
      case "CMD":
        defaultArgs = JSON.parse(argument);
        break;
      case "USER":
        break;
      default:
        assert.fail(`The stand-in cannot run "${line}"`);
    }
  }
  return { base, cwd, env, command: (args) => [...entrypoint, ...args.length > 0 ? args : defaultArgs] };
}
