import type { Backend } from "../../src/storage/contract/backend.ts";
import { settleThenClaim } from "../../src/storage/sql/storage.ts";

/** Some members of `T`, and of its parts. */
type Changes<T> = {
  readonly [Name in keyof T]?: T[Name] | (T[Name] extends (...args: never) => unknown ? never : Changes<T[Name]>);
};

export type StorageChanges = Changes<Backend>;

/** A view of a storage in which some methods, or some methods of its parts, are replaced. */
export function changedStorage(storage: Backend, changes: StorageChanges): Backend {
  const changed: Backend = overlay(
    storage,
    {
      // These shortcuts would bypass the replaced methods.
      ...(changes.settle || changes.claimOrdered) && { handOver: (request) => settleThenClaim(changed, request) },
      ...(changes.operations || changes.targets) && { stepsWithWork: ({ steps }) => Promise.resolve(steps) },
      ...changes,
    } satisfies StorageChanges,
  );
  return changed;
}

function overlay<T extends object>(original: T, changes: object): T {
  return new Proxy(original, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name);
      const change: unknown = Reflect.get(changes, name);
      if (isPart(value) && isPart(change)) return overlay(value, change);
      const [member, owner] = change === undefined ? [value, target] : [change, changes];
      return typeof member === "function" ? member.bind(owner) : member;
    },
  });
}

function isPart(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
