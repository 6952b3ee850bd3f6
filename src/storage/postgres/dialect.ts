/**
 * The parts of the shared reads, as Postgres spells them; `Dialect` says what each returns. Postgres has no index
 * hints, so the row sources steer the planner with the idioms in `statements/fragments/planner.ts`.
 */
import {
  type Dialect,
  type IdFilter,
  type Newest,
  type Phase,
  type SearchPath,
  TARGET_SUFFIX_LENGTH,
} from "../sql/dialect.ts";
import { consumersOf, isOfReceiver } from "../sql/fragments.ts";
import { joined, raw, type Sql, sql, when } from "../sql/template.ts";
import { receiversWith } from "./statements/fragments/deliveries.ts";
import { isLockedByTransaction } from "./statements/fragments/leases.ts";
import { candidateIdOf } from "./statements/fragments/order_keys.ts";
import { AVOID_SORT, isOneOf, LOW_ROW_ESTIMATE } from "./statements/fragments/planner.ts";
import { STANDBY_SERVER } from "./statements/fragments/session.ts";
import { cleanupIndexes } from "./cleanup_indexes.ts";
import { clock, micros } from "./statements/fragments/time.ts";

/** Takes the quoted name of a schema. */
export function postgresDialect(owed: string): Dialect {
  const table = (name: string): Sql => raw(`${owed}.${name}`);
  const events = table("events");
  const deliveries = table("deliveries");

  /**
   * A row source of each matching `delivery`, including the successes, which have moved to `history`. The view over
   * both tables lacks the system column `xmax`, which `isRunning` needs, so that is looked up by id.
   */
  function everyDelivery(condition: Sql): Sql {
    return sql`(
      select matching.id, matching.event_id, matching.receiver_key, matching.target, matching.stored_status as status,
        matching.attempts, matching.max_attempts, matching.lapses, matching.available_at, matching.due_at,
        matching.owed_since, matching.claimed_by, matching.claimed_at, matching.leased_until, matching.completed_at,
        matching.last_error,
        (select by_id.xmax from ${deliveries} by_id where by_id.id = matching.id) as xmax
      from (select * from ${table("every_delivery")} delivery where ${condition}) matching
    ) delivery
    where true`;
  }

  /** Reads a partial index for one receiver at a time, so that the plan does not depend on statistics. */
  function perReceiver(phases: "owed" | "deadOrOrphaned", select: (source: Sql) => Sql): Sql {
    const indexPredicate = phases === "owed" ? "completed_at is null" : "completed_at is not null";
    // Before Postgres 17, the index may ignore a list of statuses, but the range still skips the settled rows.
    const isDeadOrOrphaned =
      "delivery.status in ('dead', 'orphaned') and delivery.status between 'dead' and 'orphaned'";
    const source = sql`${deliveries} delivery
      where delivery.receiver_key = receiver.receiver_key
        and delivery.${raw(indexPredicate)}
        and ${raw(phases === "owed" ? "true" : isDeadOrOrphaned)}`;
    return sql`
      select of_receiver.*
      from (
        with recursive ${raw(receiversWith(owed, "receiver_keys", indexPredicate))}
        select * from receiver_keys ${raw(LOW_ROW_ESTIMATE)}
      ) receiver
      cross join lateral (${select(source)} offset 0) of_receiver`;
  }

  /**
   * The lowest id that a page of the newest matches can need. Postgres merges `deliveries` and `history` by id, for
   * which it needs the next match of each. If `history` has none, every page would read all of it. But where
   * `deliveries` alone fills the page, nothing below those rows is wanted from either table.
   */
  function lowestWantedId({ condition, limit }: Newest): Sql {
    return sql`coalesce((
      select delivery.id
      from ${deliveries} delivery
      where ${condition}
      order by delivery.id desc
      limit 1 offset ${limit}
    ), 0)`;
  }

  function sourceOnPath(path: SearchPath, newest?: Newest): Sql {
    // `offset 0` keeps the planner from walking all ids in order, in the hope of reaching the read's limit early.
    const lookUp = (condition: Sql): Sql => everyDelivery(sql`${condition} offset 0`);
    switch (path.by) {
      case "ids":
        return lookUp(isOneOf("delivery.id", path.ids, "bigint"));
      case "event":
        return lookUp(sql`delivery.event_id = ${path.eventId}::uuid`);
      case "key":
        return lookUp(sql`delivery.event_id = any(array(
          select event.id from ${events} event where event.key = ${path.key}
        ))`);
      case "phase": {
        // The planner cannot see into the read's list of receivers, and expects it to match most rows. It would walk
        // all ids in order, even for a receiver that has no rows.
        const onlyReceiver = path.receiverKeys?.length === 1 ? path.receiverKeys[0] : undefined;
        return sql`${deliveries} delivery
          where ${isInIndexOf("delivery", path.phases)} and ${isOfReceiver("delivery", onlyReceiver)}`;
      }
      case "scan":
        return everyDelivery(when(newest, (page) => sql`delivery.id >= ${lowestWantedId(page)}`));
    }
  }

  return {
    ...cleanupIndexes(owed),
    table,
    perReceiver,
    leftJoinDeliveries: (event) =>
      sql`left join lateral (
        select receiver_key, target from ${deliveries} where event_id = ${raw(event)}.id
        union all
        select receiver_key, target from ${table("history")} where event_id = ${raw(event)}.id
        offset 0
      ) delivery on true`,
    latestDeliveries: (ids) =>
      sql`${deliveries} delivery where ${isOneOf("delivery.id", ids, "bigint")} for key share skip locked`,
    keyIndex: {
      exists: sql`exists (select from pg_index where indexrelid = to_regclass(${`${owed}.events_key`}) and indisvalid)`,
      create: `create index concurrently events_key on ${owed}.events (key) where key is not null`,
      // For a frequent key, the planner would scan the table. The order prevents that, and `=` would let it drop the
      // order.
      entries: (key) =>
        sql`(
          select from ${events} event where event.key between ${key} and ${key} order by event.key ${
          raw(LOW_ROW_ESTIMATE)
        }
        ) entry
        where true`,
    },

    clock,
    standbyServer: raw(STANDBY_SERVER),
    uuid: (id) => sql`${id}::uuid`,
    rowId: (id) => sql`${id}::bigint`,
    opaque: (value) => sql`(select ${value})`,

    micros,
    before: (time, ms) => sql`(${time} - ${String(ms)}::float8 * interval '1 millisecond')`,
    concat: (...parts) => sql`(${joined(parts, " || ")})`,
    asText: (expression) => raw(`${expression}::text`),
    hex: (expression) => raw(`encode(${expression}, 'hex')`),
    isOneOf,
    bytewise,
    // Comparing bytes makes a sort by long, similar texts cheap.
    grouped: (expression) => ({ key: bytewise(expression), value: bytewise(expression) }),
    likeIgnoringCase: (expression, pattern) => sql`lower(${bytewise(expression)}) like ${pattern}`,
    // `false or` keeps this from becoming a join, for which the planner would scan `deliveries`.
    hasEventName: (delivery, name) =>
      sql`(false or exists (
        select from ${events} event where event.id = ${raw(delivery)}.event_id and event.name = ${name}
      ))`,
    lastFailureField: (delivery, path) => raw(`(${delivery}.failures #>> '{-1,${path.join(",")}}')`),
    isRunning: (delivery, now) =>
      sql`case
        when ${raw(delivery)}.leased_until is null then false
        when ${raw(delivery)}.leased_until > ${clock(now)} then true
        else ${raw(isLockedByTransaction(delivery))}
      end`,
    queueAt: (delivery) => raw(`${delivery}.available_at`),
    targetQueueAt: (delivery) => raw(`${delivery}.available_at`),
    nextOfKey: (delivery) =>
      raw(candidateIdOf(owed, { receiverKey: `${delivery}.receiver_key`, orderKey: `${delivery}.order_key` })),
    endedStatus: (delivery) => raw(`${delivery}.status`),
    keyWithoutTarget: (delivery) =>
      raw(`case
        when ${delivery}.target = '' then ${delivery}.order_key
        else left(${delivery}.order_key, -${TARGET_SUFFIX_LENGTH})
      end`),

    events: ({ above, below }, ids) =>
      sql`${events} event
        where event.id > ${above}::uuid
          and event.id < ${below}::uuid
          and ${when(ids, (list) => isOneOf("event.id", list, "uuid"))}`,
    // Materialized, because the read's limit would make a sequential scan look cheap to the planner.
    correlatedEvents: (id) =>
      sql`(
        with correlated as materialized (select id from ${events} where correlation_id = ${id})
        select * from correlated
      ) event
      where true`,
    causedEvents: (id, alias = "event") => sql`${events} ${raw(alias)} where ${raw(alias)}.causation_id = ${id}`,
    owed: sql`${deliveries} delivery where delivery.completed_at is null`,
    phaseEntries: (phase, receiverKeys) => sourceOnPath({ by: "phase", phases: [phase], receiverKeys }),
    blocking: sql`${deliveries} delivery
      where delivery.order_key is not null and delivery.status = 'dead' and delivery.passed_at is null`,
    // Only the target indexes have this collation, so the planner cannot choose to read the receiver's whole queue.
    owedToTarget: (receiverKey, digest) =>
      sql`${deliveries} delivery
        where delivery.receiver_key collate "C" = ${receiverKey}
          and delivery.completed_at is null
          and delivery.target_digest is not null
          and delivery.target_digest = decode(${digest}, 'hex')`,
    owedOfKey: (receiverKey, key) =>
      sql`${deliveries} delivery
        where delivery.receiver_key = ${receiverKey} and delivery.order_key = ${key} and delivery.completed_at is null`,
    // With a plain bound on the id, the planner could scan the primary key up to it. With stale statistics, it would
    // read all of the target's deliveries for each key, unless that plan needs a sort.
    owedOfKeys: ({ receiverKey, digest, keys, lastId }) =>
      sql`json_array_elements_text(${JSON.stringify(keys)}::json) listed(key)
        cross join lateral (
          select of_key.*, of_key.xmax
          from ${deliveries} of_key
          ${raw(AVOID_SORT)}
          where of_key.receiver_key collate "C" = ${receiverKey}
            and of_key.completed_at is null
            and of_key.target_digest is not null
            and of_key.target_digest = decode(${digest}, 'hex')
            and of_key.order_key >= listed.key
            and (of_key.order_key, of_key.id) <= (listed.key, ${lastId}::bigint)
          order by of_key.order_key, of_key.id
          offset 0
        ) delivery
        where true`,
    deliveries: (filter) => everyDelivery(matchesIds("delivery", filter)),
    unsuccessful: (filter) => sql`${deliveries} delivery where ${matchesIds("delivery", filter)}`,
    search: (path, _earlyFilter, newest) => ({ source: sourceOnPath(path, newest), id: raw("delivery.id") }),
    // `offset 0` hides the read's order by id, for which the planner could scan the whole inbox.
    owedMessages: sql`(select * from ${table("inbox")} where completed_at is null offset 0) message where true`,
    queuedMessages: sql`${table("inbox")} message where message.blocks_key and message.completed_at is null`,
    messagesOfConsumer: (consumer) =>
      sql`${table("inbox")} message
        where message.consumer = ${consumer} and message.completed_at is null
        order by message.available_at`,
    // With `key = ...`, the index `inbox_owed` would have this order too, and its scan would read other keys' backlogs.
    messagesOfKey: (consumer, key) =>
      sql`${table("inbox")} message
        ${raw(AVOID_SORT)}
        where message.consumer = ${consumer} and message.key between ${key} and ${key}
          and message.blocks_key and message.completed_at is null
        order by message.key, message.available_at, message.id`,
    inKeyOrder: (name, alias) => sql`${table(name)} ${raw(alias)} where true`,
    // The indexes start with the consumer, so this lists the consumers and looks the rows up under each.
    ofEachConsumer: (name, alias, condition) =>
      sql`(${consumersOf(table(name))}) known
        cross join lateral (
          select *
          from ${table(name)} ${raw(alias)}
          where ${raw(alias)}.consumer = known.consumer and ${condition}
          offset 0
        ) ${raw(alias)}
        where true`,

    queuePage: (source, { onlyReceiver, after, limit }) =>
      sql`${source}
          and ${isOfReceiver("delivery", onlyReceiver)}
          and (delivery.receiver_key, delivery.available_at, delivery.id)
            > (${after.receiverKey}, ${after.availableAt}, ${after.id}::bigint)
        order by delivery.receiver_key, delivery.available_at, delivery.id
        limit ${limit}`,
    // `between` stands for `=`. With a constant receiver the sort reduces to the id, and the planner might scan the
    // primary key instead of the index of ended rows.
    endedPage: (status, { onlyReceiver, after, limit }) =>
      sql`${deliveries} delivery
        where delivery.completed_at is not null
          and delivery.status = ${status}
          and ${when(onlyReceiver, (key) => sql`delivery.receiver_key between ${key} and ${key}`)}
          and (delivery.receiver_key, delivery.status, delivery.id)
            > (${after.receiverKey}, ${status}, ${after.id}::bigint)
        order by delivery.receiver_key, delivery.status, delivery.id
        limit ${limit}`,
  };
}

function bytewise(expression: string): Sql {
  return raw(`${expression} collate "C"`);
}

function matchesIds(delivery: string, { ids, eventIds }: IdFilter): Sql {
  return sql`${when(ids, (list) => isOneOf(`${delivery}.id`, list, "bigint"))}
    and ${when(eventIds, (list) => isOneOf(`${delivery}.event_id`, list, "uuid"))}`;
}

/** The predicate of the partial index that holds all these phases, or true if neither does. */
function isInIndexOf(delivery: string, phases: readonly Phase[]): Sql {
  if (!phases.includes("owed")) return raw(`${delivery}.completed_at is not null`);
  if (phases.every((phase) => phase === "owed")) return raw(`${delivery}.completed_at is null`);
  return raw("true");
}
