import type { Status } from "../../storage/contract/states.ts";
import type { Instant } from "../../util/instant.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import type { OutcomeCount, QueueSample } from "../../storage/sql/backend_queries/samples.ts";
import { raw, type Sql, sql } from "../../storage/sql/template.ts";
import { type ColumnsOf, epochMs, integer, nullable, text } from "../../storage/sql/columns.ts";
import { isEventId } from "../../util/uuid.ts";
import { ALL_EVENTS, dueSince, statusOf } from "../../storage/sql/fragments.ts";
import type { Dialect } from "../../storage/sql/dialect.ts";
import { IGNORE_LEASES, type ListedStatus, selectNewest } from "../inspect/delivery_search.ts";
import { hasState } from "../messages/inbox_queries.ts";

const WHAT = "summarize the outbox";

/** Messages with one error are split by id into this many counts, because the examples are the only links to them. */
const MESSAGE_EXAMPLES = 20;

/** The highest limit that every database accepts. */
const NO_LIMIT = 2 ** 31 - 1;

/** A delivery in a list. */
export interface DeliverySample {
  /** The delivery's id, in digits. */
  readonly id: string;
  /** UUID of its event. */
  readonly eventId: string;
  /** The receiver's key. */
  readonly receiverKey: string;
  /** `claimed` while it runs. */
  readonly status: Status;
  /** When it ended, or else when it is available. */
  readonly atMs: number;
  /** The last error, or null. */
  readonly error: string | null;
}

/** An event of a correlation chain. */
export interface ChainEvent {
  /** The event's UUID. */
  readonly id: string;
  /** The event's name. */
  readonly name: string;
  /** The aggregate id, or null. */
  readonly key: string | null;
  /** The id of its cause, or null. */
  readonly causationId: string | null;
  /** When it was written. */
  readonly atMs: number;
  /** Its deliveries, counted by receiver and stored status. */
  readonly deliveries: readonly DeliveryCount[];
}

/** How many of an event's deliveries to one receiver have one status. */
export interface DeliveryCount {
  readonly receiverKey: string;
  readonly status: Status;
  readonly count: number;
}

/**
 * A count of rows with the same target and error text. `firstMs` and `lastMs` are the earliest and latest times among
 * them: when a row ended, or else when it is retried. `exampleId` is one row's delivery id or message id.
 */
export interface ErrorCount {
  readonly error: string | null;
  readonly target: string;
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly exampleId: string;
}

/** The errors of one receiver's deliveries, or one consumer's messages, that have the same status. */
export interface ErrorCounts {
  /** The receiver's key or the consumer's name. */
  readonly owner: string;
  /** `failed` if they will be retried. */
  readonly status: "failed" | "dead" | "orphaned";
  /** Covers every row once, in any order. One text may have several entries. */
  readonly errors: readonly ErrorCount[];
}

/** Consecutive intervals of equal length. Each includes its start and excludes its end. */
export interface TimeBuckets {
  /** When the first one starts. */
  readonly sinceMs: number;
  /** The length of each, in milliseconds. */
  readonly widthMs: number;
  /** How many there are. */
  readonly count: number;
}

/** A receiver's target that is behind, and has a delivery whose last attempt was deferred. */
export interface DeferringDestination {
  /** Empty for the deliveries that have no target. */
  readonly target: string;
  /** Since when the oldest of those deliveries has been due, in milliseconds since 1970. */
  readonly oldestMs: number;
  /** The class of the error that deferred the examined delivery. */
  readonly errorName: string;
}

/** Which destinations and deferrals `deferringDestinations` considers. */
export interface DeferralLimits {
  /** Only deliveries that have been due since this time or earlier. */
  readonly owedBefore: Instant;
  /** Only deferrals whose retry is later than this time. */
  readonly retryAfter: Instant;
}

/** A group of deliveries or messages with the same error; see `ErrorCount`. */
type ErrorGroup = Pick<ErrorCounts, "owner" | "status"> & ErrorCount;

