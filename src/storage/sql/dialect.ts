import type { EventRange } from "../event_log.ts";
import type { EndedStatus, FailedRecord } from "../operations.ts";
import type { List, Now, Optional } from "./queries/query.ts";
import type { Scalar, Sql } from "./template.ts";

/** The states in which deliveries that have not succeeded are indexed. */
export type Phase = "owed" | "dead" | "orphaned" | "cancelled";

/** Deliveries by their ids, their events, or both. With neither, all of them. */
export interface Named {
  readonly ids?: List | undefined;
  readonly eventIds?: List | undefined;
}

/** Where a search finds its rows. */
export type SearchPath =
  | { readonly by: "ids"; readonly ids: List }
  | { readonly by: "event"; readonly eventId: string }
  | { readonly by: "key"; readonly key: string }
  | { readonly by: "phase"; readonly phases: readonly Phase[] }
  | { readonly by: "scan" };

/** The matches with the highest ids. */
export interface Newest {
  readonly condition: Sql;
  readonly limit: number;
}

/** The rows that follow a position in an index that starts with the receiver. */
export interface Page<Position> {
  /** Only this receiver's. */
  readonly only: string | undefined;
  readonly after: Position;
  readonly limit: number;
}

/** A position in claim order. */
export type QueuePosition = Pick<FailedRecord, "receiverKey" | "availableAt" | "id">;

/** How a backend spells the parts of a read. A string that stands for SQL is trusted. */
export interface Dialect extends Expressions, RowSources, Pages {
  /** Selects from a row source. The backend may run `select` once per receiver, so it must not combine receivers. */
  perReceiver(rows: "owed" | "deadOrOrphaned", select: (source: Sql) => Sql): Sql;
}

interface Expressions {
  table(name: Table): Sql;
  /** A test's time, or else the database's. */
  clock(now: Now): Sql;
  /** An event's id. */
  uuid(id: string): Sql;
  /** The well-formed id of a delivery or message. */
  rowId(id: string): Sql;
  /** A value that is converted once, and that the planner cannot use for estimates. */
  opaque(value: Scalar): Sql;
  asText(uuid: string): Sql;
  /** Encodes bytes. */
  hex(bytes: string): Sql;
  /** Whether the text is in the list. */
  among(text: string | Sql, list: List): Sql;
  /** Makes text sort by its bytes. */
  bytewise(text: string): Sql;
  /** For text of any length: what to group by, and what to select then. */
  grouped(text: string): { readonly key: Sql; readonly value: Sql };
  /** Whether the text matches a pattern in lowercase ASCII, whatever its case. A backslash escapes. */
  likeIgnoringCase(text: string, pattern: string): Sql;
  /** Whether the event of delivery `d` has this name. */
  hasEventName(name: string): Sql;
  /** Whether owed row `d` is running, as far as one statement can tell; see `Reader.withRunning`. */
  isRunning(now: Now): Sql;
  /** `d.available_at`, as the index of owed rows has it. */
  readonly queueAt: Sql;
  /** `d.status` of a row that ended without success, as its index has it. */
  readonly endedStatus: Sql;
  /** The order key of delivery `d`, without the digest that stands for its target. */
  readonly keyInOrder: Sql;
  /** The write order of event `e`, if the clock is too coarse for it. */
  readonly position?: Sql;
}

type Table =
  | "events"
  | "deliveries"
  | "receivers"
  | "heartbeats"
  | "pauses"
  | "inbox"
  | "ranks"
  | "dead_messages"
  | "consumers_seen";

/**
 * Each is the text after `from`, and ends with a condition that the read can extend with `and`. It holds the hints that
 * keep the planner to an index, whatever the statistics. An event is `e`, and any other row `d`.
 */
interface RowSources {
  /** The events in a range of ids, or only those among `ids`. */
  events(range: EventRange, ids?: List): Sql;
  correlatedEvents(correlationId: string): Sql;
  readonly owed: Sql;
  /** The failed, dead and orphaned deliveries of one receiver, or of all. */
  failures(receiverKey: Optional<string>): Sql;
  /** The dead deliveries that block their order key. */
  readonly blocking: Sql;
  owedToTarget(receiverKey: string, digest: string): Sql;
  /** Deliveries in any status. */
  deliveries(named: Named): Sql;
  /** Like `deliveries`, but may omit successes. */
  unsuccessful(named: Named): Sql;
  /**
   * The deliveries on a path, and the column by which to read them in the order of their ids.
   *
   * @param narrow a condition on the id and receiver, which the source may apply early
   * @param newest says that the read wants only this many of the rows that meet a condition
   */
  search(path: SearchPath, narrow: Sql, newest?: Newest): { readonly rows: Sql; readonly id: Sql };
  readonly owedMessages: Sql;
  /** A table, for a read in the order of its primary key. */
  inKeyOrder(table: "dead_messages" | "heartbeats"): Sql;
  /** The rows of any consumer that meet a condition on their message id or, for ranks, their key. */
  ofEachConsumer(table: "inbox" | "dead_messages" | "ranks", condition: Sql): Sql;
}

/** Each is the text after `from`, with its order and limit. It starts reading at the page, so all pages cost one scan. */
interface Pages {
  /** Deliveries `d` from a source of owed ones, in claim order. */
  queuePage(source: Sql, page: Page<QueuePosition>): Sql;
  /** Deliveries `d` by receiver and id. */
  endedPage(status: EndedStatus, page: Page<Omit<QueuePosition, "availableAt">>): Sql;
}
