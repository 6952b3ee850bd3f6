/**
 * A stand-in for `docker build`, because CI has no Docker engine. It runs a Dockerfile's steps in a new folder, with
 * empty package caches and this machine's runtimes in place of the base image. It does not change the user or run health checks.
 * @module
 */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, statSync } from "node:fs";
import { basename, join, matchesGlob, relative } from "node:path";
import { run, workspace } from "./project.ts";

export interface Image {
  /** The argument of `FROM`. */
  readonly base: string;
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /** The command of a container that is started with these arguments. */
  command(args: readonly string[]): string[];
}

interface Stage {
  readonly base: string;
  /** The folder that stands for `/`. */
  readonly root: string;
  cwd: string;
  readonly args: Record<string, string>;
  readonly env: Record<string, string>;
  entrypoint: string[];
  defaultArgs: string[];
}

/** What a base image or its package manager supplies, and this machine has already. */
const SYSTEM_STEP = /^(RUN apt-get |COPY --from=\S+ \S+ \/(usr|etc)\/)/;

export async function buildImage(
  context: string,
  dockerfile: string,
  buildArgs: Readonly<Record<string, string>> = {},
): Promise<Image> {
  const linesOf = (file: string) =>
    readFileSync(join(context, file), "utf8").replaceAll("\\\n", "").match(/^[^#\n].*/gm) ?? [];
  const ignored = linesOf(".dockerignore");
  const isCopied = (path: string) => !isIgnored(relative(context, path), ignored);
  const named = new Map<string, Stage>();
  // Holds the arguments that precede the first FROM.
  const globals = newStage("");
  let stage = globals;

  for (const line of linesOf(dockerfile).filter((line) => !SYSTEM_STEP.test(line))) {
    const [, instruction, argument] = /^(\S+) (.*)/.exec(line) as unknown as [string, string, string];
    const variables = instruction === "FROM" ? globals.args : { ...stage.args, ...stage.env };
    const words = argument.replace(/\$\{(\w+)\}/g, (_, name) => variables[name] ?? "").split(" ");
    switch (instruction) {
      case "FROM":
        stage = newStage(words[0]!);
        named.set(words[2] ?? "", stage);
        break;
      case "ARG": {
        const [, name, fallback = ""] = /^(\w+)(?:="?([^"]*)"?)?$/.exec(argument)!;
        stage.args[name!] = buildArgs[name!] ?? fallback;
        break;
      }
      case "WORKDIR":
        stage.cwd = join(stage.root, argument);
        mkdirSync(stage.cwd, { recursive: true });
        break;
      case "COPY": {
        const from = words[0]!.startsWith("--from=") ? named.get(words.shift()!.slice("--from=".length))! : undefined;
        const target = words.pop()!;
        for (const source of words.map((word) => join(from?.root ?? context, word))) {
          assert.ok(from !== undefined || isCopied(source), `.dockerignore excludes ${source}`);
          const name = target.endsWith("/") && statSync(source).isFile() ? basename(source) : "";
          const destination = join(target.startsWith("/") ? stage.root : stage.cwd, target, name);
          cpSync(source, destination, { recursive: true, verbatimSymlinks: true, ...!from && { filter: isCopied } });
        }
        break;
      }
      case "RUN": {
        const assignments = Object.entries(variables).map((pair) => pair.join("="));
        await run(stage.cwd, "env", ...assignments, "sh", "-c", rooted(argument, stage));
        break;
      }
      case "ENV":
        Object.assign(stage.env, Object.fromEntries(words.map((word) => rooted(word, stage).split("="))));
        break;
      case "ENTRYPOINT":
        stage.entrypoint = JSON.parse(argument);
        break;
      case "CMD":
        stage.defaultArgs = JSON.parse(argument);
        break;
      case "USER":
      case "EXPOSE":
      case "STOPSIGNAL":
      case "HEALTHCHECK":
        break;
      default:
        assert.fail(`The stand-in cannot run "${line}"`);
    }
  }
  const { base, cwd, env, entrypoint, defaultArgs } = stage;
  return { base, cwd, env, command: (args) => [...entrypoint, ...args.length > 0 ? args : defaultArgs] };
}

function newStage(base: string): Stage {
  const root = mkdtempSync(join(workspace, "image-"));
  const env = { DENO_DIR: join(root, "deno-dir"), BUN_INSTALL_CACHE_DIR: join(root, "bun") };
  return { base, root, cwd: root, args: {}, env, entrypoint: [], defaultArgs: [] };
}

/** Moves the one absolute path that the steps write to into the stage's folder. */
function rooted(text: string, { root }: Stage): string {
  return text.replaceAll("/deno-dir", join(root, "deno-dir"));
}

/** As in Docker, the last pattern that matches the path or one of its folders decides. */
function isIgnored(path: string, patterns: readonly string[]): boolean {
  const prefixes = path.split("/").map((_, index, parts) => parts.slice(0, index + 1).join("/"));
  const last = patterns.findLast((pattern) =>
    prefixes.some((prefix) => matchesGlob(prefix, pattern.replace(/^!/, "")))
  );
  return last !== undefined && !last.startsWith("!");
}
