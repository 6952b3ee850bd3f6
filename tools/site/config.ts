/**
 * VitePress's configuration.
 * @module
 */
import type { DefaultTheme, UserConfig } from "vitepress";
import type { Section } from "./contents.ts";
import { githubMarkdown } from "./github_markdown.ts";
import { indexing } from "./search/indexing.ts";

export interface Site {
  readonly base: string;
  readonly repository: string | undefined;
  readonly summary: string;
  readonly sections: Section[];
  /** The repository's file behind each page. */
  readonly files: Record<string, string>;
}

export function siteConfig({ base, repository, summary, sections, files }: Site): UserConfig<DefaultTheme.Config> {
  return {
    title: "owed",
    description: summary,
    base,
    // pages.ts has checked the links, and their anchors too.
    ignoreDeadLinks: true,
    markdown: githubMarkdown,
    // The search index is large, but loads only when someone searches.
    vite: { build: { chunkSizeWarningLimit: 2000 } },
    transformPageData: ({ relativePath }) => ({
      // The link to GitHub reads this path.
      filePath: files[relativePath],
      ...(relativePath === "index.md" && { frontmatter: { layout: "home", pageClass: "home" } }),
    }),
    themeConfig: {
      nav: [
        { text: "Manual", link: "/docs/", activeMatch: "^/docs/" },
        // A target makes the browser load what VitePress's router does not know.
        { text: "API reference", link: "/api-reference/", target: "_self" },
        { text: "llms.txt", link: `${base}llms.txt`, target: "_self" },
      ],
      sidebar: sections.map(({ title, entries }, index) => ({
        text: title,
        collapsed: index > 0,
        items: entries.map(({ title, link }) => ({ text: title, link: `/${link.replace("/index.md", "/")}` })),
      })),
      outline: [2, 3],
      search: { provider: "local", options: indexing(sections, base) },
      ...(repository && {
        socialLinks: [{ icon: "github", link: repository }],
        editLink: { pattern: `${repository}/blob/main/:path`, text: "View this page on GitHub" },
      }),
    },
  };
}
