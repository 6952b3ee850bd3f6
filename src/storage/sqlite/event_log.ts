import type { StorageEventLog } from "../event_log.ts";
import { eventHeaderOf, jsonOrNull } from "../sql/event_log.ts";
import type { Status } from "../states.ts";
import type { Database } from "./connection/database.ts";
import { arrayOf } from "./rows.ts";
import { deliveriesText, idsText } from "./values.ts";

/** The event log on SQLite. */
export function sqliteEventLog(database: Database<unknown>): StorageEventLog {
  return {
    async windowEnd({ above, below, order }, size) {
      const rows = await database.read({ sql: database.sql.windowEnd(order), args: [above, below, BigInt(size - 1)] });
      return rows.map(({ row }) => String(row));
    },

    async correlatedIds(correlationId, limit) {
      const rows = await database.read({ sql: database.sql.correlatedIds, args: [correlationId, BigInt(limit)] });
      return rows.map(({ row }) => String(row));
    },

    async headers({ above, below, order }, match, limit) {
      const filters = [jsonOrNull(match.ids), jsonOrNull(match.names), match.key ?? null, match.correlationId ?? null];
      const args = [above, below, ...filters, match.occurredSince ?? null, match.occurredUntil ?? null, BigInt(limit)];
      const rows = await database.read({ sql: database.sql.eventHeaders(order, match.ids !== undefined), args });
      return rows.map((row) => eventHeaderOf(arrayOf(row), (column) => BigInt(String(column))));
    },

    async backlog(receiverKey, limit, now) {
      const args = [receiverKey, now ?? null, BigInt(limit)];
      const [row] = await database.read({ sql: database.sql.countBacklog, args });
      return Number(row!.row);
    },

    async countByStatus({ receiverKeys, target = null, eventIds, eventName = null, deliveryIds }, now) {
      const ids = deliveryIds === undefined ? null : idsText(deliveryIds);
      const sql = database.sql.countByStatus({ eventIds: eventIds !== undefined, deliveryIds: ids !== null });
      const args = [now ?? null, jsonOrNull(receiverKeys), jsonOrNull(eventIds), eventName, ids, target];
      return (await database.read({ sql, args })).map((row) => arrayOf(row) as [Status, number]);
    },

    async addMissing(deliveries, now) {
      const args = [deliveriesText(deliveries), now ?? null];
      const [added] = await database.write([{ sql: database.sql.appendMissing, args }]);
      return added!.length;
    },
  };
}
