/**
 * Copies a base class's methods to its subclass's prototype. A wrapper may forward only the methods that it finds on
 * the storage's direct prototype, where earlier releases had them all.
 */
export function copyMethods(base: object, subclass: object): void {
  for (const [name, method] of Object.entries(Object.getOwnPropertyDescriptors(base))) {
    if (!Object.hasOwn(subclass, name)) Object.defineProperty(subclass, name, method);
  }
}
