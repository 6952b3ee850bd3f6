import type { StorageHeartbeats } from "../heartbeats.ts";
import type { Database } from "./connection/database.ts";

/** `StorageHeartbeats` on SQLite. */
export function sqliteHeartbeats<Tx>(database: Database<Tx>): StorageHeartbeats {
  return {
    async write(worker, report, keepMs, now) {
      await database.write([
        { sql: database.sql.expireHeartbeats, args: [BigInt(keepMs), now ?? null] },
        { sql: database.sql.writeHeartbeat, args: [worker, report, now ?? null] },
      ]);
    },
    async remove(worker) {
      await database.write([{ sql: database.sql.removeHeartbeat, args: [worker] }]);
    },
    async read(now) {
      if ((await database.read({ sql: database.sql.hasHeartbeats, args: [] })).length === 0) return null;
      const rows = await database.read({ sql: database.sql.readHeartbeats, args: [now ?? null] });
      return rows.map(({ row }) => JSON.parse(String(row)));
    },
  };
}
