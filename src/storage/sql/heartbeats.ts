import type { StorageHeartbeats } from "../heartbeats.ts";
import type { Columns, Runner } from "./runner.ts";

/** Runs `read`, or returns null if the table of heartbeats is missing or may not be read. */
type HeartbeatGuard = (read: () => Promise<readonly Columns[]>) => Promise<readonly Columns[] | null>;

/** Implements `StorageHeartbeats`. */
export function heartbeatsOn(runner: Runner, ifReadable: HeartbeatGuard): StorageHeartbeats {
  return {
    async write(worker, report, keepMs, now) {
      await runner.on("write a heartbeat").values("writeHeartbeat", worker, report, keepMs, now);
    },
    async remove(worker) {
      await runner.on("remove a heartbeat").values("removeHeartbeat", worker);
    },
    async read(now) {
      const rows = await ifReadable(() => runner.on("read the heartbeats").rows("readHeartbeats", now));
      return rows &&
        rows.map(([worker, age, report]) => ({ worker: String(worker), ageMs: Number(age), report: String(report) }));
    },
  };
}
