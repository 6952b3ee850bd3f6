import type { StorageHeartbeats } from "../heartbeats.ts";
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
    read: (now) =>
      ifReadable(async () => {
        const rows = await new Reader(runner, "read the heartbeats").rows(
          [text("d.worker"), instant(runner.dialect.clock(now)), instant("d.seen_at"), text("d.report")],
          sql`from ${runner.dialect.inKeyOrder("heartbeats")} order by d.worker`,
        );
        return rows.map(([worker, at, seenAt, report]) => ({ worker, ageMs: Number((at - seenAt) / 1000n), report }));
      }),
  };
}
