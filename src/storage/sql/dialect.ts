/**
 * What differs between the backends in the reads that `Reader` runs: how an expression is spelled, and how rows are
 * reached through an index. Each backend's `dialect.ts` implements this.
 */
import type { EndedStatus } from "../contract/states.ts";
import type { List, Now } from "./backend_queries/query.ts";
import type { Scalar, Sql } from "./template.ts";
import type { Instant } from "../../util/instant.ts";

/** The groups in which deliveries that have not succeeded are indexed. `owed` covers every unfinished status. */
export type Phase = "owed" | "dead" | "orphaned" | "cancelled";

/** Selects deliveries by their own ids and their events' ids. A delivery must be in each list that is given. */
export interface IdFilter {
  readonly ids?: List | undefined;
  readonly eventIds?: List | undefined;
}

/** How a search finds its candidate deliveries. `key` is their event's key, and `scan` reads all deliveries. */
export type SearchPath =
  | { readonly by: "ids"; readonly ids: List }
  | { readonly by: "event"; readonly eventId: string }
  | { readonly by: "key"; readonly key: string }
  | { readonly by: "phase"; readonly phases: readonly Phase[]; readonly receiverKeys: List | undefined }
  | { readonly by: "scan" };

/** Says that a read wants only the `limit` highest ids among the rows that meet a condition on `delivery`. */
export interface Newest {
  readonly condition: Sql;
  readonly limit: number;
}

/** The candidates of a search. */
export interface SearchSource {
  /** A row source of `delivery`. */
  readonly source: Sql;
  /** The delivery's id, from the table that is cheapest to sort by it. */
  readonly id: Sql;
}

/** The rows that follow a position in an index that starts with the receiver. */
export interface Page<Position> {
  /** Limits the page to this receiver's rows. */
  readonly onlyReceiver: string | undefined;
  readonly after: Position;
  readonly limit: number;
}

/** The first deliveries of some ordering keys of one target, which is given by its digest in hexadecimal. */
export interface KeysOfTarget {
  readonly receiverKey: string;
  readonly digest: string;
  readonly keys: List;
  /** Later deliveries are left out. */
  readonly lastId: string;
}

/** A position in claim order. */
export interface QueuePosition {
  readonly receiverKey: string;
  readonly availableAt: Instant;
  readonly id: string;
}

/** The parts from which the shared reads are built. */
export interface Dialect extends Values, Expressions, RowSources, Pages, CleanupIndexes {
  /** A table's name, with its schema or prefix. */
  table(name: Table): Sql;
  /**
   * A whole select over the deliveries in these phases. `select` builds it from a row source of `delivery`. The backend
   * may run it once per receiver, so it must not aggregate, sort or limit across receivers.
   */
  perReceiver(phases: "owed" | "deadOrOrphaned", select: (source: Sql) => Sql): Sql;
  /**
   * Joins each `delivery` of an event, in any status, by an index. A read can extend its `on` clause with `and`. Only
   * `receiver_key` and `target` may be read.
   */
  leftJoinDeliveries(event: string): Sql;
  /**
   * The whole text after `from` that reads the latest version of each listed `delivery`, whatever the transaction's
   * snapshot. It takes a shared lock, and skips locked rows. Absent if a writer always sees the latest version.
   */
  latestDeliveries?(ids: List): Sql;
  /** The optional index of the events' keys; see `key_search.ts`. */
  readonly keyIndex: {
    /** Whether it exists and is usable. */
    readonly exists: Sql;
    /** The statement that builds it, for an operator to run. */
    readonly create: string;
    /** A row source with a row for each event that has this key, and no columns to read. */
    entries(key: string): Sql;
  };
}

/** Values that need a type or other treatment. They are bound or escaped, so they may come from users. */
interface Values {
  /** The time that a test has set, or else the database's. */
  clock(now: Now): Sql;
  /** Identifies the server if its commits need a synchronous standby, and is null otherwise. */
  readonly standbyServer: Sql;
  /** An event's id. */
  uuid(id: string): Sql;
  /** The id of a delivery or an inbox row. The caller must have checked that it is a valid integer. */
  rowId(id: string): Sql;
  /** A value that Postgres converts once instead of for each row, and that its planner cannot use for estimates. */
  opaque(value: Scalar): Sql;
}

