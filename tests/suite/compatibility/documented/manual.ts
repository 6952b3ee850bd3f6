import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Example, examplesIn } from "../../../support/doc_examples.ts";

/** The user docs of a release. */
export interface Manual {
  /** The Markdown of each page, by its path. */
  readonly pages: ReadonlyMap<string, string>;
  /** All pages together. */
  readonly text: string;
  readonly examples: readonly Example[];
}

const FENCED = /^ *```[\s\S]*?^ *```$/gm;

export function readManual(folder: string): Manual {
  const paths = globSync(["README.md", "docs/**/*.md"], { cwd: folder })
    .filter((path) => !path.startsWith("docs/contributing/")).sort();
  const pages = new Map(paths.map((path) => [path, readFileSync(join(folder, path), "utf8")]));
  return {
    pages,
    text: [...pages.values()].join("\n"),
    examples: [...pages].flatMap(([path, text]) => examplesIn(path, text)),
  };
}

/** Splits Markdown at its headings of this level and above. */
export function sections(markdown: string, level: number): { heading: string; text: string }[] {
  return markdown.split(new RegExp(`^#{2,${level}} `, "m")).map((text) => ({ heading: text.split("\n")[0]!, text }));
}

/** The contents of the inline code spans. */
export function spans(markdown: string): string[] {
  return captures(markdown.replace(FENCED, ""), /`([^`]+)`/g);
}

/** The contents of the inline code spans and the fenced blocks. */
export function code(markdown: string): string[] {
  return [...spans(markdown), ...markdown.match(FENCED) ?? []];
}

export function words(texts: readonly string[]): Set<string> {
  return new Set(texts.join(" ").match(/\w+/g));
}

/** The values of the pattern's first group. */
export function captures(text: string, pattern: RegExp): string[] {
  return [...text.matchAll(pattern)].map((match) => match[1]!);
}
