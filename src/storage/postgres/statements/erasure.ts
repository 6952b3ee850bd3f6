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
import type { List } from "../../sql/backend_queries/query.ts";
import { optional } from "../../sql/statement.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { expiryOf } from "./fragments/time.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/** The columns of `history` that hold no personal data. */
const KEPT_COLUMNS = `id, event_id, available_at, owed_since, claimed_at, succeeded_at, due_at, attempts, max_attempts,
  lapses, receiver_key, claimed_by`;

const MESSAGES: parameter.Type<readonly MessageReference[]> = parameter.json((messages) =>
  messages.map(([consumer, messageId]) => ({ consumer, message_id: messageId }))
);

/** Builds the statements of erasures. `owed` is the schema's quoted name. */
export function erasureStatements(owed: string) {
  return { ...progressStatements(owed), ...eventStatements(owed), ...consumerStatements(owed) };
}

/** The statements that find what is left to erase. They lock nothing. */
function progressStatements(owed: string) {
  return {
    /**
     * Reads a page of the events with a mark. The index `events_own_retention` sorts events by their expiry, which is
     * `recorded_at` plus the retention, in microseconds. So a mark's events lie between 1970 plus the mark and the
     * present plus the mark. The range has two more seconds, which cover the rounding of the present.
     */
    erasedEvents: statement({
      name: "erased_events",
      parameters: { mark: parameter.bigint, afterId: parameter.uuid, limit: parameter.integer, now: parameter.clock },
      sql: ({ mark, afterId, limit, now }, columns) => {
        // Where the previous page ended. That event may have another mark by now. If it is gone, this is null.
        const previousExpiry = `(
          select ${expiryOf("previous")}
          from (
            select last_seen.recorded_at, ${mark} as retention_seconds
            from ${owed}.events last_seen
            where last_seen.id = ${afterId}
          ) previous
        )`;
        return `
          select ${columns}
          from ${owed}.events event
          where event.retention_seconds = ${mark}
            and (${expiryOf("event")}, event.id) > (coalesce(${previousExpiry}, ${mark} * 1000000), ${afterId})
            and ${expiryOf("event")} < (extract(epoch from ${now})::bigint + ${mark} + 2) * 1000000
          order by ${expiryOf("event")}, event.id
          limit ${limit}`;
      },
      columns: { id: text("event.id") },
    }),

    /** Finds the events that these events caused, and that are not erased. */
    effectsOfErased: statement({
      name: "effects_of_erased",
      parameters: { eventIds: parameter.array("text") },
      sql: ({ eventIds }, columns) => `
        select ${columns}
        from ${owed}.events effect
        where effect.causation_id = any(${eventIds}) and not ${isErased("effect")}`,
      columns: { id: text("effect.id") },
    }),

    /** Computes `ErasureCounts`, over both `deliveries` and the successes that have moved to `history`. */
    countErasure: statement({
      name: "count_erasure",
      parameters: { eventIds: parameter.array("uuid"), now: parameter.clock },
      sql: ({ eventIds, now }, columns) => `
        with unfinished as materialized (
          select event.id
          from ${owed}.events event
          where event.id = any(${eventIds}) and coalesce(event.retention_seconds, 0) <> ${ERASURE_MARKS.finished}
        ),
        all_deliveries as (
          select delivery.event_id,
            ${deliveryNeedsErasing("delivery")} as needs_erasing,
            delivery.status <> 'cancelled' as needs_cancelling,
            ${hasNoLiveLease("delivery", now)} as is_idle
          from ${owed}.deliveries delivery
          where delivery.event_id = any(${eventIds})
          union all
          select success.event_id, ${successNeedsErasing("success")}, false as needs_cancelling, true as is_idle
          from ${owed}.history success
          where success.event_id = any(${eventIds})
        )
        select ${columns} from all_deliveries`,
      columns: {
        events: integer("(select count(*) from unfinished)"),
        deliveries: countIf("needs_erasing or event_id in (select unfinished.id from unfinished)"),
        remaining: countIf("needs_erasing"),
        cancellable: countIf("needs_cancelling and is_idle"),
        running: countIf("not is_idle"),
      },
    }),
  } satisfies SomeStatements;
}

