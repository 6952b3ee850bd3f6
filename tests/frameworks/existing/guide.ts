/**
 * Reads the code, diffs and commands of "Add owed to an existing application".
 * @module
 */
import assert from "node:assert/strict";
import { type Files, guideFiles, guideSection } from "../application.ts";

const GUIDE = "docs/guides/existing-application.md";

export function blocks(heading: string): Files {
  return guideFiles(heading, GUIDE);
}

/** The arguments of each `owed` command in a section's shell blocks. */
export function commands(heading: string): string[][] {
  return [...guideSection(heading, GUIDE).matchAll(/^```sh\n([^]*?)\n```$/gm)]
    .flatMap(([, script]) => script!.split("\n")).map((line) => line.split(" ").slice(1));
}

export function beforeDiff(diff: string): string {
  return diff.replace(/^\+.*\n/gm, "").replace(/^[- ]/gm, "");
}

export function afterDiff(diff: string): string {
  return diff.replace(/^-.*\n/gm, "").replace(/^[+ ]/gm, "");
}

/** Replaces text, and fails if it is missing, so that a change to the guide cannot skip an edit. */
export function edit(source: string, from: string, to: string): string {
  assert.ok(source.includes(from), `Cannot find ${from} in:\n${source}`);
  return source.replace(from, () => to);
}

/** Applies a diff whose hunks are separated by empty lines. A hunk without context goes at the top. */
export function applyDiff(source: string, diff: string): string {
  return diff.split(/^\n/m).reduceRight((text, hunk) => edit(text, beforeDiff(hunk), afterDiff(hunk)), source);
}

/** Changes the outbox module to the storage that the guide's table gives for a Drizzle driver. */
export function withStorageFor(driver: "libsql" | "mysql2", outboxModule: string): string {
  const row = guideSection("SQLite and MySQL", GUIDE).split("\n").find((line) => line.includes(`orm/${driver}\``))!;
  const [, call, entryPoint] = [...row.matchAll(/`(.+?)`/g)].map(([, code]) => code!);
  return edit(outboxModule, "postgresStorage(db.$client)", call!)
    .replace("postgresStorage", call!.split("(")[0]!).replace("@owed/outbox/postgres", entryPoint!);
}
