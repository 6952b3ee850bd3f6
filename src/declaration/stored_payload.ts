/**
 * Reads the payload text of a stored event.
 *
 * SQL can fire numbers that JavaScript cannot hold. The digits alone do not show that: `1152921504606847000` is 2^60 if
 * JavaScript wrote it, and another integer if SQL did. So the intake marks such a payload, and it is then read like a
 * consumed message; see `long_numbers.ts`. The numbers stay as they were fired, because publishers send the stored text.
 *
 * @module
 */
import { quoteInexactNumbers } from "../util/exact_json.ts";
import { applyUpgrade, decodeJson, PayloadUndecodable } from "./codec.ts";
import type { AnyEventDefinition } from "./event.ts";
import type { Json } from "./json.ts";
import { decodeLongNumbers } from "./long_numbers.ts";
import type { PayloadLimits, StoredPayload } from "./payload.ts";

/** A publisher's `convert`, whose public type hides these parameters. */
export type ConvertPayload = (event: StoredPayload, definition: AnyEventDefinition, limits: PayloadLimits) => unknown;

/**
 * Ends a marked payload. Neither `fire` nor the SQL function stores a trailing space, and earlier releases ignore it.
 */
const MARK = " ";

/** Marks a payload that was fired from SQL, if `JSON.parse` would change one of its numbers. */
export function markSqlNumbers(text: string): string {
  return text.endsWith(MARK) || quoteInexactNumbers(text) === text ? text : text + MARK;
}

/** For an event that the intake may not have accepted: marks it if JavaScript cannot have written its numbers. */
export function markForeignNumbers(text: string): string {
  return quoteInexactNumbers(text, true) === text ? text : markSqlNumbers(text);
}

/** The payload text as it was fired. */
export function withoutMark(text: string): string {
  return text.endsWith(MARK) ? text.slice(0, -MARK.length) : text;
}

/**
 * Decodes a stored payload for a receiver: upgrades it if it is older, parses it with the schema and deep-freezes it.
 * Shared by the relay, inline receivers and test utilities. Returns a promise only if the validator is asynchronous or
 * the payload is marked.
 *
 * @throws {PayloadUndecodable} naming the path, what was expected and the type, never the value
 * @throws {PayloadUpgradeFailed} with the message of any error that `upgrade` threw, which may quote the payload
 */
export function decodePayload(
  definition: AnyEventDefinition,
  text: string,
  version: number,
): unknown | Promise<unknown> {
  if (!text.endsWith(MARK)) return decodeJson(definition, parsePayload(definition.name, text), version);
  const longNumbers = new Set<string>();
  const payload = parsePayload(definition.name, text, longNumbers);
  // In SQL any division makes a long decimal, so a receiver with a loose schema expects a number there.
  return decodeLongNumbers(definition, { payload, version, longNumbers, allowsEither: false });
}

/**
 * Upgrades a stored payload without applying the schema. Used for display, because `private` paths refer to this form.
 *
 * @throws {PayloadUndecodable | PayloadUpgradeFailed} as for {@linkcode decodePayload}
 */
export function storedPayload(definition: AnyEventDefinition, text: string, version: number): unknown {
  return applyUpgrade(definition, parsePayload(definition.name, text), version);
}

/** Parses a stored payload. If it is marked, its long numbers become text, which is also added to `longNumbers`. */
export function parsePayload(eventName: string, text: string, longNumbers?: Set<string>): Json {
  try {
    return JSON.parse(text.endsWith(MARK) ? quoteInexactNumbers(text, false, longNumbers) : text);
  } catch {
    // Drop the parser's error: its message quotes the payload.
    throw new PayloadUndecodable(eventName, "", "must be JSON, got text that is not");
  }
}
