// Findings and descriptions of pauses put names in double quotes, inside which a shell runs `$(...)`. Scripts read the
// same sentences as JSON, so the quotes are changed only where they are printed as text.
import { shellWord, UNCOPYABLE } from "./command_line.ts";

/** The operator's own words that end the description of a pause. The description of another pause may follow. */
const REASON = /\buntil (?:resumed|[\dT:.-]+Z): .*?(?=; (?:target|receiver|lane) "|$)/;
/** A target or topic, which is a JSON string. */
const JSON_NAME = /(?<=\b(?:target|topic) )("(?:\\["\\bfnrt]|\\u[\da-f]{4}|[^"\\\p{Cc}]|[\x7f-\x9f])*")/u;
/** Any other name, which stands unescaped between its quotes. */
const BARE_NAME = /(?<=^|\s)"(.+?)"(?=$|[\s,;:)])/;
const PARTS = new RegExp([REASON, JSON_NAME, BARE_NAME].map(({ source }) => source).join("|"), "gsu");

/** What a shell would alter between double quotes. */
const ALTERED = /["$`\\!]/;

/** Gives a shell's quotes to the names in a sentence that could not be pasted with their double quotes. */
export function requote(sentence: string): string {
  return sentence.replaceAll(PARTS, (part, json: string | undefined, bare: string | undefined) => {
    const name: string | undefined = json === undefined ? bare : JSON.parse(json);
    return name !== undefined && (ALTERED.test(name) || UNCOPYABLE.test(name)) ? shellWord(name) : part;
  });
}
