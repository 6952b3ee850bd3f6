// Parses the ids that an operator pipes to a command. Delivery ids are plain numbers, so a misread list would change the
// wrong rows. A line with more than an id is therefore rejected: `1,234` could be one id or two, and `17<tab>3` could be
// an id and its attempt count.

import { UsageError } from "./exit_codes.ts";

/** The kind of id that a list holds. */
export interface IdFormat {
  /** Describes an id, for error messages. */
  readonly expected: string;
  is(text: string): boolean;
}

const REMEDY = "list one id per line, without a header, quotes or other columns, or pass a JSON array";

/**
 * Reads one id per line, or a JSON array of ids.
 *
 * @throws {UsageError} naming the first line or element that is not an id
 */
export function parseIdList(input: string, { expected, is }: IdFormat): string[] {
  const isArray = input.trimStart().startsWith("[");
  return (isArray ? elementsOf(input) : input.split(/\r*\n|\r/)).flatMap((entry, index) => {
    const id = entry.trim().toLowerCase();
    if (id === "" && !isArray) return [];
    if (is(id)) return id;
    throw new UsageError(
      `${isArray ? "element" : "line"} ${index + 1} of the standard input has ${JSON.stringify(entry.slice(0, 80))} ` +
        `where ${expected}, was expected; ${REMEDY}`,
    );
  });
}

function elementsOf(json: string): string[] {
  // A number is taken as written, because a delivery id can have more digits than JavaScript holds.
  const asWritten = (_: string, value: unknown, context?: { source: string }): unknown =>
    typeof value === "number" ? context!.source : value;
  try {
    const elements: unknown[] = JSON.parse(json, asWritten);
    return elements.map((element) => typeof element === "string" ? element : JSON.stringify(element));
  } catch (error) {
    throw new UsageError(`the standard input is not valid JSON (${(error as Error).message}); ${REMEDY}`);
  }
}
