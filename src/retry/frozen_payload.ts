/**
 * Explains the error that the engine throws when a handler changes its payload, whose type does not say it is frozen.
 */
import { isDirectInstance } from "../util/realm.ts";

/** Conditional, because no engine says which object was written to. */
const ADVICE = "If this code changes the payload, use a copy, as from toSorted() or structuredClone(): " +
  "the payload is frozen.";

/**
 * The engines' messages for a write to a frozen object. Some name an existing property, or one that was to be added.
 */
const REFUSED_WRITES: readonly RegExp[] = [
  // V8
  /^Cannot assign to read only property '(?<existing>.*)' of object '(?:#<Object>|\[object (?:Array|Object)\])'$/,
  /^Cannot delete property '(?<existing>.*)' of (?:#<Object>|\[object (?:Array|Object)\])$/,
  /^Cannot redefine property: (?<existing>.*)$/,
  /^Cannot (?:add|define) property (?<added>.*), object is not extensible$/,
  // JavaScriptCore
  /^Attempted to assign to readonly property\.$/,
  /^Attempting to (?:define property on object that is not extensible|change value of a readonly property)\.$/,
  /^Unable to delete property\.$/,
  /^Array length is not writable$/,
];

/**
 * Adds a line of advice to an error that a write to this payload could have caused. The first line, which determines
 * the failure's fingerprint, stays the same. Never throws.
 *
 * @returns the same error, so that hooks and callers get what was thrown
 */
export function explainFrozenPayload(error: unknown, payload: unknown): unknown {
  try {
    if (!isDirectInstance(error, TypeError)) return error;
    const { message, stack } = error as TypeError;
    if (!mayBeWriteTo(payload, message)) return error;
    const explained = `${message}\n${ADVICE}`;
    Object.assign(error as TypeError, { message: explained, stack: stack?.replace(message, () => explained) });
  } catch {
    // The error may be frozen too, or a proxy, and the failure must still be recorded.
  }
  return error;
}

/** Runs a callback that reads the payload, and applies {@linkcode explainFrozenPayload} to its error. */
export async function withFrozenPayload<R>(payload: unknown, callback: () => R): Promise<Awaited<R>> {
  try {
    return await callback();
  } catch (error) {
    throw explainFrozenPayload(error, payload);
  }
}

function mayBeWriteTo(payload: unknown, message: string): boolean {
  const match = REFUSED_WRITES.map((pattern) => pattern.exec(message)).find(Boolean);
  if (!match) return false;
  const { existing, added } = match.groups ?? {};
  return [...frozenPartsOf(payload)].some((part) =>
    (existing === undefined || Object.hasOwn(part, existing)) && (added === undefined || !Object.hasOwn(part, added))
  );
}

function frozenPartsOf(value: unknown, parts: Set<object> = new Set()): Set<object> {
  if (typeof value !== "object" || value === null || !Object.isFrozen(value) || parts.has(value)) return parts;
  parts.add(value);
  for (const inner of Object.values(value)) frozenPartsOf(inner, parts);
  return parts;
}
