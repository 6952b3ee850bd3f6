/** Postgres's statements for `OutboxQueries`, which says what each is for. `releaseUnknown` is in `settle.ts`. */
import { type Declaration, keepsItsTime } from "../../contract/applications.ts";
import { INTAKE_KEY } from "../../contract/intake.ts";
import { eventColumns, text } from "../../sql/columns.ts";
import { ANNOUNCEMENT_RETENTION_DAYS } from "../../sql/backend_queries/outbox.ts";
import { optional, variants } from "../../sql/statement.ts";
import { equalsByIndex, LOW_ROW_ESTIMATE } from "./fragments/planner.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";

/** Builds the statements of `OutboxQueries`. `owed` is the schema's quoted name. */
export function queryStatements(owed: string) {
  /** A search by id has its own text, because a cached plan for `ids is null or ...` would read the whole table. */
  const findEvents = variants(({ hasIds }: { hasIds: boolean }) =>
    statement({
      name: "find_events",
      parameters: { name: optional(parameter.text), ids: optional(parameter.array("uuid")) },
      sql: ({ name, ids }, columns) => `
        select ${columns}
        from ${owed}.events event
        where (${name} is null or event.name = ${name})
          ${hasIds ? `and event.id = any(${ids})` : ""}
        order by event.recorded_at, event.id`,
      columns: eventColumns("event"),
    })
  );

  /**
   * Records that a release lists these receivers. Locks their rows in key order, so that concurrent announcements
   * cannot deadlock. Also deletes the expired announcements of other releases, and skips any that are locked.
   */
  const announce = variants(({ findsOrphans }: { findsOrphans: boolean }) =>
    statement({
      name: "announce",
      parameters: {
        receivers: parameter.json<readonly string[]>(),
        app: parameter.text,
        release: parameter.text,
        now: parameter.clock,
      },
      sql: ({ receivers, app, release, now }, columns) => `
        with deleted as (
          delete from ${owed}.receivers announcement
          where (announcement.receiver_key, announcement.app, announcement.release) in (
            select expired.receiver_key, expired.app, expired.release
            from ${owed}.receivers expired
            where expired.app = ${app}
              and expired.release <> ${release}
              and expired.last_seen < ${now} - interval '${ANNOUNCEMENT_RETENTION_DAYS} days'
            for update skip locked
          )
        ),
        announced as (
          insert into ${owed}.receivers as existing (receiver_key, app, release, last_seen)
          select distinct receiver.key, ${app}, ${release}, ${now}
          from json_array_elements_text(${receivers}) receiver(key)
          order by receiver.key
          on conflict (receiver_key, app, release) do update
          set last_seen = greatest(existing.last_seen, excluded.last_seen)
          returning existing.receiver_key
        )
        select ${columns}
        from announced
        where ${findsOrphans ? hasOrphans(owed, "announced.receiver_key") : "false"}`,
      columns: { receiverWithOrphans: text("announced.receiver_key") },
    })
  );

  return {
    findEvents: ({ ids }) => findEvents({ hasIds: ids != null }),

    /**
     * Finds the receivers that have overdue deliveries, and that no process has announced lately. Locks nothing. The
     * CTE is a skip scan: one index lookup finds each receiver's oldest owed delivery, however many it has.
     */
    unlistedReceivers: statement({
      name: "unlisted_receivers",
      parameters: { known: parameter.array("text"), graceMs: parameter.duration, now: parameter.clock },
      sql: ({ known, graceMs, now }, columns) => `
        with recursive oldest_per_receiver as (
          (
            select delivery.receiver_key, delivery.available_at
            from ${owed}.deliveries delivery
            where delivery.completed_at is null
            order by delivery.receiver_key, delivery.available_at, delivery.id
            limit 1
          )
          union all
          select following.receiver_key, following.available_at
          from oldest_per_receiver previous
          cross join lateral (
            select delivery.receiver_key, delivery.available_at
            from ${owed}.deliveries delivery
            where delivery.completed_at is null and delivery.receiver_key > previous.receiver_key
            order by delivery.receiver_key, delivery.available_at, delivery.id
            limit 1
          ) following
        )
        select ${columns}
        from oldest_per_receiver oldest
        where oldest.receiver_key <> all(${known})
          and oldest.available_at <= ${now} - ${graceMs}
          and not exists (
            select
            from ${owed}.receivers announcement
            where announcement.receiver_key = oldest.receiver_key
              -- The SQL function fire() announces the intake under this app, even if no process lists it.
              and announcement.app <> '${INTAKE_KEY}'
              and announcement.last_seen > ${now} - ${graceMs}
          )
        order by oldest.receiver_key`,
      columns: { receiverKey: text("oldest.receiver_key") },
    }),

    announce: ({ findsOrphans }) => announce({ findsOrphans }),

    /** Stores an app's declarations. Locks their rows in key order, so that two of its processes cannot deadlock. */
    declare: statement({
      name: "declare",
      parameters: { app: parameter.text, declarations: parameter.json<readonly Declaration[]>(), now: parameter.clock },
      sql: ({ app, declarations, now }) => `
        insert into ${owed}.declarations as existing (app, kind, name, last_seen, definition)
        select ${app}, declaration.kind, declaration.name, ${now}, declaration.definition
        from json_to_recordset(${declarations}) declaration(kind text, name text, definition text)
        order by declaration.kind, declaration.name
        on conflict (app, kind, name) do update
        set last_seen = excluded.last_seen, definition = excluded.definition
        where not ${keepsItsTime("existing")} or existing.definition <> excluded.definition`,
    }),

    /**
     * Fills in missing ordering keys, which must equal those of `orderKeyOf`. Skips locked rows. A leased row also gets
     * a `running_key`, so that claims see it as started.
     */
    assignOrderKeys: statement({
      name: "assign_order_keys",
      parameters: { receivers: parameter.array("text"), limit: parameter.integer },
      sql: ({ receivers, limit }) => `
        with locked as materialized (
          select unordered.id, unordered.new_key
          from unnest(${receivers}) receiver(key)
          cross join lateral (
            select delivery.id,
              coalesce(
                (select event.key from ${owed}.events event where event.id = delivery.event_id),
                delivery.event_id::text
              ) || coalesce('#' || encode(delivery.target_digest, 'hex'), '') as new_key
            from ${owed}.deliveries delivery
            where delivery.receiver_key = receiver.key
              and delivery.completed_at is null
              and delivery.order_key is null
            order by delivery.receiver_key, delivery.available_at, delivery.id
            limit ${limit}
            for no key update skip locked
          ) unordered
          ${LOW_ROW_ESTIMATE}
        )
        update ${owed}.deliveries delivery
        set order_key = locked.new_key,
          running_key = case when delivery.leased_until is not null then locked.new_key end
        from locked
        where ${equalsByIndex("delivery.id", "locked.id")}
        returning 1`,
    }),
  } satisfies SomeStatements;
}

/**
 * Whether a receiver has an orphaned delivery. The order keeps the lookup on the index `deliveries_ended`. The status is
 * compared plainly: before Postgres 17, `= any` on an index's later column loses the index's order.
 */
function hasOrphans(owed: string, receiverKey: string): string {
  return `(
    select true
    from ${owed}.deliveries orphan
    where ${equalsByIndex("orphan.receiver_key", receiverKey)}
      and orphan.status = 'orphaned'
      and orphan.completed_at is not null
    order by orphan.receiver_key, orphan.status, orphan.id
    limit 1
  ) is not null`;
}
