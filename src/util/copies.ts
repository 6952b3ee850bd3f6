/**
 * Handles several copies of the library in one process, as under `bun --hot` or with two installed versions. Copies
 * share async context and error classes. They reject each other's outboxes and declarations, whose internals may
 * differ.
 * @module
 */

/** Returns one value per process. Other releases read it too, so its shape may only gain optional members. */
export function sharedByCopies<T>(name: string, create: () => T): T {
  return (globalThis as Record<symbol, T | undefined>)[Symbol.for(`owed.${name}`)] ??= create();
}

/** Makes `instanceof` accept the same error class of another copy. Subclasses keep the ordinary check. */
export function shareErrorClasses(classes: Record<string, abstract new (...args: never) => Error>): void {
  for (const [name, errorClass] of Object.entries(classes)) {
    const brand = Symbol.for(`owed.error.${name}`);
    Object.defineProperty(errorClass.prototype, brand, { value: true });
    Object.defineProperty(errorClass, Symbol.hasInstance, {
      value(this: unknown, value: unknown): boolean {
        if (this !== errorClass) return Function.prototype[Symbol.hasInstance].call(this, value);
        return brand in (Object.getPrototypeOf(Object(value)) ?? {});
      },
    });
  }
}

/** Differs in each copy. It is also the key to the internals of an outbox, transaction or context. */
export const thisCopy: unique symbol = Symbol("owed.inside");

const origins = sharedByCopies("origins", () => new WeakMap<object, symbol>());

/** Records that this copy made a declaration, and returns it. */
export function recordOrigin<T extends object>(declaration: T): T {
  origins.set(declaration, thisCopy);
  return declaration;
}

/** Advice for errors that arise when the library is installed twice. */
export const INSTALL_ADVICE: string =
  "Install only one copy: in a workspace, list @owed/outbox only in the root package.json, because packages with " +
  "different versions of Hono or another peer dependency each get their own";

/** Advice for errors that arise when a module is evaluated twice. */
export const RELOAD_ADVICE: string =
  "If a hot reload or a bundler, as in Next.js, evaluates your modules more than once, " +
  "create the outbox each time and keep only the database client on globalThis";

/** The end of an error message about a rejected argument; empty unless another copy made it. */
export function otherCopyHint(value: unknown): string {
  if (Array.isArray(value)) return value.map(otherCopyHint).find(Boolean) ?? "";
  for (let object = Object(value); object !== null; object = Object.getPrototypeOf(object)) {
    const origin = origins.get(object) ??
      Object.getOwnPropertySymbols(object).find((key) => key.description === thisCopy.description);
    if (origin !== undefined && origin !== thisCopy) {
      return `. This one comes from another copy of @owed/outbox. ${INSTALL_ADVICE}. ${RELOAD_ADVICE}`;
    }
  }
  return "";
}
