/**
 * What goes into the search index. This runs during the build.
 * @module
 */
import type { DefaultTheme } from "vitepress";
import type { Section } from "../contents.ts";
import { FIELDS } from "./ranking.ts";
import { textTerms } from "./terms.ts";

interface IndexedSection {
  readonly id: string;
  readonly title: string;
  readonly titles: string[];
  readonly text: string;
}

/** Source files, and the pages that only lead to others. */
const UNINDEXED = /^(source|tests)\/|^(docs\/)?index\.md$/;

/** A section's summary is its first sentence or, at the top of a page, the page's description in the contents. */
export function indexing(sections: Section[], base: string): DefaultTheme.LocalSearchOptions {
  const descriptions = new Map(
    sections.flatMap(({ entries }) => entries).map(({ link, description }) => [
      base + link.replace(/\/index\.md$/, "/").replace(/\.md$/, ".html"),
      description,
    ]),
  );
  const options = {
    fields: FIELDS,
    tokenize: textTerms,
    extractField(section: IndexedSection, field: string): string | string[] {
      if (field !== "summary") return section[field as keyof IndexedSection];
      const description = section.titles.length === 0 ? descriptions.get(section.id.split("#")[0]!) : undefined;
      return description || section.text.trim().split(/[.:]\s/, 1)[0]!;
    },
  };
  return {
    detailedView: true,
    miniSearch: { options },
    _render: (text, env, md) => UNINDEXED.test(env.relativePath) ? "" : md.render(text, env),
  };
}
