/** Features hold the rules, and backends hold the locks. These are the writes to which a feature passes its rules. */
import type { NewDelivery, Reopened } from "../../contract/records.ts";
import type { Instant } from "../../../util/instant.ts";
import type { List } from "./query.ts";
import type { StorageTransaction } from "../../contract/transaction.ts";
import type { Fence } from "../../contract/settlement.ts";
import type { Scalar, Sql } from "../template.ts";

/** The writes whose locks differ by database. Each is atomic, and has the deadline of an operator's command. */
export interface LockingWrites {
  /**
   * Locks the listed rows that meet the condition, in id order, and changes them. Returns their number.
   *
   * @param what completes "Cannot ..." in an error
   */
  update(what: string, update: RowUpdate): Promise<number>;
  /**
   * Locks events in id order, skipping locked ones, and deletes those that are still deletable with their deliveries.
   * Saves each receiver's last success among them.
   */
  deleteEvents(deletion: EventDeletion): Promise<DeletedRows>;
  /** Locks the events of these distinct deliveries, makes the settled ones owed again, and adds the missing ones. */
  reopen(deliveries: readonly NewDelivery[], now?: Instant): Promise<Reopened>;
  /** Like `reopen`, but leaves settled deliveries unchanged. Returns the number added. */
  addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number>;
  /** Cancels deliveries as `sql/cancellation.ts` describes. Returns the ids that were cancelled or got a request. */
  cancel(deliveryIds: List, reason: string, now?: Instant, within?: StorageTransaction): Promise<string[]>;
  /** The claims whose receivers run in this transaction, which `cancel` leaves alone. */
  acknowledgedIn(within: StorageTransaction): readonly Fence[];
  /** Deletes the requests to cancel that are in both lists. */
  deleteCancellations(deliveryIds: List, requestIds: List): Promise<void>;
  /** Deletes a batch of the limit records and pauses of idle targets, and returns their number. */
  pruneTargets(now?: Instant): Promise<number>;
  /** Saves every receiver's latest success, on a backend that has no index for it. */
  checkpointSuccesses(now?: Instant): Promise<void>;
  /**
   * Empties every table but those of the migrations, in one transaction. Ids go on counting, so that a late outcome
   * or task message cannot refer to a new row.
   */
  deleteAllRows(): Promise<void>;
}

/** What the SQL of a `RowUpdate` calls a row of each table. */
export const ROW_ALIASES = { deliveries: "delivery", inbox: "message" } as const;

/** A change of rows that are found by their ids. */
export interface RowUpdate {
  readonly table: keyof typeof ROW_ALIASES;
  /** Any number. A malformed id matches no row. */
  readonly ids: List;
  /** Checked under the row's lock. It has no say in the choice of an index. */
  readonly where: Sql;
  /** The new values by column. MySQL assigns them in order, so none may read a column that an earlier one sets. */
  readonly set: Readonly<Record<string, Sql | Scalar | null>>;
  /** What to do about a matching row that another transaction has locked. */
  readonly ifLocked: "skip" | "wait";
  /**
   * Required to make deliveries owed. It first waits for the locks of their events, in id order, which excludes pruning
   * and erasure. It then leaves out the deliveries whose event is deleted, erased or partly pruned.
   */
  readonly locksEvents?: true;
}

/** The events to delete in one transaction. */
export interface EventDeletion {
  /** At least one. */
  readonly ids: List;
  /** Gets the SQL of an event's id. It is checked under the event's lock, and so sees every reopened delivery. */
  readonly isDeletable: (eventId: Sql) => Sql;
  /** Null to delete whole events. Otherwise, how many deliveries to delete of one event, which is marked and kept. */
  readonly part: number | null;
  /** The rows that the events were found to have at most, together. A backend may keep those that no longer fit. */
  readonly maxRows: number;
}

/** What a prune deletes. */
export interface DeletedRows {
  readonly events: number;
  readonly deliveries: number;
}

/**
 * A sentinel retention that marks a partly pruned event. An event larger than a batch loses its deliveries first,
 * because they are found through it. If pruning stopped there, a replay would recreate them. Replay and requeue
 * therefore treat a marked event as deleted, and the `own` rule finds it first, whatever the current retentions.
 */
export const PARTLY_PRUNED_SECONDS = -10_000_000_000;
