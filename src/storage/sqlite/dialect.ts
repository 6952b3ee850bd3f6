/**
 * The parts of the shared reads, as SQLite spells them; `Dialect` says what each returns. `indexed by` forces an index,
 * and needs the predicate of a partial one in the `where`. `not indexed` leaves only the primary key.
 */
import {
  type Dialect,
  type IdFilter,
  type Page,
  type Phase,
  type SearchPath,
  TARGET_SUFFIX_LENGTH,
} from "../sql/dialect.ts";
import { consumersOf } from "../sql/fragments.ts";
import type { List } from "../sql/backend_queries/query.ts";
import { joined, raw, type Sql, sql, when } from "../sql/template.ts";
import type { Names } from "./identifiers.ts";
import { HAS_ENDED } from "./statements/fragments/deliveries.ts";
import { candidateOf, keyOf } from "./statements/fragments/ordering.ts";
import { receiversWith } from "./statements/fragments/receivers.ts";
import { clock, microseconds } from "./statements/fragments/time.ts";
import { tablesOf } from "./statements/tables.ts";
import { cleanupIndexes } from "./cleanup_indexes.ts";

/** The row sources from which a page is read. */
interface PageSources {
  /** The rows that follow the position within a receiver. */
  readonly afterPosition: Sql;
  /** The rows at any position. */
  readonly all: Sql;
  /** The columns of the index. */
  readonly order: Sql;
}

