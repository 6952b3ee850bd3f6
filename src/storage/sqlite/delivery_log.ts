import type { StorageDeliveryLog } from "../delivery_log.ts";
import { deliveryLogOn } from "../sql/delivery_log.ts";
import type { Database } from "./connection/database.ts";

/** The delivery log on SQLite. */
export function sqliteDeliveryLog(database: Database<unknown>): StorageDeliveryLog {
  return deliveryLogOn(database.sql, {
    async query(sql, values) {
      const args = values.map((value) => typeof value === "number" ? BigInt(value) : value);
      return (await database.read({ sql, args })).map(({ row }) => row);
    },
    // A server caps its replies at 10 MB by default, and an error has up to 2000 characters.
    maxErrors: async () => (await database.ready()).location.kind === "remote" ? 1000 : 25_000,
  });
}
