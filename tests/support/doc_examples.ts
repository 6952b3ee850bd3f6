import { readText, sourceFiles } from "./source_files.ts";
import { findPages } from "./doc_pages.ts";

/** A fenced block of TypeScript in the documentation. */
export interface Example {
  /** Its location and name. */
  readonly title: string;
  readonly code: string;
  /** Whether it is only type-checked: its fence says `no-run`, because it needs a server or never ends. */
  readonly onlyChecked: boolean;
  /** What its `console.log` lines are said to print, in order. */
  readonly prints: readonly string[];
}

/** Every example in the doc comments of the published files, the README, `docs/` and the site's home page. */
export function examples(): Example[] {
  const inComments = sourceFiles("mod.ts", "relay.ts", "src").flatMap(({ path, text }) =>
    [...text.matchAll(/^[ \t]*\/\*\*[\s\S]*?\*\//gm)].flatMap((comment) =>
      fenced(path, comment[0].replace(/^[ \t]*\* ?/gm, ""), text.slice(0, comment.index).split("\n").length)
    )
  );
  const pages = findPages("README.md", "docs/**/*.md", "tools/site/home.md");
  return [...inComments, ...pages.flatMap((path) => fenced(path, readText(path), 1))];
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

function fenced(path: string, text: string, firstLine: number): Example[] {
  // Blocks with a file name are run by tests/suite/adapters (ORMs), tests/frameworks and tests/install (the tutorial).
  return [...text.matchAll(/^```ts\b(?! file=)([^\n]*)\n([\s\S]*?)^```$/gm)].map((fence) => {
    const before = text.slice(0, fence.index);
    const heading = [...before.matchAll(/^(?:@example|#+) +(.+)$/gm)].at(-1)?.[1] ?? "the first example";
    const code = fence[2]!;
    return {
      title: `${path}:${firstLine + before.split("\n").length - 1} ${heading}`,
      code,
      onlyChecked: /\bno-run\b/.test(fence[1]!),
      prints: [...code.matchAll(/^ *console\.log\(.*\); \/\/ (.+)$/gm)].map((line) => line[1]!),
    };
  });
}
