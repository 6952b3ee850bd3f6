/**
 * Turns the manual's text and a reader's question into terms that can be compared.
 * @module
 */
import { stemmer } from "stemmer";
import { SYNONYMS } from "./synonyms.ts";

/** General lists also drop words that matter here, such as "not", "once", "after" and "down". */
const STOP_WORDS: ReadonlySet<string> = new Set(
  `a about am an and any anything are as at be been being but by can could did do does doing for from get gets getting
  got had happen happens has have how i if in into is it its just know let like make me my need of on or our please
  possible s should so some someone something sure than that the their them then there these they this to us use using
  want was way we were what when where whether which who why will with would you your`.split(/\s+/),
);

/** Words that count as another, in the manual and in a query: our own synonyms, and forms that the stemmer misses. */
const SAME_AS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    app: "application",
    delivery: "deliver",
    failure: "fail",
    handler: "receiver",
    job: "deliver",
    kept: "keep",
    lost: "lose",
    ran: "run",
    sent: "send",
    slowly: "slow",
    written: "write",
  }).map(([word, other]) => [stemmer(word), stemmer(other)]),
);

const synonymsByStem: ReadonlyMap<string, string[]> = new Map(
  Object.entries(SYNONYMS).flatMap(([ours, theirs]) =>
    theirs.split(" ").map((word) => [stem(word), ours.split(" ").map(stem)] as const)
  ),
);

function stem(word: string): string {
  if (!/^[a-z]+$/.test(word)) return word;
  const root = stemmer(word);
  // Results highlight the stem, and "retri" is not part of "retry".
  return (SAME_AS.get(root) ?? root).replace(/(?<=.{4})i$/, "");
}

/** Names such as `ctx.signal` and `--dry-run` count whole as well as in parts, so an exact match ranks higher. */
function words(text: string): string[] {
  const plain = text.toLowerCase().replace(/\b(\w+n['’]t|cannot|(is|are|do|does|did|wo|ca)nt)\b/g, "not");
  return [...plain.match(/[\p{L}\d]+/gu) ?? [], ...plain.match(/\w+([._-]\w+)+/g) ?? []]
    .filter((word) => !STOP_WORDS.has(word));
}

/** The terms to index. A name such as `maxAttempts` is also found by its words. */
export function textTerms(text: string): string[] {
  const parts = text.match(/\b[a-z]+([A-Z][a-z]+)+\b/g)?.join(" ").replace(/[A-Z]/g, " $&") ?? "";
  return words(`${text} ${parts}`).map(stem);
}

/** The terms to look up, ending with the word that the reader may still be typing. */
export function queryTerms(query: string): string[] {
  const all = words(query);
  // Small numbers are the reader's own example, and the library's name fits every page.
  const specific = all.filter((word) => !/^(\d\d?|owed|library)$/.test(word));
  const stems = (specific.length > 0 ? specific : all).map(stem);
  const synonyms = stems.flatMap((term) => synonymsByStem.get(term) ?? []).filter((term) => !stems.includes(term));
  return [...new Set([...synonyms, ...stems])];
}
