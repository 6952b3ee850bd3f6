import type { AnyEventDefinition } from "./event.ts";

/** The placeholder for a private value. */
export const REDACTED = "[private]";

/** A quoted key in brackets, anything else in brackets, `..`, or a key between separators. */
const STEP = /\[\s*(["'])(.*?)\1\s*\]|\[([^\]]*)\]|(\.\.)|([^./[]+)/g;
const INDEX = /^-?\d+$/;

/** Returns the payload with the values at the event's private paths replaced. Does not modify the original. */
export function redact(definition: Pick<AnyEventDefinition, "private"> | undefined, payload: unknown): unknown {
  return (definition?.private ?? []).flatMap(readingsOf).reduce(redactPath, payload);
}

/**
 * Splits a private path into steps, in up to two ways that are both redacted. `a[0].b` is parsed as `a`, `0`, `b`. A
 * key may itself contain path syntax, so it is also taken literally, as `a[0]`, `b`.
 */
function readingsOf(path: string): string[][] {
  const literal = path.replaceAll("[]", ".[]").split(".").filter((step) => step !== "");
  const parsed = Array.from(path.trim().replaceAll("?.", ".").matchAll(STEP), stepOf);
  // After a trailing separator, the parsed reading would hide the whole parent.
  return /(^|[./])\s*$/.test(path) || parsed.length === 0 ? [literal] : [literal, parsed];
}

function stepOf([, , quoted, bracketed, descent, key]: RegExpExecArray): string {
  if (descent !== undefined) return "**";
  if (bracketed === undefined) return quoted ?? key!.trim();
  // Slices and filters are not evaluated: they select every element.
  return /[:?,]/.test(bracketed) ? "*" : bracketed.trim().replace(/^[ijn]?$/, "[]");
}

function redactPath(value: unknown, steps: readonly string[]): unknown {
  const [step, ...rest] = steps;
  if (step === undefined) return REDACTED;
  if (typeof value !== "object" || value === null) return value;
  if (step === "**") return redactPath(mapChildren(value, (child) => redactPath(child, steps)), rest);
  if (step === "*" || step === "[]" && Array.isArray(value)) {
    return mapChildren(value, (child) => redactPath(child, rest));
  }
  // JSONPath's root and MongoDB's positional operator.
  const current = step === "$" && rest.length > 0 && !Object.hasOwn(value, "$") ? redactPath(value, rest) : value;
  return mapChildren(current, (child, key) => {
    if (key === step) return redactPath(child, rest);
    if (Array.isArray(value)) {
      if (Number(key) - value.length === Number(step)) return redactPath(child, rest);
      // A key applies to every element, but an index only to its own list.
      return INDEX.test(step) && Array.isArray(child) ? child : redactPath(child, steps);
    }
    // A key with dots, such as "user.email", spans several steps.
    const parts = key.split(".");
    return parts.every((part, i) => part === steps[i]) ? redactPath(child, steps.slice(parts.length)) : child;
  });
}

/** Copies an object only if a child changes, so that values such as dates stay intact. */
function mapChildren(value: unknown, map: (child: unknown, key: string) => unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((child, index) => map(child, String(index)));
  const before = Object.entries(value);
  const after = before.map(([key, child]) => [key, map(child, key)]);
  return after.every(([, child], i) => child === before[i]![1]) ? value : Object.fromEntries(after);
}
