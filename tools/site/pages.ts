/**
 * Reads the site's pages by following their links. Paths are relative to the repository's root.
 * @module
 */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { posix } from "node:path";
import Slugger from "github-slugger";
import type { Root } from "mdast";
import { toString } from "mdast-util-to-string";
import { remark } from "remark";
import remarkGfm from "remark-gfm";
import { visit } from "unist-util-visit";

export interface Pages {
  /** Each page by the path of its file, with links that lead within the site. */
  readonly pages: Map<string, Root>;
  readonly images: Set<string>;
  readonly deadLinks: string[];
}

export const HOME = "tools/site/home.md";

const IMAGE = /\.(png|svg|jpe?g|gif|webp)$/;
const NOT_SOURCE = /^\.|^node_modules$|\.db(-\w+)?$/;

export const markdown = remark().use(remarkGfm, { tablePipeAlign: false }).data("settings", { bullet: "-" });

/** Where a file of the repository lies among the site's sources. */
export function sitePath(path: string): string {
  if (IMAGE.test(path)) return path;
  if (path === HOME) return "index.md";
  if (path === "README.md") return "overview.md";
  const page = path.endsWith(".md") ? path.replace(/README\.md$/, "index.md") : `source/${path}.md`;
  // VitePress and GitHub Pages leave out names that start with a dot.
  return page.replace(/(^|\/)\./g, "$1");
}

/** Reads these pages and everything that they lead to. */
export function readPages(starts: string[]): Pages {
  const pages = new Map(starts.map((path) => [path, readPage(path)]));
  const images = new Set<string>();
  const deadLinks: string[] = [];
  // The loop also reaches the pages that it adds.
  for (const [path, page] of pages) {
    visit(page, (node) => {
      if (!("url" in node) || URL.canParse(node.url)) return;
      const report = (reason: string): void => {
        deadLinks.push(`${path}:${node.position?.start.line}: dead link ${node.url} (${reason})`);
      };
      const [file, anchor] = decodeURI(node.url).split("#");
      const target = file ? resolveLink(path, file) : path;
      if (target.startsWith("..") || !existsSync(target)) return report("no such file");
      if (IMAGE.test(target)) images.add(target);
      else if (!pages.has(target)) pages.set(target, readPage(target));
      if (anchor && target.endsWith(".md") && !anchorsOf(pages.get(target)!).has(anchor)) report("no such heading");
      node.url = posix.relative(posix.dirname(sitePath(path)), sitePath(target)) + (anchor ? `#${anchor}` : "");
    });
  }
  return { pages, images, deadLinks };
}

function resolveLink(from: string, link: string): string {
  const target = posix.join(posix.dirname(from), link, ".");
  const readme = posix.join(target, "README.md");
  return existsSync(readme) ? readme : target;
}

/** A source file becomes a page with one code block, and a folder becomes a list of links. */
function readPage(path: string): Root {
  if (path.endsWith(".md")) return markdown.parse(readFileSync(path, "utf8"));
  const title = `# \`${path}\`\n\n`;
  if (statSync(path).isDirectory()) {
    const names = readdirSync(path).filter((name) => !NOT_SOURCE.test(name)).sort();
    return markdown.parse(title + names.map((name) => `- [\`${name}\`](${posix.basename(path)}/${name})\n`).join(""));
  }
  const page = markdown.parse(title);
  const lang = path.endsWith("Dockerfile") ? "dockerfile" : posix.extname(path).slice(1);
  page.children.push({ type: "code", lang, value: readFileSync(path, "utf8").trimEnd() });
  return page;
}

function anchorsOf(page: Root): Set<string> {
  const slugger = new Slugger();
  const anchors = new Set<string>();
  visit(page, "heading", (heading) => void anchors.add(slugger.slug(toString(heading))));
  return anchors;
}
