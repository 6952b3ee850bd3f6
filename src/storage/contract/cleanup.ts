/** The search by which pruning and maintenance skip the steps that have nothing to do. See `Backend.stepsWithWork`. */
import type { Instant } from "../../util/instant.ts";
import type { PruneArm } from "./operations.ts";
import type { ErasureState } from "./erased.ts";
import type { Storage } from "./storage.ts";

/**
 * One step of a cleanup: applying a retention rule, revisiting the erased events in a state, one of the two searches of
 * `StorageErasure` for deliveries without an event, `StorageTargets.prune`, or `pruneCancellations`.
 */
export type CleanupStep =
  | PruneArm
  | ErasureState
  | "pruneStranded"
  | "cancelStranded"
  | "pruneTargets"
  | "pruneCancellations";

/** A search for the steps that may have work. */
export interface CleanupSearch {
  /** The steps to examine, at least one. */
  readonly steps: readonly CleanupStep[];
  /** The shortest default retention that the steps will apply. */
  readonly retentionMs: number;
  /** The lowest id of an event that is within that retention. */
  readonly firstRetainedId: string;
  /** Default: the database's clock. */
  readonly now: Instant | undefined;
}

/** Returns the steps that may have work. The others certainly have none. */
export type FindCleanup = (search: CleanupSearch) => Promise<readonly CleanupStep[]>;

// Not a method of the storage. A user's proxy would forward that, and its own steps would be skipped.
const finders = new WeakMap<Storage["operations"], { readonly find: FindCleanup; readonly methods: unknown[] }>();

/** Registers a built-in storage's search. */
export function registerCleanupFinder(storage: Storage, find: FindCleanup): void {
  finders.set(storage.operations, { find, methods: methodsOfSteps(storage) });
}

/**
 * Returns every step if a user has wrapped or replaced any, because the search cannot know what that code would find.
 */
export async function stepsWithWork(storage: Storage, search: CleanupSearch): Promise<readonly CleanupStep[]> {
  const finder = finders.get(storage.operations);
  const isBuiltIn = finder && methodsOfSteps(storage).every((method, index) => method === finder.methods[index]);
  return isBuiltIn ? await finder.find(search) : search.steps;
}

/** The methods that look for the steps' work. */
function methodsOfSteps({ operations: { prune, pruneCandidates, erasure }, targets }: Storage): unknown[] {
  return [
    prune,
    pruneCandidates,
    erasure?.erasedEvents,
    erasure?.pruneStranded,
    erasure?.cancelStranded,
    targets?.prune,
  ];
}
