import assert from "node:assert/strict";
import { readText, sourceFiles } from "./source_files.ts";
import { findPages } from "./doc_pages.ts";

/** A fenced block of TypeScript in the documentation. */
export interface Example {
  /** Its location and name. */
  readonly title: string;
  readonly code: string;
  /** The name under which the reader saves it, if it is part of a larger program. */
  readonly file: string | undefined;
  /** Whether it is only type-checked: its fence says `no-run`, because it needs a server or never ends. */
  readonly onlyChecked: boolean;
  /** What its `console.log` lines are said to print, in order. */
  readonly prints: readonly string[];
}

/** Every example in the doc comments of the published files, the README, `docs/` and the site's home page. */
export function examples(): Example[] {
  const inComments = sourceFiles("mod.ts", "relay.ts", "src").flatMap(({ path, text }) =>
    [...text.matchAll(/^[ \t]*\/\*\*[\s\S]*?\*\//gm)].flatMap((comment) =>
      examplesIn(path, comment[0].replace(/^[ \t]*\* ?/gm, ""), text.slice(0, comment.index).split("\n").length)
    )
  );
  const pages = findPages("README.md", "docs/**/*.md", "tools/site/home.md");
  // Blocks with a file name are run by tests/suite/adapters (ORMs), tests/frameworks and tests/install (the tutorial).
  return [...inComments, ...pages.flatMap((path) => examplesIn(path, readText(path)))].filter(({ file }) => !file);
}

/** The documentation comment of what a module of `src/` exports, or undefined. */
export function commentOf(name: string): string | undefined {
  const declaration = new RegExp(
    `(/\\*\\*(?:(?!\\*/)[\\s\\S])*\\*/)\\nexport (?:async )?(?:function|const) ${name}\\b`,
  );
  for (const { text } of sourceFiles("src")) {
    const found = declaration.exec(text);
    if (found) return found[1];
  }
  return undefined;
}

/** The blocks of TypeScript in a text that starts at `firstLine` of the file `path`. */
export function examplesIn(path: string, text: string, firstLine = 1): Example[] {
  return [...text.matchAll(/^```ts\b([^\n]*)\n([\s\S]*?)^```$/gm)].map((fence) => {
    const before = text.slice(0, fence.index);
    const heading = [...before.matchAll(/^(?:@example|#+) +(.+)$/gm)].at(-1)?.[1] ?? "the first example";
    const code = fence[2]!;
    return {
      title: `${path}:${firstLine + before.split("\n").length - 1} ${heading}`,
      code,
      file: /\bfile=(\S+)/.exec(fence[1]!)?.[1],
      onlyChecked: /\bno-run\b/.test(fence[1]!),
      prints: [...code.matchAll(/^ *console\.log\(.*\); \/\/ (.+)$/gm)].map((line) => line[1]!),
    };
  });
}

/** Asserts that the output has these lines, in order. */
export function assertPrints(output: string, lines: readonly string[]): void {
  let rest = bare(output);
  for (const line of lines) {
    assert.ok(rest.includes(bare(line)), `It should print ${line}, and printed:\n${output}`);
    rest = rest.slice(rest.indexOf(bare(line)) + bare(line).length);
  }
}

/** The runtimes break lines, quote and set commas differently. */
function bare(text: string): string {
  return text.replace(/[\s,]+/g, "").replaceAll("'", '"');
}
