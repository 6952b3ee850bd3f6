/**
 * The parts of the shared reads, as MySQL spells them; `Dialect` says what each returns. MySQL has no partial indexes,
 * so the row sources use generated columns such as `phase` and `queue_at`; see `statements/fragments/queues.ts`.
 */
import {
  type Dialect,
  type IdFilter,
  type Newest,
  type Page,
  type QueuePosition,
  type SearchPath,
  type SearchSource,
  TARGET_SUFFIX_LENGTH,
} from "../sql/dialect.ts";
import { isOfReceiver } from "../sql/fragments.ts";
import { raw, type Sql } from "../sql/template.ts";
import type { MysqlTables } from "./identifiers.ts";
import { nameOfTable, OWN_DATABASE, ownTable } from "./own_database.ts";
import { clock, escapedSql, integers, micros, when } from "./escaped_sql.ts";
import { deliveriesOfEvents, listedDeliveries, listedEvents } from "./statements/fragments/lists.ts";
import { candidateOf } from "./statements/fragments/order_keys.ts";
import { isOwedToTarget } from "./statements/fragments/queues.ts";
import { STANDBY_SERVER } from "./standby.ts";
import { cleanupIndexes } from "./cleanup_indexes.ts";

/** Takes the tables of a prefix. */
export function mysqlDialect(tables: MysqlTables): Dialect {
  const { events, deliveries } = tables;
  const table = (name: string): Sql => ownTable(tables.prefix + name);
  const owed = escapedSql`${deliveries} delivery force index (queue) where delivery.phase = 'owed'`;
  const deadOrOrphaned =
    escapedSql`${deliveries} delivery force index (queue) where delivery.phase in ('dead', 'orphaned')`;

  function deliveriesByIds({ ids, eventIds }: IdFilter): Sql {
    if (ids) {
      return escapedSql`${listedDeliveries(tables, "delivery", ids)}
        where ${when(eventIds, (list) => escapedSql`delivery.event_id in (${list})`)}`;
    }
    if (eventIds) return escapedSql`${deliveriesOfEvents(tables, "delivery", eventIds)} where true`;
    return escapedSql`${deliveries} delivery where true`;
  }

  function sourceOnPath(path: SearchPath): Sql {
    switch (path.by) {
      case "ids":
        return escapedSql`${deliveries} delivery force index (primary) where delivery.id in (${integers(path.ids)})`;
      case "event":
        return escapedSql`${deliveries} delivery force index (event) where delivery.event_id = ${path.eventId}`;
      case "key":
        return escapedSql`${events} event
          straight_join ${deliveries} delivery force index (event) on delivery.event_id = event.id
          where event.key = ${path.key}`;
      case "phase":
        return escapedSql`${deliveries} delivery force index (queue) where delivery.phase in (${path.phases})`;
      case "scan":
        return escapedSql`${deliveries} delivery force index (primary) where true`;
    }
  }

  function search(path: SearchPath, earlyFilter: Sql, newest?: Newest): SearchSource {
    const source = sourceOnPath(path);
    const isInIdOrder = path.by === "ids" || path.by === "scan";
    if (isInIdOrder || newest === undefined) return { source, id: raw("delivery.id") };
    // The read sorts by `candidate.id`. So MySQL sorts the ids before it fetches any row, and can stop at the limit.
    return {
      source: escapedSql`(select delivery.id from ${source} and ${earlyFilter}) candidate
        straight_join ${deliveries} delivery force index (primary) on delivery.id = candidate.id
        where true`,
      id: raw("candidate.id"),
    };
  }

  return {
    ...cleanupIndexes(tables),
    table,
    perReceiver: (phases, select) => select(phases === "owed" ? owed : deadOrOrphaned),
    leftJoinDeliveries: (event) =>
      escapedSql`left join ${deliveries} delivery force index (event) on delivery.event_id = ${raw(event)}.id`,
    latestDeliveries: (ids) =>
      escapedSql`${listedDeliveries(tables, "delivery", ids)} for share of delivery skip locked`,
    keyIndex: {
      exists: escapedSql`exists (
        select 1
        from information_schema.statistics
        where table_schema = ${OWN_DATABASE}
          and table_name = ${`${tables.prefix}events`}
          and index_name = 'events_key'
          and is_visible = 'YES'
      )`,
      create: `create index events_key on ${nameOfTable(events)} (\`key\`(255))`,
      entries: (key) => escapedSql`${events} event where event.key = ${key}`,
    },

    clock,
    standbyServer: STANDBY_SERVER,
    uuid: (id) => escapedSql`${id}`,
    rowId: (id) => escapedSql`${BigInt(id)}`,
    opaque: (value) => escapedSql`${value}`,

    micros: raw,
    before: (time, ms) => escapedSql`(${time} - ${micros(ms)})`,
    concat: (...parts) => escapedSql`concat(${parts})`,
    asText: raw,
    hex: (expression) => raw(`hex(${expression})`),
    isOneOf: (expression, list) => escapedSql`${raw(expression)} in (${list})`,
    // The columns already have a binary collation.
    bytewise: raw,
    // MySQL may compare only the start of a long text, so this groups by its digest.
    grouped: (expression) => ({ key: raw(`sha2(${expression}, 256)`), value: raw(`any_value(${expression})`) }),
    // Compares bytes, as Latin-1. In UTF-8, `lower` would turn other letters, such as `İ`, into ASCII ones.
    likeIgnoringCase: (expression, pattern) =>
      escapedSql`lower(convert(cast(${raw(expression)} as binary) using latin1)) collate latin1_bin
        like convert(${pattern} using latin1) escape ${"\\"}`,
    // `exists` would become a join, which could start by scanning the events.
    hasEventName: (delivery, name) =>
      escapedSql`(select event.name from ${events} event where event.id = ${raw(delivery)}.event_id) = ${name}`,
    lastFailureField: (delivery, path) =>
      raw(`json_unquote(json_extract(${delivery}.failures, '$[last].${path.join(".")}'))`),
    isRunning: (delivery, now) => escapedSql`${raw(delivery)}.leased_until > ${clock(now)}`,
    queueAt: (delivery) => raw(`${delivery}.queue_at`),
    targetQueueAt: (delivery) => raw(`${delivery}.target_at`),
    nextOfKey: (delivery) => candidateOf(tables, raw(`${delivery}.receiver_key`), raw(`${delivery}.order_key`)),
    endedStatus: (delivery) => raw(`${delivery}.phase`),
    keyWithoutTarget: (delivery) =>
      raw(`if(
        ${delivery}.target_digest = '',
        ${delivery}.order_key,
        left(${delivery}.order_key, char_length(${delivery}.order_key) - ${TARGET_SUFFIX_LENGTH})
      )`),
    // The range holds all keys that continue with `#`, since `$` is the next character.
    mayHaveKey(delivery, key) {
      const queueKey = raw(`${delivery}.queue_key`);
      return escapedSql`(${queueKey} = ${key} or ${queueKey} > ${key + "#"} and ${queueKey} < ${key + "$"})`;
    },

    events: ({ above, below }, ids) =>
      escapedSql`${ids ? listedEvents(tables, "event", ids) : escapedSql`${events} event force index (primary)`}
        where event.id > ${above} and event.id < ${below}`,
    correlatedEvents: (id) => escapedSql`${events} event force index (correlation) where event.correlation_id = ${id}`,
    causedEvents: (id, alias = "event") =>
      escapedSql`${events} ${raw(alias)} force index (causation) where ${raw(alias)}.causation_id = ${id}`,
    owed,
    phaseEntries: (phase, receiverKeys) => sourceOnPath({ by: "phase", phases: [phase], receiverKeys }),
    blocking: escapedSql`${deliveries} delivery force index (ordered) where delivery.order_phase = 'blocking'`,
    owedToTarget: (receiverKey, digest) =>
      escapedSql`${deliveries} delivery force index (target) where ${isOwedToTarget("delivery", receiverKey, digest)}`,
    owedOfKey: (receiverKey, key) =>
      escapedSql`${deliveries} delivery force index (ordered)
        where delivery.order_phase = 'owed' and delivery.receiver_key = ${receiverKey} and delivery.queue_key = ${key}`,
    owedOfKeys: ({ receiverKey, digest, keys, lastId }) =>
      escapedSql`${deliveries} delivery force index (target_ordered)
        where ${isOwedToTarget("delivery", receiverKey, digest)}
          and delivery.target_key in (${keys})
          and delivery.id <= ${BigInt(lastId)}`,
    deliveries: deliveriesByIds,
    unsuccessful: deliveriesByIds,
    search,
    owedMessages: escapedSql`${tables.inbox} message force index (queue) where message.phase = 'owed'`,
    queuedMessages:
      escapedSql`${tables.inbox} message force index (blocked_keys) where message.blocked_key is not null`,
    messagesOfConsumer: (consumer) =>
      escapedSql`${tables.inbox} message force index (queue)
        where message.phase = 'owed' and message.consumer = ${consumer}
        order by message.queue_at`,
    messagesOfKey: (consumer, key) =>
      escapedSql`${tables.inbox} message force index (blocked_keys)
        where message.blocked_key = ${key} and message.consumer = ${consumer}
        order by message.queue_at, message.id`,
    inKeyOrder: (name, alias) => escapedSql`${table(name)} ${raw(alias)} force index (primary) where true`,
    ofEachConsumer: (name, alias, condition) =>
      escapedSql`${table(name)} ${raw(alias)} ${
        raw(name === "ranks" ? "" : "force index (message)")
      } where ${condition}`,

    queuePage,
    // A row that ended without success has a `queue_at` of 0, so claim order sorts a receiver's rows by id.
    endedPage(status, page) {
      const ended = escapedSql`${deliveries} delivery force index (queue) where delivery.phase = ${status}`;
      return queuePage(ended, { ...page, after: { ...page.after, availableAt: 0n } });
    },
  };
}

/** Spells out `(receiver_key, queue_at, id) > (...)`, because MySQL does not turn that into an index range. */
function queuePage(source: Sql, { onlyReceiver, after, limit }: Page<QueuePosition>): Sql {
  return escapedSql`${source}
      and ${isOfReceiver("delivery", onlyReceiver)}
      and (
        delivery.receiver_key > ${after.receiverKey}
        or delivery.receiver_key = ${after.receiverKey} and (
          delivery.queue_at > ${after.availableAt}
          or delivery.queue_at = ${after.availableAt} and delivery.id > ${BigInt(after.id)}
        )
      )
    order by delivery.receiver_key, delivery.queue_at, delivery.id
    limit ${limit}`;
}
