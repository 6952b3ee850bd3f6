import type { StorageBacklog } from "../backlog.ts";
import { isDeliveryId } from "../shared/keys.ts";
import { integer, text } from "./columns.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { sql } from "./template.ts";

const WHAT = "read the backlog";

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
    claimed: async (receivers, now) =>
      new Map((await on.rows("countClaimed", receivers, now)).map(([key, count]) => [String(key), Number(count)])),
    async predecessor(deliveryId, blocksOnDead) {
      if (!isDeliveryId(deliveryId)) return null;
      const [[dead, owed] = []] = await on.rows("predecessor", deliveryId);
      if (blocksOnDead && dead) return { id: String(dead), isDead: true };
      return owed ? { id: String(owed), isDead: false } : null;
    },
  };
}
