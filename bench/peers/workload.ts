import type { Figures } from "../harness/benchmark.ts";
import type { Shape } from "./peer.ts";
import type { Name } from "./peers.ts";
import type { Bench } from "./run.ts";

/** A task on which the peers are compared. */
export interface Workload {
  readonly name: string;
  readonly description: string;
  readonly n: number;
  /** Overrides the default number of rounds, for long workloads. */
  readonly rounds?: number;
  /** The default contestants. */
  readonly names: readonly Name[];
  /** Whether other contestants are unable to run it. */
  readonly exclusive?: boolean;
  /** Row labels of the figures that a report shows. */
  readonly labels?: Readonly<Record<string, string>>;
  /** The figures of which less is better. */
  readonly costs?: readonly string[];
  /** Runs one contestant once and returns its figures by name. */
  run(bench: Bench, name: Name, n: number): Promise<Figures>;
}

/** The contestants of the report, in column order. */
export const LIBRARIES: readonly Name[] = ["owed", "owed-pg", "graphile", "pgboss"];

/** The contestants of most workloads. */
export const DEFAULT_CONTESTANTS: readonly Name[] = ["raw", "graphile", "pgboss", "owed"];

/**
 * How a contestant commits one insert per job exactly once. graphile-worker has no transaction to join, and pg-boss's
 * costs a fetch per job, so both are fastest with a dedupe insert.
 */
export function exactlyOnce(name: Name): Partial<Shape> {
  const deduplicates = name === "graphile" || name === "pgboss";
  return { concurrency: 10, ...deduplicates ? { ownWrite: "deduplicated" } : { writes: true } };
}
