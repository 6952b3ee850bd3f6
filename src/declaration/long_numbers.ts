/**
 * Decodes JSON from SQL or another service that has numbers with more digits than a JavaScript number holds.
 *
 * Such a number is never rounded, because owed cannot tell an amount from an average. The event's upgrade and schema
 * get its text. The payload is refused if they reject the text, or accept it but mistake it, as `z.number().catch(0)`
 * and an upgrade's `a + b` do.
 *
 * @module
 */
import { isDeepStrictEqual } from "node:util";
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
  /** Whether the application expects long decimals as text, as it does large integers. Default false. */
  readonly exactDecimals?: boolean;
}

/**
 * Upgrades and validates the payload, and leaves the given one unchanged.
 *
 * @throws {PayloadUndecodable} if the declaration rejects or mistakes the text of a long number
 */
export async function decodeLongNumbers(event: AnyEventDefinition, quoted: QuotedPayload): Promise<unknown> {
  const result = await decodeText(event, quoted);
  if (!await mistakesText(event, quoted, result)) return result;
  const reason = "has a number with more digits than JavaScript holds, whose text may be mistaken for a number";
  throw new PayloadUndecodable(event.name, "", `${reason}: ${ADVICE}`);
}

/** Decodes the payload, and explains a rejection that concerns the text of a long number. */
async function decodeText(
  event: AnyEventDefinition,
  { payload, version, longNumbers }: QuotedPayload,
): Promise<unknown> {
  try {
    return await decodeJson(event, copyOf(payload) as Json, version);
  } catch (error) {
    const isLong = (value: unknown): boolean => longNumbers.has(value as string);
    const isAboutLong = rejectedPaths(error).some((path) => pathsWhere(valueAt(payload, path), isLong).length > 0);
    throw isAboutLong ? withAdvice(event, error) : error;
  }
}

function withAdvice({ name }: AnyEventDefinition, error: unknown): PayloadUndecodable {
  const { path, reason, issues, shownPath } = error as PayloadUndecodable;
  const explained = `${reason}. A number with more digits than JavaScript holds arrives as text: ${ADVICE}`;
  return new PayloadUndecodable(name, path, explained, issues, shownPath);
}

/**
 * Whether the declaration accepts a long number's text, but would have made something else of a number.
 *
 * @param result what it made of the payload
 */
async function mistakesText(event: AnyEventDefinition, quoted: QuotedPayload, result: unknown): Promise<boolean> {
  const { payload, longNumbers, allowsEither, exactDecimals } = quoted;
  const { exact = [], decimals = [] } = Object.groupBy(
    pathsWhere(payload, (value) => longNumbers.has(value as string)),
    (path) => exactDecimals || /^-?\d+$/.test(valueAt(payload, path) as string) ? "exact" : "decimals",
  );
  if (event.schema === undefined && event.upgrade === undefined) return decimals.length > 0 && !allowsEither;
  const ofDecimals = await compareForms(event, quoted, decimals);
  if (ofDecimals.some(({ isUnchanged }) => !(isUnchanged && allowsEither))) return true;
  // An id is expected as text, and may become a bigint or another class. A fallback or a wrong sum is still a mistake.
  return (await compareForms(event, quoted, exact)).some(({ path, ofNumber, ofText }) =>
    isDeepStrictEqual(ofText, valueAt(result, path)) ||
    (typeof ofNumber === "number" && String(ofNumber) !== String(ofText))
  );
}

/** A part of the result that depends on whether the declaration gets a number or its text. */
interface Difference {
  readonly path: Path;
  readonly ofNumber: unknown;
  readonly ofText: unknown;
  /** Whether `ofText` is the text itself. */
  readonly isUnchanged: boolean;
}

/** Decodes the payload with stand-ins for these long numbers, once as numbers and once as text. */
async function compareForms(
  event: AnyEventDefinition,
  quoted: QuotedPayload,
  paths: readonly Path[],
): Promise<Difference[]> {
  const numberAt = (path: Path): number => standInFor(valueAt(quoted.payload, path) as string);
  const textAt = (path: Path): string => String(numberAt(path));
  for (let tries = 0; tries < MAX_TRIES && paths.length > 0; tries++) {
    const longNumbers = new Set([...quoted.longNumbers, ...paths.map(textAt)]);
    const decodeWith = (valueFor: (path: Path) => unknown): Promise<unknown> =>
      decodeText(event, { ...quoted, payload: replaced(quoted.payload, paths, valueFor), longNumbers });
    try {
      const [fromNumbers, fromText] = [await decodeWith(numberAt), await decodeWith(textAt)];
      const differing = differences(fromNumbers, fromText);
      // A default, such as a new id or the time, differs between any two runs.
      const again = differing.length > 0 ? await decodeWith(numberAt) : undefined;
      return differing.flatMap((path) => {
        const [ofNumber, ofText] = [valueAt(fromNumbers, path), valueAt(fromText, path)];
        if (!isDeepStrictEqual(ofNumber, valueAt(again, path))) return [];
        return { path, ofNumber, ofText, isUnchanged: longNumbers.has(ofText as string) };
      });
    } catch (error) {
      // The rejected fields need text. Compare the others.
      const rejected = new Set(rejectedPaths(error).map(fieldOf));
      const others = paths.filter((path) => !path.some((_, end) => rejected.has(fieldOf(path.slice(0, end + 1)))));
      if (others.length === paths.length) break;
      paths = others;
    }
  }
  return [];
}

/** A number that JavaScript holds exactly. It has the first digits of the long one, so that it passes similar checks. */
function standInFor(text: string): number {
  const value = Number(text);
  return Math.abs(value) < 1e15 ? Number(value.toPrecision(15)) : Number(text.replace(/e.*/i, "").slice(0, 15));
}

/** Where a schema rejected a payload. Empty for any other error. */
function rejectedPaths(error: unknown): Path[] {
  return error instanceof PayloadUndecodable ? error.issues.map(pathOfIssue) : [];
}
