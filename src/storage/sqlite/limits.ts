import type { StorageLimits } from "../limits.ts";
import { limitRecordsText, limitUsageOf } from "../shared/limit_usage.ts";
import type { Database } from "./connection/database.ts";
import { SqliteTransaction } from "./transaction.ts";

/** `StorageLimits` on SQLite. */
export function sqliteLimits<Tx>(database: Database<Tx>): StorageLimits {
  return {
    async read(receivers, now, within) {
      const query = { sql: database.sql.readLimits, args: [JSON.stringify(receivers), now ?? null] };
      const rows = within ? (await SqliteTransaction.of(within).run([query]))[0]! : await database.read(query);
      return rows.map(({ row }) => limitUsageOf(row));
    },
    async compareAndSet({ receiverKey, version, holders, starts }, within) {
      const args = [receiverKey, BigInt(version), JSON.stringify(holders), JSON.stringify(starts)];
      const statements = [{ sql: database.sql.writeLimits, args }];
      const [rows] = await (within ? SqliteTransaction.of(within).run(statements) : database.write(statements));
      return rows!.length > 0;
    },
    async compareAndSetAll(records, within) {
      const statements = [{ sql: database.sql.writeTargetLimits, args: [limitRecordsText(records)] }];
      const [rows] = await (within ? SqliteTransaction.of(within).run(statements) : database.write(statements));
      return new Set(rows!.map(({ row }) => String(row)));
    },
  };
}
