/** Finds the test files, and the titles in them, that the paths on the runner's command line refer to. */
import { globSync, readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { SUITES } from "./selection.ts";

/** A mistake in the paths on the command line. */
export class PathError extends Error {}

export interface FoundTests {
  readonly files: readonly string[];
  /** The titles to run in these files, or undefined for all. */
  readonly titles?: readonly string[];
}

/**
 * Finds the test files whose path contains one of `parts`, or all of them. A file of shared cases, under `tests/suite`,
 * stands for the test files that import it, and for its own cases in them.
 *
 * @throws {PathError} if a part matches nothing, or if test files and shared cases are named together
 */
export async function findTests(parts: readonly string[]): Promise<FoundTests> {
  const all = globSync(SUITES.map((suite) => `tests/${suite}/**/*.test.ts`)).sort();
  if (parts.length === 0) return { files: all };
  const matching = (files: readonly string[], wanted: readonly string[] = parts): string[] =>
    files.filter((file) => wanted.some((part) => file.includes(part.replace(/^\.\//, ""))));
  const others = parts.filter((part) => matching(all, [part]).length === 0);
  if (others.length === 0) return { files: matching(all) };

  const allShared = [...new Set(all.flatMap((file) => [...sharedImportsOf(file)]))];
  const unknown = others.find((part) => matching(allShared, [part]).length === 0);
  if (unknown !== undefined) throw new PathError(`No test file has "${unknown}" in its path`);
  if (others.length < parts.length) throw new PathError(`Run the shared cases of "${others[0]}" apart from test files`);
  const shared = matching(allShared);
  const titles = (await Promise.all(shared.map(caseTitlesOf))).flat();
  return {
    files: all.filter((file) => shared.some((cases) => sharedImportsOf(file).has(cases))),
    ...(titles.length > 0 && { titles }),
  };
}

/** The files under `tests/suite` that a file imports, directly or through each other. */
export function sharedImportsOf(file: string, found: Set<string> = new Set()): Set<string> {
  for (const [path] of readFileSync(file, "utf8").matchAll(/(?<=^(?:import|export|\}) .*\bfrom ")\.[^"]+/gm)) {
    const imported = join(dirname(file), path);
    if (!imported.startsWith("tests/suite/") || found.has(imported)) continue;
    sharedImportsOf(imported, found.add(imported));
  }
  return found;
}

/** Shared cases are exported as objects whose names end in `Cases`, and whose keys are the titles. */
async function caseTitlesOf(file: string): Promise<string[]> {
  const exported: Record<string, object> = await import(pathToFileURL(resolve(file)).href);
  return Object.entries(exported).flatMap(([name, cases]) => name.endsWith("Cases") ? Object.keys(cases) : []);
}
