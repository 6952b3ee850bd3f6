/**
 * Binds an object's methods to it, so that they can be destructured. They stay writable and non-enumerable, as on a
 * class, so `structuredClone` skips them. A getter that binds on demand would not do, because test runners cannot
 * spy on it as a method.
 */
export function bindMethods<Name extends string>(
  object: Record<NoInfer<Name>, (...args: never[]) => unknown>,
  ...names: Name[]
): void {
  for (const name of names) {
    Object.defineProperty(object, name, { value: object[name].bind(object), writable: true, configurable: true });
  }
}
