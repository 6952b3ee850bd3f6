// Findings and descriptions of pauses put names in double quotes, inside which a shell runs `$(...)`. Scripts read the
// same sentences as JSON, so the quotes are changed only where they are printed as text.
import { shellWord, UNCOPYABLE } from "./command_line.ts";

/**
 * A target or topic, which is a JSON string, or another name, which stands unescaped between its quotes. Each follows
 * its noun, unlike a quotation in an operator's reason.
 */
const QUOTED =
  /(?<=\b(?:target|topic) )("(?:\\["\\bfnrt]|\\u[\da-f]{4}|[^"\\\p{Cc}]|[\x7f-\x9f])*")|(?<=\b(?:receiver|lane|consumer|event) )"(.+?)"(?=$|[\s,;:)])/gsu;

/** What a shell would alter between double quotes. */
const ALTERED = /["$`\\!]/;

/** Gives a shell's quotes to the names in a sentence that could not be pasted with their double quotes. */
export function requote(sentence: string): string {
  return sentence.replaceAll(QUOTED, (quoted, json: string | undefined, bare: string | undefined) => {
    const name: string = bare ?? JSON.parse(json!);
    return ALTERED.test(name) || UNCOPYABLE.test(name) ? shellWord(name) : quoted;
  });
}
