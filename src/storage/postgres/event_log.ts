import type { StorageEventLog } from "../event_log.ts";
import { eventHeaderOf, jsonOrNull } from "../sql/event_log.ts";
import type { Status } from "../states.ts";
import type { Connections } from "./connection/connections.ts";
import { addMissing } from "./reopen.ts";
import { instant, stampOrNull } from "./rows.ts";
import { runWrite } from "./run_transaction.ts";
import type { Statements } from "./statements/statements.ts";

/** The event log on Postgres. */
export function postgresEventLog(connections: Connections<unknown>, statements: Statements): StorageEventLog {
  return {
    async windowEnd({ above, below, order }, size) {
      const rows = await connections.cold("find events", statements.windowEnd(order), [above, below, size - 1]);
      return rows.map(([id]) => String(id));
    },

    async correlatedIds(correlationId, limit) {
      const rows = await connections.cold("find events", statements.correlatedIds, [correlationId, limit]);
      return rows.map(([id]) => String(id));
    },

    async headers({ above, below, order }, match, limit) {
      const filters = [jsonOrNull(match.ids), jsonOrNull(match.names), match.key ?? null, match.correlationId ?? null];
      const times = [stampOrNull(match.occurredSince), stampOrNull(match.occurredUntil)];
      const parameters = [above, below, ...filters, ...times, limit];
      const rows = await connections.cold("find events", statements.eventHeaders(order), parameters);
      return rows.map((row) => eventHeaderOf(row, instant));
    },

    async backlog(receiverKey, limit, now) {
      const parameters = [receiverKey, limit, stampOrNull(now)];
      const [row] = await connections.cold("count deliveries", statements.countBacklog, parameters);
      return Number(row![0]);
    },

    async countByStatus({ receiverKeys, target = null, eventIds, eventName = null, deliveryIds }, now) {
      const filters = [jsonOrNull(receiverKeys), jsonOrNull(eventIds), eventName, jsonOrNull(deliveryIds)];
      const rows = await connections.cold("count deliveries", statements.countByStatus, [
        ...filters,
        stampOrNull(now),
        target,
      ]);
      return rows.map(([status, count]) => [status as Status, Number(count)]);
    },

    addMissing(deliveries, now) {
      return runWrite(connections, "add deliveries", (on) => addMissing(on, statements, deliveries, now));
    },
  };
}
