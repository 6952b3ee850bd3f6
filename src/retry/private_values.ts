/**
 * Masks the values of an event's private fields in an error, before it is stored or logged. If an event declares
 * `email` as private, the address in "No mailbox ann@example.com" is replaced with the `REDACTED` marker.
 * `privateValuesOf` collects the values from the payload, `maskOf` builds the replacer, and `withMask` applies it.
 */
import { applyUpgrade } from "../declaration/codec.ts";
import type { AnyEventDefinition } from "../declaration/event.ts";
import type { Json } from "../declaration/json.ts";
import { redact, REDACTED } from "../declaration/redact.ts";
import type { Registry } from "../declaration/registry.ts";
import type { ErrorDetail, NewFailure } from "../storage/contract/failures.ts";
import type { NewEvent } from "../storage/contract/records.ts";
import { quoteInexactNumbers } from "../util/exact_json.ts";
import { removeSecrets } from "../util/secrets.ts";
import { mapTexts } from "./error_detail.ts";
import { storable } from "./error_text.ts";
import { isEventId } from "../util/uuid.ts";

/** Shorter values, such as `1` or `no`, would match unrelated text. */
const MIN_LENGTH = 3;
/** How much of a truncated value identifies it. */
const MIN_PREFIX_LENGTH = 8;
const TRUNCATION = /^(?:$|\n|\.\.\.|…)/;

/** Replaces private values in a text. */
export type Mask = (text: string) => string;

/** A settlement that keeps its original error for the application's failure hook. */
export type Masked<S> = S & { readonly unmaskedError?: string };

/** Lists the strings and numbers at the event's private paths, before and after the payload's upgrade. */
export function privateValuesOf(definition: AnyEventDefinition, payload: unknown, version: number): string[] {
  if (definition.private.length === 0) return [];
  const values = hiddenIn(payload, redact(definition, payload));
  if (version >= definition.version) return values;
  try {
    const upgraded = applyUpgrade(definition, structuredClone(payload) as Json, version);
    return [...values, ...hiddenIn(upgraded, redact(definition, upgraded))];
  } catch {
    // The upgrade's failure is the error that is being masked.
    return values;
  }
}

/** Lists the private values of an event as it is stored. */
export function storedPrivateValues(
  registry: Registry,
  { name, version, payload }: Pick<NewEvent, "name" | "version" | "payload">,
): string[] {
  const definition = registry.events.get(name);
  if (!definition?.private.length) return [];
  try {
    // A long number from SQL arrives as text, which a schema may have rounded.
    const readings = new Set([payload, quoteInexactNumbers(payload)]);
    return [...readings].flatMap((text) => privateValuesOf(definition, JSON.parse(text), version));
  } catch {
    // The error for a payload that is not JSON quotes none of it.
    return [];
  }
}

/** Lists the strings and numbers in a payload. */
export function valuesIn(payload: unknown): string[] {
  return hiddenIn(payload, REDACTED);
}

/** Compares a value with its redacted copy, and returns the strings and numbers that the copy hides. */
function hiddenIn(value: unknown, redacted: unknown): string[] {
  if (value === redacted) return [];
  if (typeof value !== "object" || value === null) return typeof value === "boolean" ? [] : [String(value ?? "")];
  return Object.entries(value).flatMap(([key, child]) =>
    hiddenIn(child, redacted === REDACTED ? REDACTED : Object(redacted)[key])
  );
}

/** Builds a mask that finds whole values in any letter case, also escaped for JSON or a URL, or truncated. */
export function maskOf(values: readonly string[]): Mask {
  const spellings = values.map((value) => value.trim().toWellFormed()).filter(({ length }) => length >= MIN_LENGTH)
    // An error is cleaned before it is masked, which changes a private URL.
    .flatMap((value) => [value, removeSecrets(value)])
    .flatMap((value) => [value, JSON.stringify(value).slice(1, -1), encodeURIComponent(value), formEncoded(value)]);
  const needles = [...new Set(spellings.map(foldCase))];
  // The members of a batch share one error.
  const results = new Map<string, string>();
  return (text) => results.get(text) ?? results.set(text, replaceAll(text, needles)).get(text)!;
}

