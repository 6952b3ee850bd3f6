// Chooses the form in which a handler gets data that can be read in several ways. Each form is a "reading".
//
// The JSON number 33.3333333333333333 has more digits than a JavaScript number holds. Its exact reading is a string
// with every digit, and its rounded reading is a number. The event's schema decides, field by field: one declared as a
// string keeps the digits, and one declared as a number is rounded. Likewise, JSON that was labelled as text or bytes
// is parsed only if the schema rejects it unparsed.
import { isDeepStrictEqual } from "node:util";
import { applyUpgrade, decodeJson, PayloadUndecodable } from "./codec.ts";
import type { AnyEventDefinition } from "./event.ts";
import type { Json } from "./json.ts";
import { copyOf, fieldOf, idOf, isContainer, type Path, pathOfIssue } from "./payload_paths.ts";
import type { Decimals } from "../util/exact_json.ts";
import { isDirectInstance } from "../util/realm.ts";

/** The data of a message, or of an event that was fired from SQL. */
export interface MessageData {
  /** Exactly what was sent: JSON with no number rounded, text, bytes, or the result of a custom decoder. */
  readonly payload: unknown;
  /** Present if the data may have another reading. */
  readonly alternative?: Alternative | undefined;
}

/** Another reading of data that has long numbers, or that may be JSON despite its content type. */
export interface Alternative {
  /** Whether only a schema can select it. Otherwise, a handler without a schema gets rounded decimals. */
  readonly needsSchema: boolean;
  /** Returns a new copy of the data as JSON. Throws if it is not JSON. */
  read(decimals: Decimals): unknown;
}

/** Bounds the validations that each search for a mix of exact and rounded fields may use. */
const MAX_TRIES = 16;

/** A reading that a schema accepted. */
export interface Accepted {
  /** The upgraded payload that the schema got, if it rejected the first one. */
  readonly reading?: unknown;
  /** The payload for the handler. */
  readonly result: unknown;
}

/**
 * Upgrades and validates a payload. A schema gets the exact data first, and other readings only if it rejects
 * or mishandles that. May return a promise.
 *
 * @param onRounded called if the result was computed from a decimal that lost digits
 * @throws the error of the reading that came closest to the schema
 */
export function payloadFor(
  event: AnyEventDefinition,
  { payload, alternative, version }: MessageData & { readonly version: number },
  exactDecimals: boolean,
  onRounded: () => void,
): unknown | Promise<unknown> {
  if (alternative === undefined) return decodeJson(event, payload as Json, version);
  if (event.schema !== undefined) {
    return acceptedBySchema(event, { payload, alternative, version }, exactDecimals, onRounded)
      .then(({ result }) => result);
  }
  const rounded = exactDecimals || alternative.needsSchema ? payload : alternative.read("rounded");
  if (!isDeepStrictEqual(payload, rounded)) onRounded();
  return decodeJson(event, rounded as Json, version);
}

/** Like {@linkcode payloadFor}, for an event with a schema and data with another reading. Also returns the reading. */
export async function acceptedBySchema(
  event: AnyEventDefinition,
  { payload, alternative, version }: MessageData & { readonly alternative: Alternative; readonly version: number },
  exactDecimals: boolean,
  onRounded: () => void,
): Promise<Accepted> {
  const decode = (value: unknown): unknown => decodeJson(event, value as Json, version);
  const rounded = exactDecimals || alternative.needsSchema ? payload : alternative.read("rounded");
  const isExact = isDeepStrictEqual(payload, rounded);
  const read = (decimals: Decimals): unknown => {
    try {
      return applyUpgrade(event, alternative.read(decimals) as Json, version);
    } catch {
      // The data is not JSON, or the upgrade cannot use this reading.
      return undefined;
    }
  };
  const accept = async (value: unknown, decimals: Decimals): Promise<Accepted> => {
    try {
      return { result: await decode(value) };
    } catch (error) {
      const exact = read(decimals);
      const accepted = await firstAccepted(event, readings(exact, exactDecimals ? undefined : read("rounded")), error);
      if (decimals === "exact" && !isDeepStrictEqual(accepted.reading, exact)) onRounded();
      return accepted;
    }
  };
  const { reading, result } = await accept(payload, "exact");
  if (isExact) return { reading, result };
  try {
    const fromNumbers = await decode(rounded);
    if (isDeepStrictEqual(result, fromNumbers)) return { reading, result };
    const fromText = await accept(alternative.read("rounded text"), "rounded text");
    const mixed = corrected(result, fromNumbers, fromText.result);
    if (!isDeepStrictEqual(mixed, result)) onRounded();
    return { reading, result: mixed };
  } catch {
    // The schema needs the exact text.
    return { reading, result };
  }
}