/** The first argument of each is trusted SQL: an expression, or the alias of a row. Any others are values. */
interface Expressions {
  /** A time as microseconds since 1970. */
  micros(time: string | Sql): Sql;
  /** The time that many milliseconds earlier. */
  before(time: Sql, ms: number): Sql;
  /** Joins texts and integers into a text. Null if any is null. */
  concat(...parts: readonly Sql[]): Sql;
  /** Converts a UUID to text. */
  asText(expression: string): Sql;
  /** Converts bytes to hexadecimal text. */
  hex(expression: string): Sql;
  /** Whether a text is in the list. */
  isOneOf(expression: string | Sql, list: List): Sql;
  /** Makes a text sort by its bytes, so that all backends give the same order. */
  bytewise(expression: string): Sql;
  /** Groups by a text of any length. Put `key` in `group by`, and select `value` to get the text. */
  grouped(expression: string): { readonly key: Sql; readonly value: Sql };
  /** Whether a text matches a LIKE pattern in lowercase ASCII, whatever its own case. A backslash escapes. */
  likeIgnoringCase(expression: string, pattern: string): Sql;
  /** Whether a delivery's event has this name. */
  hasEventName(delivery: string, name: string): Sql;
  /** A text from the newest entry of a delivery's attempt history, or null. `path` holds trusted field names. */
  lastFailureField(delivery: string, path: readonly string[]): Sql;
  /** Whether an owed delivery is running, as far as one statement can tell. Reads use `Reader.withRunning` instead. */
  isRunning(delivery: string, now: Now): Sql;
  /** An owed delivery's `available_at`, from the column that is indexed. */
  queueAt(delivery: string): Sql;
  /** Like `queueAt`, for the index that `owedToTarget` reads. */
  targetQueueAt(delivery: string): Sql;
  /** The id of the delivery whose turn it is, among those with this one's receiver and ordering key. */
  nextOfKey(delivery: string): Sql;
  /** The `status` of a delivery that ended without success, from the column that is indexed. */
  endedStatus(delivery: string): Sql;
  /** A delivery's ordering key as the application gave it; see `TARGET_SUFFIX_LENGTH`. */
  keyWithoutTarget(delivery: string): Sql;
  /** Narrows `blocking` to the index range of one key, for any target. Absent if the index has no such range. */
  mayHaveKey?(delivery: string, key: string): Sql;
  /** A number that sorts events in the order of writing. Absent if `recorded_at` is precise enough for that. */
  writePosition?(event: string): Sql;
}

/** Each fan-out target is ordered on its own, so its `order_key` ends with a separator and its 64-digit digest. */
export const TARGET_SUFFIX_LENGTH = 65;

/** The tables that the shared reads name. */
export type Table =
  | "events"
  | "deliveries"
  | "cancellations"
  | "receivers"
  | "declarations"
  | "heartbeats"
  | "pauses"
  | "receiver_limits"
  | "inbox"
  | "ranks"
  | "dead_messages"
  | "consumers_seen";

/**
 * A row source is the text after `from`, up to and including a `where` clause, which a read can extend with `and`. It
 * holds the hints that keep the planner on an index, whatever the statistics. On MySQL, for example,
 *
 *     from ${db.owed} and delivery.status = 'failed'
 *
 * becomes
 *
 *     from owed_deliveries delivery force index (queue) where delivery.phase = 'owed' and delivery.status = 'failed'
 *
 * Each comment names the alias that the source gives its rows.
 */
interface RowSources {
  /** Each `event` in a range of ids, or only those among `ids`. */
  events(range: EventRange, ids?: List): Sql;
  /** Each `event` that stores this correlation id. Only its `id` may be read. */
  correlatedEvents(correlationId: string): Sql;
  /** Each event, by default as `event`, whose `causation_id` is this text. */
  causedEvents(causationId: Sql, alias?: string): Sql;
  /** Each `delivery` that has not ended. */
  readonly owed: Sql;
  /**
   * The entries of a phase's index that a search reads, as `delivery`. Only their `receiver_key` may be read. They may
   * include other phases and receivers.
   */
  phaseEntries(phase: Phase, receiverKeys: List | undefined): Sql;
  /** Each dead `delivery` with an ordering key that no operator has unblocked. */
  readonly blocking: Sql;
  /** Each owed `delivery` of one fan-out target, which is given by its digest in hexadecimal. */
  owedToTarget(receiverKey: string, digest: string): Sql;
  /** Each owed `delivery` of one ordering key. */
  owedOfKey(receiverKey: string, key: string): Sql;
  /** Like `owedToTarget`, for some of the target's ordering keys. */
  owedOfKeys(keys: KeysOfTarget): Sql;
  /** Each matching `delivery`, in any status. */
  deliveries(filter: IdFilter): Sql;
  /** Like `deliveries`, for a read that wants no successes. It may omit them, which saves Postgres a table. */
  unsuccessful(filter: IdFilter): Sql;
  /**
   * Each `delivery` on a path; a path by phase may include other phases too. The other arguments only allow the backend
   * to skip rows early, so the read must still apply its own conditions and limit.
   *
   * @param earlyFilter a condition on only `delivery.id` and `delivery.receiver_key`, which the indexes contain
   */
  search(path: SearchPath, earlyFilter: Sql, newest?: Newest): SearchSource;
  /** Each `message` of the inbox that is not completed. */
  readonly owedMessages: Sql;
  /** The same, for those that block their key. */
  readonly queuedMessages: Sql;
  /** Each `message` of one consumer that is not completed, with an `order by` that puts the earliest due first. */
  messagesOfConsumer(consumer: string): Sql;
  /** Each owed `message` that blocks one key, with an `order by` of due time and id. */
  messagesOfKey(consumer: string, key: string): Sql;
  /** Each row of a table as `alias`, for a read that sorts by the primary key. */
  inKeyOrder(table: "events" | "deliveries" | "inbox" | "dead_messages" | "heartbeats", alias: string): Sql;
  /** Each row of any consumer, as `alias`, that meets a condition on its `message_id` or, in `ranks`, its `key`. */
  ofEachConsumer(table: "inbox" | "dead_messages" | "ranks", alias: string, condition: Sql): Sql;
}

