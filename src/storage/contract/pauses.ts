import type { Instant } from "../../util/instant.ts";
import type { StorageTransaction } from "./transaction.ts";

/** The latest pause of a receiver, target or lane, which may have ended. Times are in milliseconds since 1970. */
export interface PauseRecord {
  /** What `name` refers to. */
  readonly scope: "receiver" | "lane";
  /** The receiver's key or the lane's name. For a target, the key followed by `#` and the target's digest. */
  readonly name: string;
  /** Set if only one target is paused. `receivers` is then empty. */
  readonly target?: { readonly receiverKey: string; readonly name: string };
  /** The number of writes so far. */
  readonly version: number;
  /** The receivers that the pause covered when it was written. Processes that lack their declarations rely on this. */
  readonly receivers: readonly string[];
  /** Why it was paused, or null. */
  readonly reason: string | null;
  /** Who paused it, or null. */
  readonly actor: string | null;
  /** When it began. */
  readonly sinceMs: number;
  /** When it ends or ended; null if it lasts until resumed. */
  readonly untilMs: number | null;
  /** Whether it was resumed. A resumed pause does not apply again if the clock steps back to before `untilMs`. */
  readonly isResumed: boolean;
  /** Earlier pauses, oldest first. They are kept because paused time does not count towards `giveUpAfter`. */
  readonly earlier: readonly (readonly [sinceMs: number, untilMs: number])[];
}

/** All pause records at one time. */
export interface PauseSnapshot {
  /** The records, in any order. */
  readonly records: readonly PauseRecord[];
  /** The time of the read, in milliseconds since 1970. */
  readonly nowMs: number;
  /** Whether any event of a plain producer waits to be routed. Present only if the read asked for it. */
  readonly hasUnrouted?: boolean;
}

/** Stores pauses. */
export interface StoragePauses {
  /**
   * Reads all records. Returns none before the migration that adds pauses.
   *
   * @param looksForUnrouted also finds `hasUnrouted`, in the same statement
   */
  read(now?: Instant, within?: StorageTransaction, looksForUnrouted?: boolean): Promise<PauseSnapshot>;
  /** Writes a record if its stored version is still `version`, which is 0 for a new one. Returns whether it did. */
  compareAndSet(record: PauseRecord): Promise<boolean>;
}
