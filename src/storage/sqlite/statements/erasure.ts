/**
 * The statements that erase personal data from events, deliveries and consumed messages.
 *
 * An event is erased in two steps. `eraseEvents` marks it and clears its data and that of its deliveries, but skips
 * deliveries that are running. So the event keeps its key and actor, by which a later run finds it again. Once nothing
 * remains, `finishErasure` clears those too. A mark is a negative `retention_seconds`; see `contract/erased.ts`.
 */
import { ERASURE_ROWS, type MessageReference } from "../../sql/backend_queries/erasure.ts";
import { ERASED_PAYLOAD, ERASED_REASON, ERASED_SUFFIX, ERASED_TEXT, ERASURE_MARKS } from "../../contract/erased.ts";
import { countIf, flag, integer, text } from "../../sql/columns.ts";
import { optional } from "../../sql/statement.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { expiryOf } from "./fragments/time.ts";
import * as parameter from "./parameter.ts";
import { shapeOf } from "./shapes.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";

const MESSAGES = shapeOf<MessageReference>()({
  consumer: ([consumer]) => consumer,
  messageId: ([, messageId]) => messageId,
});

/** Builds the statements of erasures. */
export function erasureStatements(tables: Tables) {
  return { ...progressStatements(tables), ...eventStatements(tables), ...consumerStatements(tables) };
}

/** The statements that find what is left to erase. */
function progressStatements({ events, deliveries, eventIndex, expiryIndex }: Tables) {
  return {
    /**
     * Reads a page of the events with a mark. The index `events_own_retention` sorts events by their expiry, which is
     * `recorded_at` plus the retention, and then by rowid. So a mark's events lie between 1970 plus the mark and the
     * present plus the mark. The range has a margin of two seconds.
     *
     * The page starts where the previous page's last event was under this mark, or at the beginning if that event is
     * gone. The events of one transaction share an expiry, and SQLite seeks to a rowid only among equal expiries. So
     * one search reads the rest of that expiry, and a second reads the later ones.
     */
    erasedEvents: statement({
      parameters: { mark: parameter.integer, afterId: parameter.text, limit: parameter.integer, now: parameter.clock },
      sql: ({ mark, afterId, limit, now }, columns) => {
        const previousTime = `(select previous.recorded_at from ${events} previous where previous.id = ${afterId})`;
        const previousRowid = `(select previous.rowid from ${events} previous where previous.id = ${afterId})`;
        return `
          select ${columns}
          from (
            select event.id
            from ${events} event indexed by ${expiryIndex}
            where event.retention_seconds = cast(${mark} as integer)
              and ${expiryOf("event")} = ${previousTime} + ${mark} * 1000000
              and event.rowid > ${previousRowid}
            order by event.rowid
            limit ${limit}
          )
          union all
          select ${columns}
          from (
            select event.id
            from ${events} event indexed by ${expiryIndex}
            where event.retention_seconds = cast(${mark} as integer)
              and ${expiryOf("event")} > coalesce(${previousTime}, -1) + ${mark} * 1000000
              and ${expiryOf("event")} < ${now} + (${mark} + 2) * 1000000
            order by ${expiryOf("event")}, event.rowid
            limit ${limit}
          )
          limit ${limit}`;
      },
      columns: { id: text("id") },
    }),

    /** Finds the events that these events caused, and that are not erased. */
    effectsOfErased: statement({
      parameters: { eventIds: parameter.list },
      sql: ({ eventIds }, columns) => `
        select ${columns}
        from ${events} effect
        where effect.causation_id in (select value from json_each(${eventIds})) and not ${isErased("effect")}`,
      columns: { id: text("effect.id") },
    }),

    /** Computes `ErasureCounts`. */
    countErasure: statement({
      parameters: { eventIds: parameter.list, now: parameter.clock },
      sql: ({ eventIds }, columns) => `
        with unfinished as materialized (
          select event.id
          from ${events} event
          where event.id in (select value from json_each(${eventIds}))
            and event.retention_seconds is not ${ERASURE_MARKS.finished}
        )
        select ${columns}
        from ${deliveries} delivery indexed by ${eventIndex}
        where delivery.event_id in (select value from json_each(${eventIds}))`,
      columns: ({ now }) => ({
        events: integer("(select count(*) from unfinished)"),
        deliveries: countIf(`${needsErasing("delivery")} or delivery.event_id in unfinished`),
        remaining: countIf(needsErasing("delivery")),
        cancellable: countIf(
          `delivery.status not in ('succeeded', 'cancelled') and ${hasNoLiveLease("delivery", now)}`,
        ),
        running: countIf(`not ${hasNoLiveLease("delivery", now)}`),
      }),
    }),
  } satisfies SomeStatements;
}

