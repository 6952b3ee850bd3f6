/**
 * Type checks that also accept values from another realm, which `instanceof` rejects. Under Jest, the library runs in a
 * `node:vm` context, and everything that Node itself creates comes from outside it.
 * @module
 */

/** Like `instanceof` for a built-in class of any realm. */
export function isInstance<T>(value: unknown, type: abstract new (...args: never) => T, name?: string): value is T {
  if (value instanceof type) return true;
  if (typeof value !== "object" || value === null || value instanceof Object) return false;
  for (let prototype = Object.getPrototypeOf(value); prototype !== null; prototype = Object.getPrototypeOf(prototype)) {
    if (prototype.constructor?.name === (name ?? type.name)) return true;
  }
  return false;
}

export function isError(value: unknown): value is Error {
  return isInstance(value, Error);
}

// These two pass the name, because fake timers and instrumentation replace the global classes.
export function isDate(value: unknown): value is Date {
  return isInstance(value, Date, "Date");
}

export function isPromise(value: unknown): value is Promise<unknown> {
  return isInstance(value, Promise, "Promise");
}

/** Whether a value is an instance of a built-in class of any realm, and not of a subclass. */
export function isDirectInstance(value: unknown, type: abstract new (...args: never) => unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  if (prototype === type.prototype) return true;
  const constructor = prototype?.constructor;
  return !(value instanceof Object) && constructor?.name === type.name && constructor.prototype === prototype;
}

/** Whether a value is an object literal or has no prototype. */
export function isPlainObject(value: unknown): value is Record<string, unknown> {
  return isDirectInstance(value, Object) ||
    typeof value === "object" && value !== null && !Object.getPrototypeOf(value);
}
