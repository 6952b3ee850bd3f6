import type { StorageBacklog } from "../backlog.ts";
import { isDeliveryId } from "../shared/keys.ts";
import type { Columns, Runner } from "./runner.ts";

/** Implements `StorageBacklog`. */
export function backlogOn(runner: Runner): StorageBacklog {
  const on = runner.on("read the backlog");
  return {
    failing: async () => countsOf(await on.rows("countFailing")),
    claimed: async (receivers, now) => countsOf(await on.rows("countClaimed", receivers, now)),
    async predecessor(deliveryId, blocksOnDead) {
      if (!isDeliveryId(deliveryId)) return null;
      const [[dead, owed] = []] = await on.rows("predecessor", deliveryId);
      if (blocksOnDead && dead) return { id: String(dead), isDead: true };
      return owed ? { id: String(owed), isDead: false } : null;
    },
  };
}

function countsOf(rows: readonly Columns[]): Map<string, number> {
  return new Map(rows.map(([key, count]) => [String(key), Number(count)]));
}