/** The statements that erase events and their deliveries. `not indexed` makes an update find its rows by their ids. */
function eventStatements({ events, deliveries, eventIndex }: Tables) {
  return {
    eraseEvents: [
      /** Marks and clears the events. A mark only ever advances. */
      statement({
        parameters: { eventIds: parameter.list, mark: parameter.integer },
        sql: ({ eventIds, mark }) => `
          update ${events} as event
          set name = iif(${isErased("event")}, event.name, event.name || '${ERASED_SUFFIX}'),
            retention_seconds = ${mark}, delete_when = null,
            payload = '${ERASED_PAYLOAD}', actor_label = null, scope = null, trace = null,
            correlation_id = null, causation_id = null, dedupe_key = null,
            suppressed_reason = iif(event.suppressed_reason is null, null, '${ERASED_TEXT}')
          where event.id in (select value from json_each(${eventIds}))
            and (not ${isErased("event")} or ${hasEarlierMark("event", mark)})`,
      }),

      /**
       * Cancels and clears a batch of the deliveries that have not succeeded and have no live lease. RETURNING sees
       * only the new values, so `batch` keeps the previous statuses.
       */
      statement({
        parameters: { eventIds: parameter.list, now: parameter.clock },
        sql: ({ eventIds, now }, columns) => `
          with batch as materialized (
            select chosen.id, chosen.status
            from ${deliveries} chosen
            where chosen.id in (
              select remaining.id
              from ${deliveries} remaining indexed by ${eventIndex}
              where remaining.event_id in (select value from json_each(${eventIds}))
                and ${needsErasing("remaining")}
                and remaining.status <> 'succeeded'
                and ${hasNoLiveLease("remaining", now)}
              order by remaining.event_id, remaining.receiver_key, remaining.target_digest
              limit ${ERASURE_ROWS}
            )
          )
          update ${deliveries} as delivery not indexed
          set ${cancelWithReason("delivery", ERASED_REASON, now)}, ${clearPersonalData("delivery")}
          where delivery.id in (select batch.id from batch)
          returning ${columns}`,
        columns: { isNewlyCancelled: flag("id in (select batch.id from batch where batch.status <> 'cancelled')") },
      }),

      /** Clears a batch of the deliveries that have succeeded. */
      statement({
        parameters: { eventIds: parameter.list },
        sql: ({ eventIds }, columns) => `
          update ${deliveries} as delivery not indexed
          set last_error = null, ${clearPersonalData("delivery")}
          where delivery.id in (
            select remaining.id
            from ${deliveries} remaining indexed by ${eventIndex}
            where remaining.event_id in (select value from json_each(${eventIds}))
              and ${needsErasing("remaining")}
              and remaining.status = 'succeeded'
            order by remaining.event_id, remaining.receiver_key, remaining.target_digest
            limit ${ERASURE_ROWS}
          )
          returning ${columns}`,
        columns: { isNewlyCancelled: flag("false") },
      }),
    ],

    /** Replaces the key, actor and mark of the events whose deliveries are all erased. */
    finishErasure: statement({
      parameters: {
        eventIds: parameter.list,
        mark: parameter.integer,
        key: optional(parameter.text),
        actor: optional(parameter.text),
      },
      sql: ({ eventIds, mark, key, actor }) => `
        update ${events} as event
        set key = ${key}, actor = ${actor}, retention_seconds = ${mark}
        where event.id in (select value from json_each(${eventIds}))
          and ${hasEarlierMark("event", mark)}
          and not exists (
            select 1
            from ${deliveries} delivery indexed by ${eventIndex}
            where delivery.event_id = event.id and ${needsErasing("delivery")}
          )`,
    }),
  } satisfies SomeStatements;
}

