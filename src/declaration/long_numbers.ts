/**
 * Decodes JSON from SQL or another service that has numbers with more digits than a JavaScript number holds.
 *
 * Such a number is never rounded: the event's upgrade and schema get its text. The payload is refused if they reject
 * that text, or if they accept a decimal's text but mistake it, as `z.number().catch(0)` and an upgrade's `a + b` do.
 *
 * @module
 */
import { decodeJson, PayloadUndecodable } from "./codec.ts";
import type { AnyEventDefinition } from "./event.ts";
import type { Json } from "./json.ts";
import {
  copyOf,
  differences,
  fieldOf,
  type Path,
  pathOfIssue,
  pathsWhere,
  replaced,
  valueAt,
} from "./payload_paths.ts";

/** Bounds the validations of a schema that reports one rejected field at a time. */
const MAX_TRIES = 16;
const ADVICE = "send it as text, or declare it with z.coerce.string(), or with z.coerce.number() to round it";

/** A payload in which long numbers have become text. */
export interface QuotedPayload {
  readonly payload: unknown;
  readonly version: number;
  /** The text of those numbers. */
  readonly longNumbers: ReadonlySet<string>;
  /** Whether a field may be text for a long decimal although it is a number for a short one, as in a loose schema. */
  readonly allowsEither: boolean;
}

/**
 * Upgrades and validates the payload, and leaves the given one unchanged.
 *
 * @throws {PayloadUndecodable} if the declaration rejects or mistakes the text of a long number
 */
export async function decodeLongNumbers(event: AnyEventDefinition, quoted: QuotedPayload): Promise<unknown> {
  const { payload, version, longNumbers } = quoted;
  const isLong = (value: unknown): boolean => longNumbers.has(value as string);
  let result: unknown;
  try {
    result = await decodeJson(event, copyOf(payload) as Json, version);
  } catch (error) {
    if (!rejectedPaths(error).some((path) => isLong(valueAt(payload, path)))) throw error;
    const { path, reason, issues, shownPath } = error as PayloadUndecodable;
    const explained = `${reason}. A number with more digits than JavaScript holds arrives as text: ${ADVICE}`;
    throw new PayloadUndecodable(event.name, path, explained, issues, shownPath);
  }
  // Integers are left out, because a long one is usually an id, on which nobody does arithmetic.
  const decimals = pathsWhere(payload, (value) => isLong(value) && !/^-?\d+$/.test(value as string));
  if (await takesText(event, quoted, decimals)) return result;
  const reason = "has a decimal with more digits than JavaScript holds, where a number may be expected";
  throw new PayloadUndecodable(event.name, "", `${reason}: ${ADVICE}`);
}

/** Whether the declaration rejects these decimals as numbers, or makes the same of a number as of its text. */
async function takesText(
  event: AnyEventDefinition,
  { payload, version, allowsEither }: QuotedPayload,
  decimals: readonly Path[],
): Promise<boolean> {
  const numberAt = (path: Path): number => Number(valueAt(payload, path));
  const textAt = (path: Path): string => String(numberAt(path));
  for (let tries = 0, paths = decimals; tries < MAX_TRIES && paths.length > 0; tries++) {
    try {
      const fromNumbers = await decodeJson(event, replaced(payload, paths, numberAt) as Json, version);
      const fromText = await decodeJson(event, replaced(payload, paths, textAt) as Json, version);
      const texts = new Set<unknown>(allowsEither ? paths.map(textAt) : []);
      return differences(fromNumbers, fromText).every((path) => texts.has(valueAt(fromText, path)));
    } catch (error) {
      // The rejected fields need text. Compare the others.
      const rejected = new Set(rejectedPaths(error).map(fieldOf));
      const others = paths.filter((path) => !path.some((_, end) => rejected.has(fieldOf(path.slice(0, end + 1)))));
      if (others.length === paths.length) break;
      paths = others;
    }
  }
  return true;
}

/** Where a schema rejected a payload. Empty for any other error. */
function rejectedPaths(error: unknown): Path[] {
  return error instanceof PayloadUndecodable ? error.issues.map(pathOfIssue) : [];
}
