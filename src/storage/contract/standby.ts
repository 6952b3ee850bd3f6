/** What a storage knows about the standby, or replica, that must confirm each commit before it becomes visible. */
import type { StorageTransaction } from "./transaction.ts";

/** Commits wait for a synchronous standby. */
export interface StandbyWait {
  /** The server's setting that makes them wait, with its value. */
  readonly setting: string;
  /** Whether fewer such standbys are connected than a commit needs. */
  readonly isDisconnected: boolean;
}

/** The result of {@linkcode StorageStandby.inspect}. */
export interface StandbyState {
  /** Null if the server has no synchronous standby, or that standby keeps up. */
  readonly wait: StandbyWait | null;
  /** Whether the server has one, and this role cannot see if other roles' commits wait for it. */
  readonly hidesOtherRoles: boolean;
  /** Whether the server has one, and the driver is set to cancel a slow COMMIT. */
  readonly cancelsCommits: boolean;
  /** Set if MySQL's Group Replication cannot commit, or if this account may not find that out. */
  readonly group?: "lacksMajority" | "hidden" | undefined;
}

/** The state of a database that needs no standby to commit. */
export const NO_STANDBY: StandbyState = { wait: null, hidesOtherRoles: false, cancelsCommits: false };

/** Options of {@linkcode StorageStandby.confirm}. */
export interface Confirmation {
  /** The `standbyServer` of the read that found the work done. Another server may not have that work. */
  readonly server?: string | undefined;
  /** Makes this transaction's commit wait, instead of the call. */
  readonly within?: StorageTransaction | undefined;
}

/** Finds out whether commits wait for a synchronous standby. */
export interface StorageStandby {
  /** Asks the server. Takes no locks, writes nothing, and works before migrating. */
  inspect(): Promise<StandbyState>;
  /** Asks the server, and logs the start and end of a wait. Resolves to false if there is no prompt answer. */
  isWaiting(): Promise<boolean>;
  /** The server's latest answer to `isWaiting`, which is kept up to date during a wait. Sends nothing. */
  wasWaiting(): boolean;
  /**
   * Runs a worker's write, unless a request has timed out and commits still wait.
   *
   * @param what completes "Cannot ..."
   * @throws {DatabaseUnreachable} in place of the write
   */
  guard<R>(what: string, write: () => Promise<R>): Promise<R>;
  /**
   * Waits until the standby, if commits need one, has every commit that is visible. Call it before answering "already
   * done" without a write: a restart or a cancel makes waiting commits visible, although a failover can lose them.
   *
   * @param what completes "Cannot ..."
   * @throws {DatabaseUnreachable} if the standby does not answer in time, or the server has changed
   */
  confirm(what: string, confirmation: Confirmation): Promise<void>;
}

/** What to do about a wait. */
export const STANDBY_HINT: string =
  "Bring the standby back; work resumes by itself. Change that setting only if this " +
  "server will stay the primary. Do not cancel the commits, end their sessions or restart the server: they would " +
  "become visible although a failover can lose them";

/** Describes a group that lacks its majority, for the log and for `check`. */
export const LOST_MAJORITY = "commits wait because the server cannot reach the majority of its replication group";

/** What to do about it. */
export const MAJORITY_HINT =
  "Bring the members back, or connect to the majority; see performance_schema.replication_group_members";

/** Describes a wait for the log and for `check`. */
export function describeStandbyWait({ setting, isDisconnected }: StandbyWait): string {
  const state = isDisconnected ? "is not connected" : "does not confirm them";
  return `commits wait for a synchronous standby that ${state} (${setting})`;
}
