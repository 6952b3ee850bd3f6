/** Run-time checks of the arguments of public functions, with error messages in one form: "Cannot run a relay: ...". */

/** Ends an error about a lone surrogate. Few people know the term, and the usual cause is a truncated text. */
export const SURROGATE_ADVICE = "if it was cut inside an emoji, as by slice(), call toWellFormed() on it";

/** Throws unless `options` is an object with only `allowed` keys. `action` completes "Cannot ...". */
export function rejectUnknownOptions(options: unknown, allowed: readonly string[], action: string): void {
  if (typeof options !== "object" || options === null || Array.isArray(options)) {
    throw new TypeError(`Cannot ${action}: options must be an object`);
  }
  for (const key of Object.keys(options)) {
    if (!allowed.includes(key)) {
      throw new TypeError(`Cannot ${action}: unknown option "${key}", allowed are ${allowed.join(", ")}`);
    }
  }
}

/**
 * Throws unless `name` can be stored and typed on a command line: a non-blank string of at most 255 characters, without
 * control characters or lone surrogates.
 */
export function requireName(name: unknown, action: string, which: string): asserts name is string {
  if (typeof name !== "string" || name.trim() === "") {
    throw new TypeError(
      `Cannot ${action}: ${which} must be a non-empty string, got ${
        typeof name === "string" ? "a blank one" : show(name)
      }`,
    );
  }
  // deno-lint-ignore no-control-regex -- the pattern detects control characters
  if (name.length > 255 || /[\u0000-\u001f\u007f]/.test(name) || !name.isWellFormed()) {
    const advice = name.isWellFormed() ? "" : `; ${SURROGATE_ADVICE}`;
    throw new TypeError(
      `Cannot ${action}: ${which} must have at most 255 characters, no control character and no lone surrogate${advice}`,
    );
  }
}

/** Throws unless `value` is an integer from `min` to `max`. */
export function requireInteger(value: unknown, min: number, max: number, what: string): asserts value is number {
  if (typeof value !== "number" || !Number.isInteger(value) || value < min || value > max) {
    throw new RangeError(`Cannot use ${what}: expected a whole number from ${min} to ${max}, got ${show(value)}`);
  }
}

/** Throws unless `value` is a boolean or undefined. The string "false" would otherwise count as true. */
export function requireFlag(value: unknown, action: string, option: string): asserts value is boolean | undefined {
  if (value === undefined || typeof value === "boolean") return;
  throw new TypeError(`Cannot ${action}: ${option} must be true or false, got ${show(value)}`);
}

/** Throws unless `value` is a function or undefined. */
export function requireCallable(value: unknown, action: string, option: string): void {
  if (value === undefined || typeof value === "function") return;
  throw new TypeError(`Cannot ${action}: ${option} must be a function, got ${show(value)}`);
}

/** Describes a value for an error message: numbers and booleans literally, anything else by type. */
export function show(value: unknown): string {
  return typeof value === "number" || typeof value === "boolean"
    ? String(value)
    : value === null
    ? "null"
    : typeof value;
}
