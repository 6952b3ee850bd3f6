/**
 * How MiniSearch looks up a query and orders the results. This runs in the browser.
 * @module
 */
import type { DefaultTheme } from "vitepress";
import { queryTerms, textTerms } from "./terms.ts";

type SearchOptions = NonNullable<DefaultTheme.LocalSearchOptions["miniSearch"]>["searchOptions"];

/** The first pattern that matches a section's address gives its weight. */
const WEIGHTS: readonly (readonly [RegExp, number])[] = [
  [/\/(contributing|changelog)\b/i, 0.1],
  [/\/docs\/(api|reference\/(configuration|support))\.html/, 0.7],
  [/\/docs\/reference\//, 0.45],
  [/\/docs\//, 1],
];
const OTHER_WEIGHT = 0.4;

/** A section's heading, the headings above it, its summary and its text. */
export const FIELDS: string[] = ["title", "titles", "summary", "text"];

/** These say little about a question's topic, but are rare enough in headings to score highly there. */
const COMMON_TERMS: ReadonlySet<string> = new Set(
  textTerms("all application delivery event handle message one only outbox process receiver run work"),
);

export const ranking: SearchOptions = {
  tokenize: queryTerms,
  prefix: (_term, index, terms) => index === terms.length - 1,
  // Only long words may be misspelt: W001 must not match W002.
  fuzzy: (term) => /^[a-z]{7,}$/.test(term) && 0.2,
  weights: { prefix: 0.15, fuzzy: 0.15 },
  // Passed here too, because the search box knows only VitePress's own fields.
  fields: FIELDS,
  boost: { title: 3, summary: 1.2, text: 1.5, titles: 0.5 },
  // Unlike the defaults, these give a long section little credit for mentioning a word once.
  bm25: { k: 2, b: 0.9, d: 0.2 },
  boostTerm: (term) => COMMON_TERMS.has(term) ? 0.4 : 1,
  boostDocument: (id) => WEIGHTS.find(([pattern]) => pattern.test(id))?.[1] ?? OTHER_WEIGHT,
};
