import type { Runner } from "../runner.ts";
import type { Instant } from "../../../util/instant.ts";
import { Reader } from "../reader.ts";
import { sql } from "../template.ts";
import { instant, text } from "../columns.ts";

/** The latest heartbeat of a relay or consumer. */
export interface HeartbeatRecord {
  /** The worker id plus a nonce that changes on each start. */
  readonly worker: string;
  /** Milliseconds since it was written. */
  readonly ageMs: number;
  /** The worker's report, as JSON text. */
  readonly report: string;
}

/**
 * One row per running worker tells operators and eager delivery which workers are alive. Delivery works without them.
 */
export function heartbeatQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /** Replaces the worker's heartbeat, and deletes others that are older than `keepMs`. */
    async write(worker: string, report: string, keepMs: number, now?: Instant): Promise<void> {
      await runner.on("write a heartbeat").run("writeHeartbeat", { worker, report, keepMs, now });
    },

    /** Deletes the worker's heartbeat. */
    async remove(worker: string): Promise<void> {
      await runner.on("remove a heartbeat").run("removeHeartbeat", { worker });
    },

    /**
     * Returns all heartbeats, ordered by worker; null if the table is missing or this role may not read it.
     *
     * Ages come from the database's clock, so the workers' clocks do not matter.
     */
    read(now?: Instant): Promise<HeartbeatRecord[] | null> {
      return runner.reads.ifHeartbeatsReadable(async () => {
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
      });
    },
  };
}