/**
 * Repairs the parts of `result` where exact text was accepted but mishandled: a schema's `.catch(0)` replaces a string
 * with 0, and an upgrade's `a + b` concatenates strings. `fromNumbers` and `fromText` are the results for the same
 * rounded digits, given as numbers and as text. Where they disagree, the value from numbers is used.
 */
function corrected(result: unknown, fromNumbers: unknown, fromText: unknown): unknown {
  if (isDeepStrictEqual(fromNumbers, fromText)) return result;
  if (typeof fromNumbers === "number") return Number(fromText) === fromNumbers ? result : fromNumbers;
  // Keep the bigint that was made from text. One made from a rounded number has the wrong last digits.
  if (typeof result === "bigint" && typeof fromNumbers === "bigint" && Number(result) === Number(fromNumbers)) {
    return result;
  }
  if (!isContainer(result) || !isContainer(fromNumbers) || !isContainer(fromText)) {
    // If exact and rounded text gave the same value, it is a fallback that ignores the digits. Otherwise keep it: it
    // may be a class instance that holds the digits in private fields.
    return result === fromText ? fromNumbers : result;
  }
  const inner = (key: string | number): unknown => corrected(result[key], fromNumbers[key], fromText[key]);
  if (Array.isArray(fromNumbers)) return Object.freeze(fromNumbers.map((_, index) => inner(index)));
  return Object.freeze({ ...result, ...Object.fromEntries(Object.keys(fromNumbers).map((key) => [key, inner(key)])) });
}

/** Yields upgraded payloads, and receives the paths at which the schema rejected each. */
type Readings = Generator<unknown, void, readonly Path[]>;

async function firstAccepted(
  event: AnyEventDefinition,
  candidates: Readings,
  firstError: unknown,
): Promise<Accepted> {
  let closest = firstError;
  for (let next = candidates.next(); !next.done;) {
    try {
      // The schema gets a copy, because it may change its input.
      return { reading: next.value, result: await decodeJson(event, copyOf(next.value) as Json, event.version) };
    } catch (error) {
      if (distanceFromSchema(error) < distanceFromSchema(closest)) closest = error;
      next = candidates.next(rejectedPaths(error));
    }
  }
  throw closest;
}

/** Where a schema rejected a payload. Empty for any other error. */
export function rejectedPaths(error: unknown): Path[] {
  const issues = error instanceof PayloadUndecodable ? error.issues : [];
  return issues.map(pathOfIssue);
}

function distanceFromSchema(error: unknown): number {
  return error instanceof PayloadUndecodable && error.path !== "" ? error.issues.length : Infinity;
}

/**
 * Yields the readings to try, rounding as few decimals as possible. It starts with every long decimal as text, then
 * rounds those that the schema rejects. So a field declared as text keeps its digits beside one declared a number.
 */
function* readings(exact: unknown, rounded: unknown): Readings {
  if (exact === undefined || rounded === undefined) {
    if (exact !== rounded) yield exact === undefined ? rounded : exact;
    return;
  }
  const unrounded = new Map<string, Path>();
  let rejected = yield merge(exact, rounded, (path) => Boolean(unrounded.set(idOf(path), path)));
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    if (rejected.filter((path) => unrounded.delete(idOf(path))).length === 0) break;
    rejected = yield merge(exact, rounded, (path) => unrounded.has(idOf(path)));
  }
  if (unrounded.size === 0) return;
  // A union does not say which field it rejects. Try combinations, treating the elements of an array alike.
  const fields = [...new Set(unrounded.values().map(fieldOf))].slice(0, Math.log2(MAX_TRIES));
  for (let mask = 1; mask < 2 ** fields.length; mask++) {
    const chosen = fields.filter((_, bit) => mask & (1 << bit));
    yield merge(exact, rounded, (path) => unrounded.has(idOf(path)) && !chosen.includes(fieldOf(path)));
  }
  yield rounded;
}

/**
 * Copies the rounded payload, and restores the exact text of the decimals that `keepsText` selects. Values that an
 * upgrade computed stay those of the rounded payload, because `+` concatenates text.
 */
function merge(exact: unknown, rounded: unknown, keepsText: (path: Path) => boolean, path: Path = []): unknown {
  if (typeof rounded !== "object" || rounded === null) {
    const isLongDecimal = typeof exact === "string" && exact !== rounded && Number(exact) === Number(rounded);
    return isLongDecimal && keepsText(path) ? exact : rounded;
  }
  const inner = (value: unknown, key: string | number): unknown =>
    merge(Object(exact)[key], value, keepsText, [...path, key]);
  if (Array.isArray(rounded)) return rounded.map(inner);
  if (!isDirectInstance(rounded, Object)) return rounded;
  return Object.fromEntries(Object.entries(rounded).map(([key, value]) => [key, inner(value, key)]));
}