/** The statements that erase events and their deliveries. */
function eventStatements(owed: string) {
  return {
    eraseEvents: [
      /**
       * Marks and clears the events. Locks them in id order, as replays and requeues do. Those either finish first, and
       * the next statement sees their deliveries, or they find the mark. Events that already have the mark are locked
       * too, which keeps a prune away from their deliveries.
       */
      statement({
        name: "mark_erased",
        parameters: { eventIds: parameter.array("uuid"), mark: parameter.bigint },
        sql: ({ eventIds, mark }) => `
          with locked as materialized (
            select event.id
            from ${owed}.events event
            where event.id = any(${eventIds})
            order by event.id
            for no key update
          )
          update ${owed}.events event
          set name = case when ${isErased("event")} then event.name else event.name || '${ERASED_SUFFIX}' end,
            retention_seconds = ${mark}, delete_when = null,
            payload = '${ERASED_PAYLOAD}', actor_label = null, scope = null, trace = null,
            correlation_id = null, causation_id = null, dedupe_key = null,
            suppressed_reason = case when event.suppressed_reason is not null then '${ERASED_TEXT}' end
          where event.id = any(array(select locked.id from locked))
            and (not ${isErased("event")} or ${hasEarlierMark("event", mark)})`,
      }),

      /**
       * Cancels and clears a batch of the deliveries that have not succeeded. Skips locked rows. A row with a live
       * lease is not even locked, because that would hold up its renewal.
       */
      statement({
        name: "erase_undelivered",
        parameters: { eventIds: parameter.json<List>(), now: parameter.clock },
        sql: ({ eventIds, now }, columns) => `
          with locked as materialized (
            select delivery.id, delivery.status
            from ${owed}.deliveries delivery
            where delivery.event_id = any(${erasedOrDeletedAmong(owed, eventIds)})
              and ${deliveryNeedsErasing("delivery")}
              and ${hasNoLiveLease("delivery", now)}
            limit ${ERASURE_ROWS}
            for no key update skip locked
          ),
          cleared as (
            update ${owed}.deliveries delivery
            set ${cancelWithReason("delivery", ERASED_REASON, now)},
              failures = null, order_key = null, running_key = null,
              target = ${erasedTarget("delivery")},
              target_digest = ${erasedTargetDigest("delivery")}
            where delivery.id = any(array(select locked.id from locked))
          )
          select ${columns} from locked`,
        columns: { isNewlyCancelled: flag("locked.status <> 'cancelled'") },
      }),

      /**
       * Clears a batch of successes. It deletes and reinserts them, because the relay's role cannot update `history`.
       */
      statement({
        name: "erase_successes",
        parameters: { eventIds: parameter.json<List>() },
        sql: ({ eventIds }, columns) => `
          with deleted as (
            delete from ${owed}.history success
            where success.ctid = any(array(
              select remaining.ctid
              from ${owed}.history remaining
              where remaining.event_id = any(${erasedOrDeletedAmong(owed, eventIds)})
                and ${successNeedsErasing("remaining")}
              limit ${ERASURE_ROWS}
            ))
            returning success.*
          )
          insert into ${owed}.history (${KEPT_COLUMNS}, target, target_digest)
          select ${KEPT_COLUMNS}, ${erasedTarget("deleted")}, ${erasedTargetDigest("deleted")}
          from deleted
          returning ${columns}`,
        columns: { isNewlyCancelled: flag("false") },
      }),
    ],

    /**
     * Replaces the key, actor and mark of the events whose deliveries are all erased. Locks them in id order. One
     * snapshot covers both `deliveries` and `history`, so a success that moves between them is not missed. `offset 0`
     * forces an index lookup for each event.
     */
    finishErasure: statement({
      name: "finish_erasure",
      parameters: {
        eventIds: parameter.array("uuid"),
        mark: parameter.bigint,
        key: optional(parameter.text),
        actor: optional(parameter.text),
      },
      sql: ({ eventIds, mark, key, actor }) => `
        update ${owed}.events event
        set key = ${key}, actor = ${actor}, retention_seconds = ${mark}
        where event.id = any(array(
          select marked.id
          from ${owed}.events marked
          where marked.id = any(${eventIds})
            and ${hasEarlierMark("marked", mark)}
            and not exists (
              select
              from ${owed}.deliveries delivery
              where delivery.event_id = marked.id and ${deliveryNeedsErasing("delivery")}
              offset 0
            )
            and not exists (
              select
              from ${owed}.history success
              where success.event_id = marked.id and ${successNeedsErasing("success")}
              offset 0
            )
          order by marked.id
          for no key update
        ))`,
    }),
  } satisfies SomeStatements;
}

