import { INTAKE_KEY } from "../contract/intake.ts";
import { targetDigest } from "../contract/keys.ts";
import { ROUTER_KEY, type StorageRouting, type UnroutedDelivery, type UnroutedSearch } from "../contract/routing.ts";
import type { Status } from "../contract/states.ts";
import { type ColumnsOf, flag, instant, nullable, text } from "./columns.ts";
import type { Dialect } from "./dialect.ts";
import { ALL_EVENTS } from "./event_log.ts";
import { eventColumnOf, isOfReceiver } from "./fragments.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { joined, raw, type Sql, sql, when } from "./template.ts";

/** Each event name is a branch of a union, and SQLite limits their number. */
const NAMES_PER_READ = 50;

const WHAT = "find events to route";
const FIELDS = raw(`delivery.id, delivery.order_key, delivery.available_at, delivery.status, delivery.attempts,
  delivery.lapses, delivery.leased_until`);

/** Implements `StorageRouting`. */
export function routingOn(runner: Runner): StorageRouting {
  const db = runner.dialect;

  function isClaimable({ ignoreBackoff, now }: UnroutedSearch): Sql {
    const isDue = sql`${db.targetQueueAt("delivery")} <= ${db.clock(now)}`;
    return sql`${ignoreBackoff ? sql`(${isDue} or delivery.status = 'failed')` : isDue}
      and (delivery.leased_until is null or not ${db.isRunning("delivery", now)})`;
  }

  /** Reads a row source of `delivery` for each event name, which `sourceOf` gets as a target's digest. */
  async function readEachName(search: UnroutedSearch, sourceOf: (digest: string) => Sql): Promise<UnroutedDelivery[]> {
    const reader = new Reader(runner, WHAT, "relay", search.within);
    const rows: UnroutedDelivery[] = [];
    for (let start = 0; start < search.eventNames.length; start += NAMES_PER_READ) {
      const branches = search.eventNames.slice(start, start + NAMES_PER_READ).map((name) =>
        sql`select * from (
          select ${FIELDS}, ${isClaimable(search)} as is_claimable from ${sourceOf(targetDigest(name))}
        ) of_name`
      );
      const found = await reader.rows({
        sql: (columns) => sql`select ${columns} from (${joined(branches, " union all ")}) unrouted`,
        columns: unroutedColumns("unrouted", "unrouted.is_claimable"),
      });
      for (const row of found) rows.push(row);
    }
    return rows;
  }

  return {
    claimable(search, limit, exceptKeys) {
      const isWanted = exceptKeys.length === 0
        ? raw("true")
        : sql`(delivery.order_key is null or not (${db.isOneOf("delivery.order_key", exceptKeys)}))`;
      // The limit is a literal, so that the planner can see that few rows are wanted.
      return readEachName(search, (digest) =>
        sql`${db.owedToTarget(ROUTER_KEY, digest)}
            and ${isClaimable(search)}
            and ${isWanted}
          order by ${db.targetQueueAt("delivery")}, delivery.id
          limit ${raw(String(limit))}`);
    },

    ofKeys: (search, keys, lastId) =>
      readEachName(search, (digest) => db.owedOfKeys({ receiverKey: ROUTER_KEY, digest, keys, lastId })),

    deadOfKeys: ({ eventNames, within }, keys) =>
      new Reader(runner, WHAT, "relay", within).rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.blocking}
              and delivery.receiver_key = ${ROUTER_KEY}
              and ${db.isOneOf("delivery.order_key", keys)}
              and ${db.isOneOf("delivery.target", eventNames)}`,
        columns: unroutedColumns("delivery", "false"),
      }),

    keylessFromSql: (search, limit) =>
      new Reader(runner, WHAT, "relay", search.within).rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.owed}
              and delivery.receiver_key = ${INTAKE_KEY}
              and delivery.available_at = delivery.owed_since
              and ${eventColumnOf(db, "delivery", "key")} is null
              and ${db.isOneOf(eventColumnOf(db, "delivery", "name"), search.eventNames)}
            order by ${db.queueAt("delivery")}, delivery.id
            limit ${raw(String(limit))}`,
        columns: unroutedColumns("delivery", isClaimable(search)),
      }),

    async firedAt(eventIds, within) {
      const rows = await new Reader(runner, WHAT, "work", within).rows({
        sql: (columns) => sql`select ${columns} from ${db.events(ALL_EVENTS, eventIds)}`,
        columns: { id: text("event.id"), recordedAt: instant("event.recorded_at") },
      });
      return new Map(rows.map(({ id, recordedAt }) => [id, recordedAt]));
    },

    async matching({ key, eventIds, eventName }, within) {
      const select = (source: Sql): Sql =>
        sql`
          select delivery.id, delivery.event_id, ${eventColumnOf(db, "delivery", "name")} as event_name
          from ${source}
            and delivery.status in ('pending', 'failed', 'dead')
            and ${when(key, (wanted) => sql`delivery.order_key = ${wanted}`)}`;
      const selects = [ROUTER_KEY, INTAKE_KEY].flatMap((receiverKey) => {
        const among = (source: Sql): Sql => select(sql`${source} and delivery.receiver_key = ${receiverKey}`);
        if (eventIds !== undefined) return [among(db.unsuccessful({ eventIds }))];
        const owed = key === undefined ? db.perReceiver("owed", among) : select(db.owedOfKey(receiverKey, key));
        return [owed, db.perReceiver("deadOrOrphaned", among)];
      });
      return await new Reader(runner, "find deliveries to cancel", "work", within).rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (${joined(selects, " union all ")}) unrouted
            where unrouted.event_name is not null
              and ${when(eventName, (name) => sql`unrouted.event_name = ${name}`)}
            order by unrouted.id`,
        columns: { id: text("unrouted.event_id"), name: text("unrouted.event_name"), deliveryId: text("unrouted.id") },
      });
    },

    async isRoutedUnseen(ids, within) {
      if (db.latestDeliveries === undefined) return false;
      const reader = new Reader(runner, "find deliveries to cancel", "work", within);
      const statusesIn = (source: Sql): Promise<{ id: string; status: string }[]> =>
        reader.rows({
          sql: (columns) => sql`select ${columns} from ${source}`,
          columns: { id: text("delivery.id"), status: text("delivery.status") },
        });
      const routed = (await statusesIn(db.latestDeliveries(ids))).filter(({ status }) => status === "succeeded");
      if (routed.length === 0) return false;
      const seen = await statusesIn(db.unsuccessful({ ids: routed.map(({ id }) => id) }));
      return seen.some(({ status }) => status !== "succeeded");
    },

    unsuccessful: (eventIds, within, receiverKey) =>
      new Reader(runner, "find deliveries to cancel", "work", within).rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.unsuccessful({ eventIds: [...new Set(eventIds)] })}
              and delivery.status <> 'succeeded'
              and ${isOfReceiver("delivery", receiverKey)}`,
        columns: {
          id: text("delivery.id"),
          eventId: text("delivery.event_id"),
          receiverKey: text("delivery.receiver_key"),
          target: text("delivery.target"),
          status: text<Status>("delivery.status"),
          lastError: nullable(text("delivery.last_error")),
        },
      }),

    async unrouted(eventIds) {
      const rows = await new Reader(runner, WHAT, "byIndexes").rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.unsuccessful({ eventIds })}
              and delivery.receiver_key = ${ROUTER_KEY}
              and delivery.status <> 'succeeded'`,
        columns: { eventId: text("delivery.event_id"), isOwed: flag("delivery.completed_at is null") },
      });
      return new Map(rows.map(({ eventId, isOwed }) => [eventId, { isOwed }]));
    },
  };
}

/** Whether any event waits to be routed. The order keeps the planner on the index, which `exists` would not. */
export function hasUnroutedEvents(db: Dialect): Sql {
  return sql`(
    select delivery.id
    from ${db.owed} and delivery.receiver_key = ${ROUTER_KEY}
    order by ${db.queueAt("delivery")}, delivery.id
    limit 1
  ) is not null`;
}

function unroutedColumns(row: string, isClaimable: string | Sql): ColumnsOf<UnroutedDelivery> {
  return {
    id: text(`${row}.id`),
    orderKey: nullable(text(`${row}.order_key`)),
    availableAt: instant(`${row}.available_at`),
    isClaimable: flag(isClaimable),
    isUntried: flag(`${row}.attempts = 0 and ${row}.lapses = 0 and ${row}.leased_until is null`),
  };
}