/** Takes the names of a prefix. */
export function sqliteDialect(names: Names): Dialect {
  const tables = tablesOf(names);
  const table = (name: string): Sql => raw(names(name));
  const events = table("events");
  const deliveries = table("deliveries");
  const owed = sql`${deliveries} delivery indexed by ${raw(tables.owedIndex)} where delivery.completed_at is null`;
  const ended = sql`${deliveries} delivery indexed by ${raw(tables.endedIndex)} where ${raw(HAS_ENDED)}`;
  const deadOrOrphaned = sql`${ended} and delivery.status in ('dead', 'orphaned')`;

  function deliveriesByIds({ ids, eventIds }: IdFilter): Sql {
    const isOfEvents = when(eventIds, (list) => isOneOf("delivery.event_id", list));
    if (ids) {
      return sql`${deliveries} delivery not indexed
        where delivery.id in (select cast(listed.value as integer) from json_each(${JSON.stringify(ids)}) listed)
          and ${isOfEvents}`;
    }
    if (eventIds) return sql`${deliveries} delivery indexed by ${raw(tables.eventIndex)} where ${isOfEvents}`;
    return sql`${deliveries} delivery where true`;
  }

  /** Listing the receivers lets SQLite seek each one's rows in the status, and skip those in any other. */
  function phaseEntries(phase: Phase, receiverKeys: List | undefined): Sql {
    if (phase === "owed") return owed;
    const isOfReceivers = receiverKeys ? isOneOf("delivery.receiver_key", receiverKeys) : sql`delivery.receiver_key in (
      with recursive ${raw(receiversWith(tables, "active_receivers", ["ended"]))}
      select receiver_key from active_receivers
    )`;
    return sql`${ended} and ${isOfReceivers} and delivery.status = ${phase}`;
  }

  /**
   * Collects the ids of several row sources from their indexes, and then fetches the rows. SQLite keeps an `in` list
   * sorted, so it loads each page of the table once, and a read in id order fetches no row beyond its limit.
   */
  function inIdOrder(sources: readonly Sql[], earlyFilter: Sql): Sql {
    const ids = sources.map((source) => sql`select delivery.id from ${source} and ${earlyFilter}`);
    return sql`${deliveries} delivery not indexed where delivery.id in (${joined(ids, " union all ")})`;
  }

  function sourceOnPath(path: SearchPath, earlyFilter: Sql): Sql {
    const ofEvents = (eventIds: Sql): Sql =>
      sql`${deliveries} delivery indexed by ${raw(tables.eventIndex)} where delivery.event_id in (${eventIds})`;
    switch (path.by) {
      case "ids":
        return deliveriesByIds(path);
      case "event":
        return inIdOrder([ofEvents(sql`${path.eventId}`)], earlyFilter);
      case "key": {
        const eventIds = sql`select event.id from ${events} event where event.key = ${path.key}`;
        return inIdOrder([ofEvents(eventIds)], earlyFilter);
      }
      case "phase":
        return inIdOrder(path.phases.map((phase) => phaseEntries(phase, path.receiverKeys)), earlyFilter);
      case "scan":
        return sql`${deliveries} delivery not indexed where true`;
    }
  }

  /**
   * Reads the remaining rows of the position's receiver, and then the rows of later receivers. With a single comparison
   * of row values, SQLite would scan that receiver from its start for each page.
   */
  function pageFrom(
    { afterPosition, all, order }: PageSources,
    { onlyReceiver, after, limit }: Page<{ receiverKey: string }>,
  ): Sql {
    const isOfLaterReceiver = onlyReceiver === undefined
      ? sql`delivery.receiver_key > ${after.receiverKey}`
      : sql`delivery.receiver_key = ${onlyReceiver} and ${onlyReceiver} > ${after.receiverKey}`;
    return sql`(
      select id from (
        select delivery.id
        from ${afterPosition}
          and delivery.receiver_key = ${after.receiverKey}
          and ${when(onlyReceiver, (key) => sql`${key} = ${after.receiverKey}`)}
        order by ${order}
        limit ${limit}
      )
      union all
      select id from (
        select delivery.id
        from ${all}
          and ${isOfLaterReceiver}
        order by ${order}
        limit ${limit}
      )
      limit ${limit}
    ) page
    cross join ${deliveries} delivery not indexed on delivery.id = page.id
    order by ${order}`;
  }

  return {
    ...cleanupIndexes(tables),
    table,
    perReceiver: (phases, select) => select(phases === "owed" ? owed : deadOrOrphaned),
    leftJoinDeliveries: (event) =>
      sql`left join ${deliveries} delivery indexed by ${raw(tables.eventIndex)}
        on delivery.event_id = ${raw(event)}.id`,
    keyIndex: {
      exists: sql`exists (select 1 from sqlite_master where name = ${names("events_key").replaceAll('"', "")})`,
      create: `create index ${names("events_key")} on ${names("events")} (key) where key is not null`,
      entries: (key) => sql`${events} event where event.key = ${key}`,
    },

    clock,
    standbyServer: raw("null"),
    uuid: (id) => sql`${id}`,
    rowId,
    opaque: (value) => sql`${value}`,

    micros: raw,
    before: (time, ms) => sql`(${time} - ${microseconds(ms)})`,
    concat: (...parts) => sql`(${joined(parts, " || ")})`,
    asText: raw,
    hex: (expression) => raw(`hex(${expression})`),
    isOneOf,
    // The default collation already compares bytes.
    bytewise: raw,
    grouped: (expression) => ({ key: raw(expression), value: raw(expression) }),
    likeIgnoringCase: (expression, pattern) =>
      sql`${raw(expression)} is not null and lower(${raw(expression)}) like ${pattern} escape '\\'`,
    hasEventName: (delivery, name) =>
      sql`exists (select 1 from ${events} event where event.id = ${raw(delivery)}.event_id and event.name = ${name})`,
    lastFailureField: (delivery, path) => raw(`(${delivery}.failures ->> '$[#-1].${path.join(".")}')`),
    isRunning: (delivery, now) => sql`${raw(delivery)}.leased_until > ${clock(now)}`,
    queueAt: (delivery) => raw(`${delivery}.available_at`),
    targetQueueAt: (delivery) => raw(`${delivery}.available_at`),
    nextOfKey: (delivery) => raw(candidateOf(tables, keyOf(delivery))),
    endedStatus: (delivery) => raw(`${delivery}.status`),
    keyWithoutTarget: (delivery) =>
      raw(`iif(
        ${delivery}.target = '',
        ${delivery}.order_key,
        substr(${delivery}.order_key, 1, length(${delivery}.order_key) - ${TARGET_SUFFIX_LENGTH})
      )`),
    // The clock has only milliseconds, so many events share a `recorded_at`.
    writePosition: (event) => raw(`${event}.rowid`),

    // The unary plus hides the range from the index, so that SQLite looks up the listed ids instead of scanning it.
    events: ({ above, below }, ids) =>
      ids
        ? sql`${events} event where +event.id > ${above} and +event.id < ${below} and ${isOneOf("event.id", ids)}`
        : sql`${events} event where event.id > ${above} and event.id < ${below}`,
    correlatedEvents: (id) => sql`${events} event where event.correlation_id = ${id}`,
    causedEvents: (id, alias = "event") => sql`${events} ${raw(alias)} where ${raw(alias)}.causation_id = ${id}`,
    owed,
    phaseEntries,
    blocking: sql`${deliveries} delivery indexed by ${raw(tables.blockingIndex)}
      where delivery.status = 'dead' and delivery.order_key is not null and delivery.passed_at is null`,
    owedToTarget: (receiverKey, digest) =>
      sql`${deliveries} delivery indexed by ${raw(tables.targetIndex)}
        where delivery.receiver_key = ${receiverKey}
          and delivery.completed_at is null
          and delivery.target_digest <> x''
          and delivery.target_digest = unhex(${digest})`,
    owedOfKey: (receiverKey, key) =>
      sql`${deliveries} delivery indexed by ${raw(tables.orderedIndex)}
        where delivery.receiver_key = ${receiverKey} and delivery.order_key = ${key} and delivery.completed_at is null`,
    owedOfKeys: ({ receiverKey, digest, keys, lastId }) =>
      sql`${deliveries} delivery indexed by ${raw(tables.targetOrderedIndex)}
        where delivery.receiver_key = ${receiverKey}
          and delivery.completed_at is null
          and delivery.target_digest <> x''
          and delivery.target_digest = unhex(${digest})
          and delivery.order_key is not null
          and ${isOneOf("delivery.order_key", keys)}
          and delivery.id <= ${rowId(lastId)}`,
    deliveries: deliveriesByIds,
    unsuccessful: deliveriesByIds,
    search: (path, earlyFilter) => ({ source: sourceOnPath(path, earlyFilter), id: raw("delivery.id") }),
    owedMessages: raw(`${tables.inbox} message indexed by ${tables.inboxOwedIndex} where message.completed_at is null`),
    queuedMessages: raw(`${tables.inbox} message indexed by ${tables.inboxKeysIndex}
      where message.blocks_key and message.completed_at is null`),
    messagesOfConsumer: (consumer) =>
      sql`${table("inbox")} message indexed by ${raw(tables.inboxOwedIndex)}
        where message.consumer = ${consumer} and message.completed_at is null
        order by message.available_at`,
    messagesOfKey: (consumer, key) =>
      sql`${table("inbox")} message indexed by ${raw(tables.inboxKeysIndex)}
        where message.consumer = ${consumer} and message.key = ${key}
          and message.blocks_key and message.completed_at is null
        order by message.available_at, message.id`,
    inKeyOrder: (name, alias) => sql`${table(name)} ${raw(alias)} not indexed where true`,
    // The indexes start with the consumer, so this lists the consumers and looks the rows up under each.
    ofEachConsumer: (name, alias, condition) =>
      sql`${table(name)} ${raw(alias)}
        where ${raw(alias)}.consumer in (${consumersOf(table(name))})
          and ${condition}`,

    queuePage: (source, page) =>
      pageFrom({
        afterPosition: sql`${source}
          and (delivery.available_at, delivery.id) > (${page.after.availableAt}, ${rowId(page.after.id)})`,
        all: source,
        order: raw("delivery.receiver_key, delivery.available_at, delivery.id"),
      }, page),
    endedPage: (status, page) =>
      pageFrom({
        afterPosition: sql`${ended} and delivery.status = ${status} and delivery.id > ${rowId(page.after.id)}`,
        // With `=`, the planner would drop the status from the order, which then no longer matches the index.
        all: sql`${ended} and delivery.status between ${status} and ${status}`,
        order: raw("delivery.receiver_key, delivery.status, delivery.id"),
      }, page),
  };
}

function rowId(id: string): Sql {
  return sql`cast(${id} as integer)`;
}

function isOneOf(expression: string | Sql, list: List): Sql {
  return sql`${raw(expression)} in (select listed.value from json_each(${JSON.stringify(list)}) listed)`;
}