/** The reads behind the dashboard. Counts are exact, and times are in milliseconds since 1970. */
export function summaryQueries(runner: Runner) {
  const db = runner.dialect;
  const on = runner.on(WHAT);
  const reader = new Reader(runner, WHAT, "byIndexes");

  return {
    /** Counts the deliveries of each receiver, or of one, if it has unsuccessful or owed rows. */
    queues(now?: Instant, receiverKey?: string): Promise<QueueSample[]> {
      return on.run("sampleQueues", { receiverKey, now });
    },

    /** Counts the deliveries of one receiver, or of all, by when they ended, and failed ones by their last attempt. */
    outcomes(receiverKey: string | null, { sinceMs, widthMs, count }: TimeBuckets): Promise<OutcomeCount[]> {
      return on.run("sampleOutcomes", { receiverKey, sinceMs, widthMs, bucketCount: count });
    },

    /** Returns up to `size` events with this correlation id and the event with that id, in any order. */
    async chain(correlationId: string, size: number): Promise<ChainEvent[]> {
      const correlated = await reader.rows({
        sql: (columns) => sql`select ${columns} from ${db.correlatedEvents(correlationId)} limit ${size}`,
        columns: { id: text("event.id") },
      });
      // An application may choose any text as a correlation id. Only a UUID can also name an event.
      const eventIds = [...correlated.map(({ id }) => id), ...isEventId(correlationId) ? [correlationId] : []];
      const events = await reader.rows({
        sql: (columns) => sql`select ${columns} from ${db.events(ALL_EVENTS, eventIds)}`,
        columns: {
          id: text("event.id"),
          name: text("event.name"),
          key: nullable(text("event.key")),
          causationId: nullable(text("event.causation_id")),
          atMs: epochMs("event.recorded_at"),
        },
      });
      const counts = await reader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.deliveries({ eventIds })}
            group by delivery.event_id, delivery.receiver_key, delivery.status
            order by delivery.receiver_key, delivery.status`,
        columns: {
          eventId: text("delivery.event_id"),
          receiverKey: text("delivery.receiver_key"),
          status: text<Status>("delivery.status"),
          count: integer("count(*)"),
        },
      });
      const countsByEvent = Map.groupBy(counts, ({ eventId }) => eventId);
      return events.map((event) => ({
        ...event,
        deliveries: countsByEvent.get(event.id)?.map(({ eventId: _, ...count }) => count) ?? [],
      }));
    },

    /**
     * Counts the failed, dead and orphaned rows of one receiver, or of all, by error. With `size`, it counts only that
     * many of the newest failed rows, and as many of the others.
     */
    async deliveryErrors(receiverKey: string | null, size: number = NO_LIMIT): Promise<ErrorCounts[]> {
      const receiver = db.bytewise("delivery.receiver_key");
      const error = db.grouped("delivery.last_error");
      const target = db.grouped("delivery.target");
      const groups = await reader.manyRows<ErrorGroup>({
        sql: (columns) =>
          sql`
            select ${columns}
            from (${failedDeliveries(db, receiverKey, size)}) delivery
            group by ${receiver}, delivery.status, ${error.key}, ${target.key}`,
        columns: {
          owner: text(receiver),
          status: text("delivery.status"),
          error: nullable(text(error.value)),
          target: text(target.value),
          count: integer("count(*)"),
          firstMs: epochMs(`min(${endedOrAvailableAt("delivery")})`),
          lastMs: epochMs(`max(${endedOrAvailableAt("delivery")})`),
          exampleId: text("max(delivery.id)"),
        },
      });
      return byOwnerAndStatus(groups);
    },

    /** Counts the failed and dead messages of all consumers by error. With `size`, only the newest `size` of each. */
    async messageErrors(size: number = NO_LIMIT, now?: Instant): Promise<ErrorCounts[]> {
      const consumer = db.bytewise("failure.consumer");
      const error = db.grouped("failure.last_error");
      const groups = await reader.manyRows<ErrorGroup>({
        sql: (columns) =>
          sql`
            select ${columns}
            from (${failedMessages(db, size, now)}) failure
            group by ${consumer}, failure.status, ${error.key}, ${raw(`failure.id % ${MESSAGE_EXAMPLES}`)}`,
        columns: {
          owner: text(consumer),
          status: text("failure.status"),
          error: nullable(text(error.value)),
          target: text("''"),
          count: integer("count(*)"),
          firstMs: epochMs("min(failure.died_or_due_at)"),
          lastMs: epochMs("max(failure.died_or_due_at)"),
          exampleId: text(sql`max(${db.bytewise("failure.message_id")})`),
        },
      });
      return byOwnerAndStatus(groups);
    },

    /**
     * Returns a receiver's first owed rows in claim order.
     *
     * Only their leases are examined, not the whole queue's.
     */
    head(receiverKey: string, size: number, now?: Instant): Promise<DeliverySample[]> {
      const selectHead = (columns: Sql): Sql =>
        sql`
          select ${columns}
          from ${db.owed}
            and delivery.receiver_key = ${receiverKey}
          order by ${db.queueAt("delivery")}, delivery.id
          limit ${size}`;
      const leases = selectHead(raw("delivery.id, delivery.leased_until, delivery.available_at"));
      return reader.withRunning({
        source: sql`(${leases}) delivery where true`,
        now,
        read: (isRunning) =>
          reader.rows<DeliverySample>({
            sql: selectHead,
            columns: { ...deliveryColumns("delivery"), status: text(statusOf("delivery", isRunning)) },
          }),
      });
    },

    /**
     * Reads the end of the receiver's queue, and the attempt history of only one delivery for each destination: the
     * newest that has failed without using any attempt, or else the newest that has failed.
     */
    async deferringDestinations(
      receiverKey: string,
      { owedBefore, retryAfter }: DeferralLimits,
    ): Promise<DeferringDestination[]> {
      const target = db.grouped("delivery.target");
      // A subquery, because a join could start by scanning the deliveries.
      const ofLastFailure = (path: readonly string[]): Sql =>
        sql`(
          select ${db.lastFailureField("examined", path)}
          from ${db.table("deliveries")} examined
          where examined.id = destination.examined_id
        )`;
      return await new Reader(runner, "find waiting work", "background").rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select ${target.value} as target,
                coalesce(
                  min(case when delivery.attempts = 0 then ${dueSince("delivery")} end),
                  min(${dueSince("delivery")})
                ) as oldest,
                coalesce(max(case when delivery.attempts = 0 then delivery.id end), max(delivery.id)) as examined_id
              from ${db.owed}
                and delivery.receiver_key = ${receiverKey}
                and ${db.queueAt("delivery")} > ${retryAfter}
                and delivery.status = 'failed'
                and ${dueSince("delivery")} <= ${owedBefore}
              group by ${target.key}
            ) destination
            where ${ofLastFailure(["outcome"])} = 'deferred'`,
        columns: {
          target: text("destination.target"),
          oldestMs: epochMs("destination.oldest"),
          errorName: text(ofLastFailure(["error", "name"])),
        },
      });
    },
  };
}

