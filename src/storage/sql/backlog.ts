import type { StorageBacklog } from "../contract/backlog.ts";
import { isDeliveryId } from "../contract/keys.ts";
import { integer, text } from "./columns.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { sql } from "./template.ts";

const WHAT = "read the backlog";

/** How far `countClaimed` reads into a receiver's queue. Unordered deliveries are claimed from its front. */
export const COUNTED_QUEUE_ROWS = 1000;

/** Implements `StorageBacklog`. */
export function backlogOn(runner: Runner): StorageBacklog {
  const on = runner.on(WHAT);
  return {
    /** Counts each receiver's owed deliveries whose last attempt failed. */
    async failing() {
      const receivers = await new Reader(runner, WHAT, "status").rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${runner.dialect.owed}
              and delivery.status = 'failed'
            group by delivery.receiver_key`,
        columns: { receiverKey: text("delivery.receiver_key"), failing: integer("count(*)") },
      });
      return new Map(receivers.map(({ receiverKey, failing }) => [receiverKey, failing]));
    },

    async claimed(receiverKeys, now) {
      const receivers = await on.run("countClaimed", { receiverKeys, now });
      return new Map(receivers.map(({ receiverKey, count }) => [receiverKey, count]));
    },

    async leased(now) {
      const receivers = await new Reader(runner, WHAT, "status").rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${runner.dialect.owed}
              and delivery.leased_until > ${runner.dialect.clock(now)}
            group by delivery.receiver_key`,
        columns: { receiverKey: text("delivery.receiver_key") },
      });
      return new Set(receivers.map(({ receiverKey }) => receiverKey));
    },

    async predecessor(deliveryId, blocksOnDead) {
      if (!isDeliveryId(deliveryId)) return null;
      const [ahead] = await on.run("predecessor", { deliveryId });
      if (ahead === undefined) return null;
      if (blocksOnDead && ahead.deadId !== null) return { id: ahead.deadId, isDead: true };
      return ahead.candidateId === null ? null : { id: ahead.candidateId, isDead: false };
    },
  };
}
