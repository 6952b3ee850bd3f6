import { SWEPT_KEYS, UPCOMING_ROWS } from "../../sql/targets.ts";
import type { RelayQueries } from "../../sql/queries/relay.ts";
import { headsOf, scanKeys } from "../key_scan.ts";
import type { MysqlQueries } from "../session.ts";
import { clock, columns, micros, raw, sql, unionAll, valuesTable, when } from "../sql.ts";
import type { MysqlTables } from "../identifiers.ts";
import { isFree, owedTo, owedToTarget } from "./fragments.ts";
import { hasNoLiveLease } from "./fragments/leases.ts";
import { isNextForKey, isUnblocked } from "./fragments/order_keys.ts";

/** The queries that find due targets. */
export type TargetQueries = Pick<
  RelayQueries,
  "hasTargetIndexes" | "recentTargets" | "sweepTargets"
>;

/** Builds the queries that find due targets. */
export function targetQueries(tables: MysqlTables): MysqlQueries<TargetQueries> {
  const { deliveries } = tables;
  return {
    // The first migration creates them.
    hasTargetIndexes: () => Promise.resolve([[1]]),

    async recentTargets(session, now, receiversJson, window) {
      const at = clock(now);
      const receivers: { k: string; o: boolean; b: boolean; ms?: number; ahead?: number }[] = JSON.parse(receiversJson);
      const selects = receivers.flatMap(({ k: key, o: isOrdered, b: blocksOnDead, ms, ahead }) => {
        const wait = sql`if(${!isOrdered || isNextForKey(tables, "d", [{ key, blocksOnDead }])},
          greatest(0, ceil((greatest(d.queue_at, coalesce(d.leased_until, 0)) - ${at}) / 1000)), null)`;
        const row = columns(sql`json_array(cast(d.id as char), d.receiver_key, d.target, d.order_key,
          cast(d.queue_at as char), d.queue_at <= ${at}, ${wait})`);
        return [
          sql`select ${row} from ${owedTo(tables, key)} and d.queue_at <= ${at}
            and ${when(ms, (ms) => sql`d.queue_at >= ${at} - ${micros(ms)}`)}
            order by d.queue_at desc, d.id desc limit ${window}`,
          sql`select ${row} from ${owedTo(tables, key)} and d.queue_at > ${at}
            and ${when(ahead, (ms) => sql`d.queue_at <= ${at} + ${micros(ms)}`)}
            order by d.queue_at, d.id limit ${UPCOMING_ROWS}`,
        ];
      });
      return selects.length === 0 ? [] : await session.query(unionAll(selects));
    },

    async sweepTargets(session, now, receiverKey, after, window, isOrdered, blocksOnDead) {
      const at = clock(now);
      const digests = (await session.query(sql`select ${columns("t.owed_target")} from (
        select d.owed_target from ${deliveries} d force index (target)
        where d.receiver_key = ${receiverKey} and d.owed_target > ${after}
        group by d.receiver_key, d.owed_target order by d.receiver_key, d.owed_target limit ${window}) t`)).flat();
      if (digests.length === 0) return [];

      const inOrder = owedToTarget(tables, receiverKey, raw("v.digest"));
      const order = raw("order by d.receiver_key, d.owed_target, d.target_at, d.id limit 1");
      const successor = sql`(select d.target_at from ${inOrder}
        and (d.target_at > f.target_at or d.target_at = f.target_at and d.id > f.id) ${order})`;
      let due = await session.query(
        sql`select ${columns("v.digest", "f.target", "f.target_at", sql`${successor} <= ${at}`)}
        from ${valuesTable("v (digest)", digests.map((digest) => [digest]))}
        straight_join ${deliveries} f force index (primary) on f.id = (select d.id from ${inOrder} and ${
          isFree(at)
        } ${order})
        where f.target_at <= ${at}`,
      );

      if (isOrdered) {
        const keys = await scanKeys(
          session,
          tables,
          due.map(([digest]) => ({ receiverKey, digest: digest! })),
          SWEPT_KEYS,
        );
        const unblocked = isUnblocked(tables, "delivery", [{ key: receiverKey, blocksOnDead }]);
        const heads = await headsOf(
          session,
          tables,
          keys,
          sql`delivery.queue_at <= ${at} and ${hasNoLiveLease("delivery", at)} and ${unblocked}`,
          keys.length,
        );
        const claimable = new Set(
          [...heads, ...keys.filter(({ position }) => position === SWEPT_KEYS)].map(({ scan }) => scan),
        );
        due = due.filter((_, scan) => claimable.has(scan));
      }
      const targets = due.map(([, target, availableAt, hasMore]) => [target, availableAt, hasMore === "1"]);
      return [...targets, ...digests.slice(window - 1)].map((value) => [JSON.stringify(value)]);
    },
  };
}