function byOwnerAndStatus(groups: readonly ErrorGroup[]): ErrorCounts[] {
  const collected = Map.groupBy(groups, ({ owner, status }) => `${status} ${owner}`);
  return Array.from(collected.values(), (members) => {
    const { owner, status } = members[0]!;
    return { owner, status, errors: members };
  });
}

function endedOrAvailableAt(delivery: string): string {
  return `coalesce(${delivery}.completed_at, ${delivery}.available_at)`;
}

function deliveryColumns(delivery: string): ColumnsOf<DeliverySample> {
  return {
    id: text(`${delivery}.id`),
    eventId: text(`${delivery}.event_id`),
    receiverKey: text(`${delivery}.receiver_key`),
    status: text(`${delivery}.status`),
    atMs: epochMs(endedOrAvailableAt(delivery)),
    error: nullable(text(`${delivery}.last_error`)),
  };
}

/** Selects the newest `limit` deliveries that await a retry, and the newest `limit` that are dead or orphaned. */
function failedDeliveries(db: Dialect, receiverKey: string | null, limit: number): Sql {
  const receiverKeys = receiverKey === null ? undefined : [receiverKey];
  const columns = raw(`delivery.id, delivery.receiver_key, delivery.target, delivery.status,
    delivery.available_at, delivery.completed_at, delivery.last_error`);
  // `failed` matches a delivery whether or not it is running.
  const newest = (...statuses: ListedStatus[]): Sql =>
    selectNewest(db, { statuses, receiverKeys }, limit, { isRunning: IGNORE_LEASES, now: undefined })(columns);
  return sql`
    select * from (${newest("failed")}) failed
    union all
    select * from (${newest("dead", "orphaned")}) ended`;
}

/** Selects the newest `limit` messages that are dead, and the newest `limit` that await a retry. */
function failedMessages(db: Dialect, limit: number, now: Instant | undefined): Sql {
  const onlyNewest = sql`order by message.id desc limit ${limit}`;
  return sql`
    select * from (
      select message.id, message.consumer, message.message_id, 'dead' as status,
        message.died_at as died_or_due_at, message.error as last_error
      from ${db.table("dead_messages")} message
      ${onlyNewest}
    ) dead
    union all
    select * from (
      select message.id, message.consumer, message.message_id, 'failed' as status,
        message.available_at as died_or_due_at, message.last_error
      from ${db.owedMessages}
        and message.last_error is not null
        and ${hasState(db, "parked", now)}
      ${onlyNewest}
    ) failed`;
}
