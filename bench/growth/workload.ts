import type { AnyEventDefinition, Outbox, Receiver } from "../../mod.ts";
import type { Database } from "../harness/databases.ts";

/** What a workload may use. The tables are empty, and everything is closed after the run. */
export interface Setting {
  readonly db: Database;
  readonly cleanup: AsyncDisposableStack;
  outboxOf(receivers: readonly Receiver[], events?: readonly AnyEventDefinition[]): Outbox;
}

/** The timed part of a run. It returns the units of work that it found done, which must equal the size. */
export type Timed = () => number | Promise<number>;

/** One call that users make, at two sizes. */
export interface Workload {
  readonly name: string;
  /** What the size counts. */
  readonly unit: string;
  /** A small size, and ten times a usual one. */
  readonly sizes: readonly [small: number, large: number];
  /** Set if the database makes no difference, or the call exists only on SQLite. */
  readonly isSqliteOnly?: boolean;
  prepare(size: number, setting: Setting): Timed | Promise<Timed>;
}

/** The numbers from 0 up to `size`, mapped. */
export function listOf<T>(size: number, make: (n: number) => T): T[] {
  return Array.from({ length: size }, (_, n) => make(n));
}

/** Makes the calls one after another, and counts those whose result is truthy. */
export async function countInTurn(size: number, call: (n: number) => unknown): Promise<number> {
  let count = 0;
  for (let n = 0; n < size; n++) if (await call(n)) count++;
  return count;
}
