import { joined, raw, type Sql, sql } from "../../storage/sql/template.ts";
import type { Instant } from "../../util/instant.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { targetDigest } from "../../storage/contract/keys.ts";
import { ROUTER_KEY } from "../../storage/contract/routing.ts";
import { INTAKE_KEY } from "../../storage/contract/intake.ts";
import { ALL_EVENTS, eventColumnOf } from "../../storage/sql/fragments.ts";
import { type ColumnsOf, flag, instant, nullable, text } from "../../storage/sql/columns.ts";

/** Each event name is a branch of a union, and SQLite limits their number. */
const NAMES_PER_READ = 50;

const WHAT = "find events to route";

const FIELDS = raw(`delivery.id, delivery.order_key, delivery.available_at, delivery.status, delivery.attempts,
  delivery.lapses, delivery.leased_until`);

/** A delivery to the router or the SQL intake that is owed, or dead. */
export interface UnroutedDelivery {
  readonly id: string;
  /** The event's key, or null. */
  readonly orderKey: string | null;
  readonly availableAt: Instant;
  /** Whether the delivery is due, and no worker holds its lease. */
  readonly isClaimable: boolean;
  /** Whether it has neither failed nor lost a lease. */
  readonly isUntried: boolean;
}

/** What the searches for unrouted events share. */
export interface UnroutedSearch {
  /** The names of the events to search among. */
  readonly eventNames: readonly string[];
  /** Counts a failed delivery as due before its backoff is over. */
  readonly ignoreBackoff: boolean;
  readonly now: Instant | undefined;
  readonly within: StorageTransaction | undefined;
}

/** Finds the events that wait to be routed; see `storage/contract/routing.ts`. */
export function routingQueries(runner: Runner) {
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
    /** Returns the oldest `limit` claimable deliveries of each event name, in any order, except those of some keys. */
    claimable(search: UnroutedSearch, limit: number, exceptKeys: readonly string[]): Promise<UnroutedDelivery[]> {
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

    /** Returns the owed deliveries of these keys, up to and including the id `lastId`, in any order. */
    ofKeys(search: UnroutedSearch, keys: readonly string[], lastId: string): Promise<UnroutedDelivery[]> {
      return readEachName(search, (digest) => db.owedOfKeys({ receiverKey: ROUTER_KEY, digest, keys, lastId }));
    },

    /** Returns the dead deliveries of these keys, in any order. */
    deadOfKeys({ eventNames, within }: UnroutedSearch, keys: readonly string[]): Promise<UnroutedDelivery[]> {
      return new Reader(runner, WHAT, "relay", within).rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.blocking}
              and delivery.receiver_key = ${ROUTER_KEY}
              and ${db.isOneOf("delivery.order_key", keys)}
              and ${db.isOneOf("delivery.target", eventNames)}`,
        columns: unroutedColumns("delivery", "false"),
      });
    },

    /** Returns the oldest deliveries to the SQL intake whose events have no key, unless they have been put off. */
    keylessFromSql(search: UnroutedSearch, limit: number): Promise<UnroutedDelivery[]> {
      return new Reader(runner, WHAT, "relay", search.within).rows({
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
      });
    },

    /** Returns when each of these events was written, by its id. */
    async firedAt(eventIds: readonly string[], within: StorageTransaction): Promise<Map<string, Instant>> {
      const rows = await new Reader(runner, WHAT, "work", within).rows({
        sql: (columns) => sql`select ${columns} from ${db.events(ALL_EVENTS, eventIds)}`,
        columns: { id: text("event.id"), recordedAt: instant("event.recorded_at") },
      });
      return new Map(rows.map(({ id, recordedAt }) => [id, recordedAt]));
    },
  };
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
