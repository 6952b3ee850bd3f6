import type { StorageDeliveryLog } from "../delivery_log.ts";
import { deliveryLogOn } from "../sql/delivery_log.ts";
import type { Connections } from "./connection/connections.ts";
import { stamp } from "./rows.ts";
import { withSettings } from "./run_transaction.ts";
import type { Statements } from "./statements/statements.ts";

const OPERATION = "search deliveries";

/** The delivery log on Postgres. */
export function postgresDeliveryLog(connections: Connections<unknown>, statements: Statements): StorageDeliveryLog {
  return deliveryLogOn(statements, {
    async query(statement, values, scansTable) {
      const args = values.map((value) => typeof value === "bigint" ? stamp(value) : value);
      // Only an index scan stops at the limit, and stale statistics would make the planner sort instead.
      const rows = scansTable
        ? await connections.cold(OPERATION, statement, args)
        : await withSettings(connections, statements.byIndexes, OPERATION, (run) => run(statement, args));
      return rows.map(([json]) => json);
    },
    maxErrors: () => Promise.resolve(25_000),
  });
}
