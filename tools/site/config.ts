/**
 * VitePress's configuration.
 * @module
 */
import type { DefaultTheme, UserConfig } from "vitepress";
import type { Section } from "./contents.ts";
import { githubMarkdown } from "./github_markdown.ts";

export interface Site {
  readonly base: string;
  readonly repository: string | undefined;
  readonly summary: string;
  readonly sections: Section[];
  /** The repository's file behind each page. */
  readonly files: Record<string, string>;
}

// VitePress sends the text of MiniSearch's functions to the browser, so they cannot use anything outside themselves.
const search: DefaultTheme.LocalSearchOptions = {
  detailedView: true,
  miniSearch: {
    options: {
      // Names such as `ctx.signal` and `--dry-run` count whole as well as in parts, so an exact match ranks higher.
      tokenize: (text) => [...text.match(/[\p{L}\d]+/gu) ?? [], ...text.match(/\w+([._-]\w+)+/g) ?? []],
      processTerm: (term) => !/^(an?|the|i|my|is|do|does|can|how|what|to|of|in)$/i.test(term) && term.toLowerCase(),
    },
    searchOptions: {
      // Only long words may be misspelt: W001 must not match W002.
      fuzzy: (term) => /^[a-z]{6,}$/.test(term) && 0.15,
      // The long tables that define a name would otherwise rank below every passing mention.
      boostDocument: (id) => /contributing|changelog/i.test(id) ? 0.1 : /\/(api|configuration)\.html/.test(id) ? 2 : 1,
    },
  },
  _render: (text, env, md) => /^(source|tests)\//.test(env.relativePath) ? "" : md.render(text, env),
};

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
    // The link to GitHub reads this path.
    transformPageData: ({ relativePath }) => ({ filePath: files[relativePath] }),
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
      search: { provider: "local", options: search },
      ...(repository && {
        socialLinks: [{ icon: "github", link: repository }],
        editLink: { pattern: `${repository}/blob/main/:path`, text: "View this page on GitHub" },
      }),
    },
  };
}
