import type { StorageHeartbeats } from "../heartbeats.ts";
import type { Connections } from "./connection/connections.ts";
import { codeOf, isMissingSchema } from "./drivers/errors.ts";
import { stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";

const INSUFFICIENT_PRIVILEGE = "42501";

/** `StorageHeartbeats` on Postgres. Writes use the relay pools, which hung receivers cannot fill. */
export function postgresHeartbeats(connections: Connections<unknown>, statements: Statements): StorageHeartbeats {
  return {
    async write(worker, report, keepMs, now) {
      const parameters = [worker, report, String(keepMs), stampOrNull(now)];
      await connections.hot("write a heartbeat", statements.writeHeartbeat, parameters, "asynchronous");
    },
    async remove(worker) {
      await connections.hot("remove a heartbeat", statements.removeHeartbeat, [worker], "asynchronous");
    },
    async read(now) {
      try {
        const rows = await connections.cold("read the heartbeats", statements.readHeartbeats, [stampOrNull(now)]);
        return rows.map(([worker, age, report]) => ({
          worker: String(worker),
          ageMs: Number(age),
          report: String(report),
        }));
      } catch (error) {
        if (isMissingSchema(error) || codeOf(error) === INSUFFICIENT_PRIVILEGE) return null;
        throw error;
      }
    },
  };
}