/** The statements that erase what consumers have stored. */
function consumerStatements(owed: string) {
  return {
    eraseMessages: [
      /**
       * Clears inbox rows, which stay to deduplicate. An owed or dead message is discarded, and its deduplication
       * window starts now. That also ends its claim, so a running attempt cannot store its error afterwards.
       */
      statement({
        name: "erase_inbox",
        parameters: { messages: MESSAGES, now: parameter.clock },
        sql: ({ messages, now }) => {
          const isOwedOrDead = "message.completed_at is null or message.status = 'dead'";
          return `
            update ${owed}.inbox message
            set key = null, body = null, headers = null, last_error = null, failures = null, leased_until = null,
              status = case when ${isOwedOrDead} then 'discarded' else message.status end,
              completed_at = case when ${isOwedOrDead} then ${now} else message.completed_at end
            where message.id = any(${lockMessages(`${owed}.inbox`, messages, "no key update")})`;
        },
      }),

      /** Deletes the content of those messages that are dead. */
      statement({
        name: "erase_dead_messages",
        parameters: { messages: MESSAGES },
        sql: ({ messages }) => `
          delete from ${owed}.dead_messages dead
          where dead.id = any(${lockMessages(`${owed}.dead_messages`, messages, "update")})`,
      }),
    ],

    /** Gives a key's ranks a random key instead, because the relay's role cannot delete them. Skips locked rows. */
    eraseRanks: statement({
      name: "erase_ranks",
      parameters: { key: parameter.text, consumers: parameter.array("text") },
      sql: ({ key, consumers }) => `
        update ${owed}.ranks erased
        set key = '${ERASED_TEXT} ' || gen_random_uuid(), rank = 0, message_id = ''
        where erased.key = ${key}
          and erased.consumer = any(array(
            select locked.consumer
            from ${owed}.ranks locked
            where locked.key = ${key} and locked.consumer = any(${consumers})
            for update skip locked
          ))`,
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
    claimed_by = case when ${delivery}.completed_at is not null then ${delivery}.claimed_by end,
    leased_until = null`;
}

/** Whether an event's erasure has begun. The retention alone does not tell, because a prune also makes it negative. */
function isErased(event: string): string {
  return `(coalesce(${event}.retention_seconds, 0) < 0 and ${event}.name like '%${ERASED_SUFFIX}')`;
}

/** Whether an event has a mark that precedes this one. COALESCE rules out a scan of `events_own_retention`. */
function hasEarlierMark(event: string, mark: string): string {
  return `coalesce(${event}.retention_seconds, 0) between ${ERASURE_MARKS.unfinished} and ${mark} - 1`;
}

/**
 * An array of those ids in a JSON list whose event is erased or was deleted by hand. It leaves out an event that was
 * committed too late for this transaction to mark it.
 */
function erasedOrDeletedAmong(owed: string, eventIds: string): string {
  return `array(
    select listed.event_id::uuid
    from json_array_elements_text(${eventIds}) listed(event_id)
    where not exists (
      select
      from ${owed}.events intact
      where intact.id = listed.event_id::uuid and not ${isErased("intact")}
      offset 0
    )
  )`;
}

/** Whether a row of `deliveries` is not yet as an erasure leaves it. */
function deliveryNeedsErasing(delivery: string): string {
  return `(${delivery}.status <> 'cancelled'
    or ${delivery}.last_error is distinct from '${ERASED_REASON}'
    or ${mayHavePersonalData(delivery)})`;
}

/** Whether a row of `history` is not yet as an erasure leaves it. */
function successNeedsErasing(success: string): string {
  return `(${success}.last_error is not null or ${mayHavePersonalData(success)})`;
}

function mayHavePersonalData(delivery: string): string {
  return `(${delivery}.failures is not null
    or ${delivery}.order_key is not null
    or ${delivery}.target not in ('', '${ERASED_TEXT}'))`;
}

function erasedTarget(delivery: string): string {
  return `case when ${delivery}.target = '' then '' else '${ERASED_TEXT}' end`;
}

/** A target's digest would confirm a guess of that target. The row's id replaces it, to keep an event's rows unique. */
function erasedTargetDigest(delivery: string): string {
  return `case when ${delivery}.target <> '' then int8send(${delivery}.id) end`;
}

/**
 * Locks the rows of a `MESSAGES` parameter in `inbox` or `dead_messages`, and gives their ids as an array. Skips locked
 * rows: replays and settlements lock the two tables in opposite orders, so waiting could deadlock with one of them.
 */
function lockMessages(table: string, messages: string, strength: "update" | "no key update"): string {
  return `array(
    select locked.id
    from json_array_elements(${messages}) listed(reference)
    cross join lateral (
      select candidate.id
      from ${table} candidate
      where candidate.consumer = listed.reference ->> 'consumer'
        and candidate.message_id = listed.reference ->> 'message_id'
      for ${strength} skip locked
    ) locked
  )`;
}