/** The statements that erase what consumers have stored. */
function consumerStatements({ inbox, deadMessages, ranks }: Tables) {
  return {
    eraseMessages: [
      /**
       * Clears inbox rows, which stay to deduplicate. An owed or dead message is discarded, and its deduplication
       * window starts now. That also ends its claim, so a running attempt cannot store its error afterwards.
       */
      statement({
        parameters: { messages: MESSAGES, now: parameter.clock },
        sql: ({ messages, now }) => `
          update ${inbox}
          set key = null, body = null, headers = null, last_error = null, failures = null, leased_until = null,
            status = iif(completed_at is null or status = 'dead', 'discarded', status),
            completed_at = iif(completed_at is null or status = 'dead', ${now}, completed_at)
          where id in (${rowIdsOf(inbox, messages)})`,
      }),

      /** Deletes the content of those messages that are dead. */
      statement({
        parameters: { messages: MESSAGES },
        sql: ({ messages }) => `delete from ${deadMessages} where id in (${rowIdsOf(deadMessages, messages)})`,
      }),
    ],

    /** Deletes these consumers' ranks for a key. */
    eraseRanks: statement({
      parameters: { key: parameter.text, consumers: parameter.list },
      sql: ({ key, consumers }) => `
        delete from ${ranks}
        where key = ${key} and consumer in (select value from json_each(${consumers}))`,
    }),
  } satisfies SomeStatements;
}

/**
 * Assignments that cancel a delivery. An owed one also loses its `claimed_by`, so that a worker whose lease has expired
 * learns that it lost the claim when it settles. `reason` is constant text without quotes.
 */
function cancelWithReason(delivery: string, reason: string, now: string): string {
  return `status = 'cancelled',
    last_error = '${reason}',
    completed_at = coalesce(${delivery}.completed_at, ${now}),
    claimed_by = iif(${delivery}.completed_at is null, null, ${delivery}.claimed_by),
    leased_until = null`;
}

/** Whether an event's erasure has begun. The retention alone does not tell, because a prune also makes it negative. */
function isErased(event: string): string {
  return `(coalesce(${event}.retention_seconds, 0) < 0 and ${event}.name glob '*${ERASED_SUFFIX}')`;
}

/** Whether an event has a mark that precedes this one. */
function hasEarlierMark(event: string, mark: string): string {
  return `${event}.retention_seconds between ${ERASURE_MARKS.unfinished} and ${mark} - 1`;
}

/** Whether a delivery is not yet as an erasure leaves it: cleared, and cancelled unless it has succeeded. */
function needsErasing(delivery: string): string {
  return `(${delivery}.failures is not null
    or ${delivery}.order_key is not null
    or ${delivery}.target not in ('', '${ERASED_TEXT}')
    or iif(${delivery}.status = 'succeeded',
      ${delivery}.last_error is not null,
      ${delivery}.status <> 'cancelled' or ${delivery}.last_error is not '${ERASED_REASON}'))`;
}

/**
 * Assignments that clear a delivery, apart from its last error. A target's digest would confirm a guess of that target.
 * The row's id replaces it, to keep an event's rows unique.
 */
function clearPersonalData(delivery: string): string {
  return `failures = null,
    order_key = null,
    target = iif(${delivery}.target = '', '', '${ERASED_TEXT}'),
    target_digest = iif(${delivery}.target = '', x'', cast(cast(${delivery}.id as text) as blob))`;
}

/** Selects the ids that a `MESSAGES` parameter has in a table. `cross join` forces one lookup for each message. */
function rowIdsOf(table: string, messages: string): string {
  const { consumer, messageId } = MESSAGES.fieldsOf("listed.value");
  return `
    select message.id
    from json_each(${messages}) listed
    cross join ${table} message on message.consumer = ${consumer} and message.message_id = ${messageId}`;
}
