import type { StorageHeartbeats } from "../contract/heartbeats.ts";
import { instant, text } from "./columns.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { sql } from "./template.ts";

/** Runs `read`, or returns null if the table of heartbeats is missing or may not be read. */
type HeartbeatGuard = <R>(read: () => Promise<R>) => Promise<R | null>;

/** Implements `StorageHeartbeats`. */
export function heartbeatsOn(runner: Runner, ifReadable: HeartbeatGuard): StorageHeartbeats {
  return {
    async write(worker, report, keepMs, now) {
      await runner.on("write a heartbeat").run("writeHeartbeat", { worker, report, keepMs, now });
    },
    async remove(worker) {
      await runner.on("remove a heartbeat").run("removeHeartbeat", { worker });
    },
    /** Reads every heartbeat. Ages come from the database's clock, so the workers' clocks do not matter. */
    read: (now) =>
      ifReadable(async () => {
        const db = runner.dialect;
        const heartbeats = await new Reader(runner, "read the heartbeats").rows({
          sql: (columns) =>
            sql`
              select ${columns}
              from ${db.inKeyOrder("heartbeats", "heartbeat")}
              order by heartbeat.worker`,
          columns: {
            worker: text("heartbeat.worker"),
            readAt: instant(db.clock(now)),
            seenAt: instant("heartbeat.seen_at"),
            report: text("heartbeat.report"),
          },
        });
        return heartbeats.map(({ worker, readAt, seenAt, report }) => ({
          worker,
          ageMs: Number((readAt - seenAt) / 1000n),
          report,
        }));
      }),
  };
}
