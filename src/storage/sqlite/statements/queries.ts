/** SQLite's statements for `OutboxQueries`, which says what each is for. */
import { type Declaration, keepsItsTime } from "../../contract/applications.ts";
import { eventColumns, nullable, text } from "../../sql/columns.ts";
import { ANNOUNCEMENT_RETENTION_DAYS } from "../../sql/backend_queries/outbox.ts";
import { optional, variants } from "../../sql/statement.ts";
import * as parameter from "./parameter.ts";
import { type SomeStatements, statement } from "./statement.ts";
import type { Tables } from "./tables.ts";
import { HAS_ENDED } from "./fragments/deliveries.ts";

const ANNOUNCEMENT_RETENTION_MICROS = ANNOUNCEMENT_RETENTION_DAYS * 86_400_000_000;

/** Builds the statements that find events and track which receivers exist. */
export function queryStatements(tables: Tables) {
  const { events, deliveries, receivers: announcements, declarations: stored } = tables;
  /** Each set of filters has its own text, because `? is null or ...` would keep SQLite from using an index. */
  const findEvents = variants(({ hasName, hasIds }: { hasName: boolean; hasIds: boolean }) =>
    statement({
      parameters: { name: optional(parameter.text), ids: optional(parameter.list) },
      sql: ({ name, ids }, columns) => `
        select ${columns}
        from ${events} event
        where ${hasName ? `event.name = ${name}` : "true"}
          and ${hasIds ? `event.id in (select listed.value from json_each(${ids}) listed)` : "true"}
        order by event.rowid -- The order of insertion.`,
      columns: eventColumns("event"),
    })
  );

  return {
    findEvents: ({ name, ids }) => findEvents({ hasName: name != null, hasIds: ids != null }),

    /**
     * Finds the receivers that have overdue deliveries, and that no process has announced lately. The CTE is a skip
     * scan: one index lookup per receiver, however many deliveries it has. Its last row is null.
     */
    unlistedReceivers: statement({
      parameters: { known: parameter.list, graceMs: parameter.duration, now: parameter.clock },
      sql: ({ known, graceMs, now }, columns) => `
        with recursive with_backlog (receiver_key) as (
          select min(delivery.receiver_key) from ${deliveries} delivery where delivery.completed_at is null
          union all
          select (
            select min(delivery.receiver_key)
            from ${deliveries} delivery
            where delivery.completed_at is null and delivery.receiver_key > with_backlog.receiver_key
          )
          from with_backlog
          where with_backlog.receiver_key is not null
        )
        select ${columns}
        from with_backlog
        where with_backlog.receiver_key is not null
          and with_backlog.receiver_key not in (select known.value from json_each(${known}) known)
          and exists (
            select 1
            from ${deliveries} delivery
            where delivery.completed_at is null
              and delivery.receiver_key = with_backlog.receiver_key
              and delivery.available_at <= ${now} - ${graceMs}
          )
          and not exists (
            select 1
            from ${announcements} announcement
            where announcement.receiver_key = with_backlog.receiver_key
              and announcement.last_seen > ${now} - ${graceMs}
          )`,
      columns: { receiverKey: text("with_backlog.receiver_key") },
    }),

    /** Records that a release lists these receivers, and then deletes the expired announcements of other releases. */
    announce: [
      statement({
        parameters: { receivers: parameter.list, app: parameter.text, release: parameter.text, now: parameter.clock },
        sql: ({ receivers, app, release, now }, columns) => `
          insert into ${announcements} (receiver_key, app, release, last_seen)
          select receiver.value, ${app}, ${release}, ${now}
          from json_each(${receivers}) receiver
          where true -- Without this, SQLite would parse the next ON as part of a join.
          on conflict (receiver_key, app, release) do update
          set last_seen = max(last_seen, excluded.last_seen)
          returning ${columns}`,
        columns: {
          receiverWithOrphans: nullable(
            text(`iif(${hasOrphans(tables, `${announcements}.receiver_key`)}, receiver_key, null)`),
          ),
        },
      }),
      statement({
        parameters: { app: parameter.text, release: parameter.text, now: parameter.clock },
        sql: ({ app, release, now }) => `
          delete from ${announcements}
          where app = ${app}
            and release <> ${release}
            and last_seen < ${now} - ${ANNOUNCEMENT_RETENTION_MICROS}`,
      }),
    ],

    /** Stores an app's declarations. Without `where true`, SQLite would read `on` as part of a join. */
    declare: statement({
      parameters: { app: parameter.text, declarations: parameter.json<readonly Declaration[]>(), now: parameter.clock },
      sql: ({ app, declarations, now }) => `
        insert into ${stored} as existing (app, kind, name, last_seen, definition)
        select ${app}, declaration.value ->> 'kind', declaration.value ->> 'name', ${now},
          declaration.value ->> 'definition'
        from json_each(${declarations}) declaration
        where true
        on conflict (app, kind, name) do update
        set last_seen = excluded.last_seen, definition = excluded.definition
        where not ${keepsItsTime("existing")} or existing.definition <> excluded.definition`,
    }),
  } satisfies SomeStatements;
}

/** Whether a receiver has an orphaned delivery. */
function hasOrphans({ deliveries, endedIndex }: Tables, receiverKey: string): string {
  return `exists (
    select 1 from ${deliveries} ended indexed by ${endedIndex}
    where ${HAS_ENDED} and ended.receiver_key = ${receiverKey} and ended.status = 'orphaned'
  )`;
}
