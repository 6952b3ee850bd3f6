import { createHash } from "node:crypto";

/**
 * Replacements for the variable parts of an error. Order matters: later rules would break up what earlier ones match.
 */
const RULES: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  [/\b[a-z][a-z0-9+.-]*:\/\/[^\s"'`<>)\]}]+/gi, "<url>"],
  // A quote within a word is an apostrophe.
  [/(?<!\w)"[^"]*"|(?<!\w)'[^']*'(?!\w)|`[^`]*`/g, "<text>"],
  [/(?<![\w>])(?:[a-z]:)?(?:\.{1,2}|~)?[\\/][\w.@%+~:=,\\/-]+/gi, "<path>"],
  [/\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b/gi, "#"],
  [/\b0x[0-9a-f]+\b/gi, "#"],
  // Requires a digit, to avoid matching ordinary words.
  [/\b(?=[a-f]*\d)[0-9a-f]{8,}\b/gi, "#"],
  [/\d+(?:[.,:]\d+)*/g, "#"],
  [/\s+/g, " "],
];

/** Returns an error's first line with its variable parts replaced. */
export function normalised(error: string | null): string {
  const [line] = (error ?? "").trimStart().split(/[\r\n]/, 1);
  return RULES.reduce((text, [pattern, replacement]) => text.replace(pattern, replacement), line!).trim();
}

/** Hashes the normalised error to eight hexadecimal digits. Stable as long as the rules are unchanged. */
export function fingerprintOf(error: string | null): string {
  return createHash("sha256").update(normalised(error)).digest("hex").slice(0, 8);
}

/**
 * Rejects a malformed fingerprint, which would otherwise silently match nothing.
 *
 * @throws {TypeError} naming the operation
 */
export function requireFingerprint(value: unknown, operation: string): asserts value is string | undefined {
  if (value === undefined || (typeof value === "string" && /^[0-9a-f]{8}$/.test(value))) return;
  throw new TypeError(`Cannot ${operation}: a fingerprint has eight hexadecimal digits, as deadDeliveries gives it`);
}

/** Whether a fingerprint selects the error. */
export function hasFingerprint(error: string | null, fingerprint: string): boolean {
  return fingerprintOf(error) === fingerprint;
}
