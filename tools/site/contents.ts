/**
 * The manual's table of contents, which gives the sidebar and llms.txt.
 * @module
 */
import { globSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { toString } from "mdast-util-to-string";
import { visit } from "unist-util-visit";
import { markdown, sitePath } from "./pages.ts";

export interface Section {
  readonly title: string;
  readonly entries: { readonly title: string; readonly link: string; readonly description: string }[];
}

export const CONTENTS = "docs/README.md";

/** Reads each `## Section` and its `- [Title](path.md): description` items. Links start at the site's root. */
export function readContents(): Section[] {
  const sections: Section[] = [];
  visit(markdown.parse(readFileSync(CONTENTS, "utf8")), (node, _index, parent) => {
    if (node.type === "heading" && node.depth === 2) sections.push({ title: toString(node), entries: [] });
    if (node.type !== "paragraph" || parent?.type !== "listItem") return;
    const [link, ...rest] = node.children;
    if (link?.type !== "link") return;
    sections.at(-1)?.entries.push({
      title: toString(link).replace(/\s+/g, " "),
      link: link.url.replace(/^[^#]+/, (file) => sitePath(posix.join("docs", file))),
      description: toString(rest).replace(/^:/, "").replace(/\s+/g, " ").trim(),
    });
  });
  return sections;
}

/** The pages in docs/ that the contents leave out. */
export function unlistedPages(sections: Section[]): string[] {
  const listed = new Set(sections.flatMap(({ entries }) => entries.map(({ link }) => link)));
  return globSync("docs/**/*.md").map((path) => path.replaceAll("\\", "/"))
    .filter((path) => path !== CONTENTS && !listed.has(sitePath(path)));
}

/** The contents in the format of llms.txt, with links to each page's Markdown. */
export function llmsText(sections: Section[], summary: string, siteUrl: string): string {
  const lists = sections.map(({ title, entries }) => {
    const items = entries.map(({ title, link, description }) =>
      `- [${title}](${siteUrl}${link})${description && `: ${description}`}\n`
    );
    return `## ${title}\n\n${items.join("")}`;
  });
  return [`# owed\n\n> ${summary}\n\nThe [overview](${siteUrl}overview.md) has a first example.\n`, ...lists].join(
    "\n",
  );
}