/**
 * Builds a mask for a key, target, actor or correlation id. Unlike an error, those are made from values, so one that
 * holds a short value, or a value inside a word, is hidden whole.
 */
export function identifierMaskOf(values: readonly string[]): Mask {
  const mask = maskOf(values);
  const needles = values.map((value) => foldCase(value.trim())).filter((needle) => needle !== "");
  const holdsValue = (text: string): boolean => {
    const words = [text, ...text.split(/[^\p{L}\d]+/u)];
    return needles.some((needle) => needle.length < MIN_LENGTH ? words.includes(needle) : text.includes(needle));
  };
  return (text) => {
    // A UUID holds short numbers by chance.
    if (isEventId(text) && !needles.includes(foldCase(text))) return text;
    const masked = mask(text);
    return masked.split(REDACTED).map(foldCase).some(holdsValue) ? REDACTED : masked;
  };
}

function formEncoded(value: string): string {
  return String(new URLSearchParams({ "": value })).slice(1);
}

function replaceAll(text: string, needles: readonly string[]): string {
  const folded = foldCase(text);
  let [result, from] = ["", 0];
  for (const [start, end] of needles.flatMap((needle) => matchesOf(needle, folded)).sort(([a], [b]) => a - b)) {
    if (start >= from) result += text.slice(from, start) + REDACTED;
    from = Math.max(from, end);
  }
  return result + text.slice(from);
}

/** Where the text has the whole needle, or its beginning followed by an ellipsis or the end of a line. */
function matchesOf(needle: string, text: string): [start: number, end: number][] {
  const prefix = needle.slice(0, MIN_PREFIX_LENGTH);
  const matches: [number, number][] = [];
  for (let start = text.indexOf(prefix); start >= 0; start = text.indexOf(prefix, start + 1)) {
    let end = start + prefix.length;
    while (end < text.length && text[end] === needle[end - start]) end++;
    const isWhole = end - start === needle.length;
    // A truncation mark can continue the match, as in "ann@example..." for "ann@example.com".
    if (!isWhole && text[end - 1] === "." && text.startsWith("..", end)) end--;
    // A short value must not match part of a word, as "Ann" would in "cannot".
    const isInWord = needle.length < MIN_PREFIX_LENGTH && (splitsWord(text, start) || splitsWord(text, end));
    if (isWhole ? !isInWord : TRUNCATION.test(text.slice(end, end + 3))) matches.push([start, end]);
  }
  return matches;
}

// Scripts without spaces between words have no boundary to respect.
function splitsWord(text: string, at: number): boolean {
  return /^[\p{sc=Latin}\p{sc=Greek}\p{sc=Cyrillic}\d]{2}$/u.test(text.slice(Math.max(0, at - 1), at + 1));
}

/** Converts to lower case without changing any offset. */
function foldCase(text: string): string {
  return text.replaceAll(/\p{Lu}/gu, (letter) => letter.toLowerCase().slice(0, letter.length));
}

/** Applies a mask to a settlement's error and history entry. */
export function withMask<S extends { readonly error: string; readonly failure?: NewFailure }>(
  settlement: S,
  mask: Mask,
): Masked<S> {
  const { error, failure } = settlement;
  return {
    ...settlement,
    error: storable(mask(error)),
    unmaskedError: error,
    ...failure && { failure: { ...failure, error: maskDetail(failure.error, mask) } },
  };
}

/** Applies a mask to an error, its causes and its members. */
export function maskDetail(detail: ErrorDetail, mask: Mask): ErrorDetail {
  return mapTexts(detail, (text) => storable(mask(text)));
}
