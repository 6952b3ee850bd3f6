import type { Runner } from "../../storage/sql/runner.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { joined, type Sql, sql, when } from "../../storage/sql/template.ts";
import { eventColumnOf } from "../../storage/sql/fragments.ts";
import { ROUTER_KEY } from "../../storage/contract/routing.ts";
import { INTAKE_KEY } from "../../storage/contract/intake.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { text } from "../../storage/sql/columns.ts";

/** Selects events. All given fields must match. */
export interface UnroutedFilter {
  readonly key?: string | undefined;
  readonly eventIds?: readonly string[] | undefined;
  readonly eventName?: string | undefined;
}

/** An event that the router or the SQL intake has yet to give its deliveries. */
export interface UnroutedEvent {
  readonly id: string;
  readonly name: string;
  /** Its delivery to the router or the intake. */
  readonly deliveryId: string;
}

/** Finds the events that a cancellation matches before they have their deliveries. */
export function unroutedQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /** Returns the matching events whose delivery to the router or the SQL intake is owed or dead, oldest first. */
    async matching(
      { key, eventIds, eventName }: UnroutedFilter,
      within?: StorageTransaction,
    ): Promise<UnroutedEvent[]> {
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

    /**
     * Whether any of these deliveries has succeeded, although the transaction's snapshot shows it as owed. Postgres
     * throws its serialization failure instead. Takes shared locks, without waiting.
     */
    async isRoutedUnseen(ids: readonly string[], within: StorageTransaction): Promise<boolean> {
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
  };
}
