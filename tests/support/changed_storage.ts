import assert from "node:assert/strict";
import type { Runner } from "../../src/storage/sql/runner.ts";
import type { Backend } from "../../src/storage/contract/backend.ts";
import { settleThenClaim } from "../../src/storage/sql/storage.ts";
import { pruneQueries } from "../../src/operations/prune/queries.ts";
import { strandedQueries } from "../../src/operations/prune/stranded_queries.ts";
import { erasureQueries } from "../../src/operations/erase/queries.ts";
import { cancelQueries } from "../../src/operations/cancel/queries.ts";
import { cleanupQueries } from "../../src/operations/prune/cleanup_queries.ts";
import { pauseQueries } from "../../src/storage/sql/queries/pauses.ts";
import { applicationQueries } from "../../src/storage/sql/queries/applications.ts";

/** Some members of `T`, and of its parts. */
type Changes<T> = {
  readonly [Name in keyof T]?: T[Name] | (T[Name] extends (...args: never) => unknown ? never : Changes<T[Name]>);
};

export type StorageChanges = Changes<Backend>;

/** A view of a storage in which some methods, or some methods of its parts, are replaced. */
export function changedStorage(storage: Backend, changes: StorageChanges): Backend {
  // A hand-over in one commit would bypass the replaced methods.
  const inTwoCommits: StorageChanges = { handOver: (request) => settleThenClaim(changed, request) };
  const changed: Backend = overlay(storage, {
    ...(changes.settle || changes.claimOrdered) && inTwoCommits,
    ...changes,
  });
  return changed;
}

/** The sets whose queries a cleanup skips if `stepsWithWork` finds nothing for them in the database. */
const SETS_OF_STEPS: readonly unknown[] = [pruneQueries, strandedQueries, erasureQueries, cancelQueries];

/** A view of a storage in which some queries of one set are replaced. A replaced step of a cleanup always runs. */
export function changedQueries<Queries extends object>(
  storage: Backend,
  set: (runner: Runner) => Queries,
  changes: Partial<NoInfer<Queries>>,
): Backend {
  const replaced = new Map<unknown, object>();
  if (SETS_OF_STEPS.includes(set)) replaced.set(cleanupQueries, EVERY_STEP);
  replaced.set(set, overlay(storage.queries(set), changes));
  return changedStorage(storage, { queries: (build) => replaced.get(build) as never ?? storage.queries(build) });
}

const EVERY_STEP: ReturnType<typeof cleanupQueries> = { stepsWithWork: ({ steps }) => Promise.resolve(steps) };

/** A set of queries, and what stands in for it. */
export type FakeSet = readonly [set: unknown, queries: object];

/** Checks a stand-in against its set. */
export function fake<Queries>(set: (runner: Runner) => Queries, queries: Partial<NoInfer<Queries>>): FakeSet {
  return [set, queries];
}

/** `Backend.queries` for a storage without a database. By default, nothing is paused, declared or to be skipped. */
export function fakeQueries(...sets: FakeSet[]): Backend["queries"] {
  const none = (): Promise<never[]> => Promise.resolve([]);
  const bySet = new Map([
    fake(pauseQueries, { read: () => Promise.resolve({ records: [], nowMs: Date.now() }) }),
    fake(applicationQueries, { declare: () => Promise.resolve(), declarations: none, lastAnnouncements: none }),
    fake(cleanupQueries, EVERY_STEP),
    ...sets,
  ]);
  return (set) => bySet.get(set) as never ?? assert.fail(`No stand-in for ${set.name}`);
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
