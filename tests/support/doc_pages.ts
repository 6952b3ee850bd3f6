import { globSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The repository's root directory, with a trailing separator. */
export const root: string = fileURLToPath(new URL("../../", import.meta.url));

/** Sorted paths, relative to the root, of the files that match the glob patterns. */
export function findPages(...patterns: string[]): string[] {
  return globSync(patterns, { cwd: root }).map((path) => path.replaceAll("\\", "/")).sort();
}

/** The targets of a Markdown page's links and images, except those that have a URL scheme. */
export function localLinks(markdown: string): string[] {
  const prose = withoutCodeBlocks(markdown).replace(/(`+).+?\1/g, "");
  return [...prose.matchAll(/(?:\]\(|^\[[^\]^]+\]: +|\b(?:src|srcset|href)=")([^\s)"]+)/gm)]
    .map(([, target]) => target!).filter((target) => !/^[a-z]+:/.test(target));
}

/** The anchors that GitHub gives a Markdown page: one per heading, and explicit `<a id>` elements. */
export function anchors(markdown: string): Set<string> {
  const prose = withoutCodeBlocks(markdown);
  const found = new Set<string>();
  for (const [, heading] of prose.matchAll(/^#+ +(.+)$/gm)) {
    const slug = heading!.replace(/\]\(.*?\)/g, "").toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, "").replaceAll(
      " ",
      "-",
    );
    let unique = slug;
    for (let count = 1; found.has(unique); count++) unique = `${slug}-${count}`;
    found.add(unique);
  }
  for (const [, id] of prose.matchAll(/<a (?:id|name)="(.+?)"/g)) found.add(id!);
  return found;
}

function withoutCodeBlocks(markdown: string): string {
  return markdown.replace(/^ *(`{3,})[\s\S]*?^ *\1$/gm, "");
}