/**
 * Keyset pagination. Each is the text after `from`, including `order by` and `limit`, and calls its rows `delivery`. It
 * enters the index at the page's position, so reading all pages costs one scan.
 */
interface Pages {
  /** A page from a row source of owed deliveries, sorted by receiver and then in claim order. */
  queuePage(source: Sql, page: Page<QueuePosition>): Sql;
  /** A page of the deliveries that ended in this status, sorted by receiver and id. */
  endedPage(status: EndedStatus, page: Page<Omit<QueuePosition, "availableAt">>): Sql;
}

/** A range of the events' primary key. Both bounds are exclusive UUIDs. */
export interface EventRange {
  /** The lower bound. */
  readonly above: string;
  /** The upper bound. */
  readonly below: string;
  /** The order of ids. */
  readonly order: "asc" | "desc";
}

/** The retention rule under which an event is pruned. */
export type PruneRule =
  /** `deleteWhen: "succeeded"`, and every delivery succeeded. */
  | "succeeded"
  /** `deleteWhen: "settled"`, and nothing owed. */
  | "settled"
  /** The event's own retention has expired and nothing is owed. Also covers all partly pruned events. */
  | "own"
  /** The default retention applies and has expired, and nothing is owed. */
  | "ordinary";

/** A delivery's place in the indexes of ordered deliveries. */
export interface OrderPosition {
  readonly receiverKey: string;
  readonly orderKey: string;
  readonly id: string;
}

/** The ordered deliveries that can hold up their key: the owed ones, and the dead ones that it has not passed. */
export const ORDER_PHASES = ["owed", "blocking"] as const;

/** Limits a `RetentionScan`. */
export interface RetentionBounds {
  readonly now: Now;
  /** The time before which the default retention has ended. */
  readonly cutoff: Sql;
  /** Starts after the event with these values; see `RetentionScan`. `time` is ignored if the scan has none. */
  readonly after?: { readonly time: Instant; readonly row: string } | undefined;
}

/** One range of the index that serves a retention rule. */
export interface RetentionScan {
  /**
   * A row source of each `event` that the rule may apply to. For `own`, that is each whose own retention has ended. For
   * `ordinary`, it may include events that are newer or have a retention of their own.
   */
  readonly source: Sql;
  /** The columns of the index, for `order by`. */
  readonly order: Sql;
  /** The microseconds by which the index sorts those events. Absent if it sorts them by `row` alone. */
  readonly time?: Sql;
  /** What identifies an event in the index. */
  readonly row: Sql;
}

/** A table of deliveries. */
export interface DeliveryTable {
  /** The table as `delivery`, without a `where` clause, for a read by `event_id`. */
  readonly byEvent: Sql;
  /** When a `delivery` of it ended, or null. */
  readonly endedAt: Sql;
}

/** The indexes through which expired rows are found. */
export interface CleanupIndexes {
  retentionScan(rule: PruneRule, bounds: RetentionBounds): RetentionScan;
  /** A row source of each `event` that has a retention of its own, and the indexed microseconds at which that ends. */
  readonly ownRetention: { readonly source: Sql; readonly expiry: Sql };
  /** The first holds every delivery that has not succeeded. Postgres moves successes to a second one. */
  readonly deliveryTables: readonly [DeliveryTable, ...DeliveryTable[]];
  /** The text after `from`, with its `order by`, of each `delivery` in a phase that follows a position. */
  inKeyQueues(phase: typeof ORDER_PHASES[number], after: OrderPosition): Sql;
  /** Whether a row of `pauses` is that of a fan-out target. */
  isPauseOfTarget(pause: string): Sql;
}
