import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import type { Now } from "../../storage/sql/backend_queries/query.ts";
import { raw, type Sql, sql } from "../../storage/sql/template.ts";
import type { Instant } from "../../util/instant.ts";
import { eventColumnOf } from "../../storage/sql/fragments.ts";
import { integer, text } from "../../storage/sql/columns.ts";
import type { Fence } from "../../storage/contract/settlement.ts";
import { isDeliveryId } from "../../storage/contract/keys.ts";

/** How many due deliveries of a receiver `waitingQueries` examines, and how many that are not due. */
export const EXAMINED_ROWS = 1000;

/** Owed deliveries of one version of an event. */
export interface OwedVersion {
  readonly eventName: string;
  readonly version: number;
  readonly deliveries: number;
}

/** The delivery that another with the same ordering key waits for. */
export interface Predecessor {
  /** The delivery's id, in digits. */
  readonly id: string;
  /** Whether it is dead, and so blocks the key until an operator acts. */
  readonly isDead: boolean;
}

/** Explains why a delivery waits, although its status looks ordinary. */
export function waitingQueries(runner: Runner) {
  const db = runner.dialect;
  const reader = new Reader(runner, "find waiting work", "background");
  // Relays send this read, and must not wait for the connections that handlers hold.
  const taskReader = (): Reader => new Reader(runner, "find waiting tasks", "relay");

  /** The start of one part of a receiver's queue. Postponed deliveries and enqueued tasks are in the later part. */
  function firstRows(receiverKey: string, part: "due" | "later", now: Now): Sql {
    return sql`
      select delivery.id, delivery.event_id, delivery.available_at, delivery.leased_until, delivery.claimed_by
      from ${db.owed}
        and delivery.receiver_key = ${receiverKey}
        and ${db.queueAt("delivery")} ${raw(part === "due" ? "<=" : ">")} ${db.clock(now)}
      order by ${db.queueAt("delivery")}, delivery.id
      limit ${EXAMINED_ROWS}`;
  }

  function examinedRows(receiverKey: string, now: Now): Sql {
    return sql`
      select * from (${firstRows(receiverKey, "due", now)}) due
      union all
      select * from (${firstRows(receiverKey, "later", now)}) later`;
  }

  return {
    /** Counts the receiver's examined deliveries by event and version. */
    owedVersions(receiverKey: string, now?: Instant): Promise<OwedVersion[]> {
      return reader.rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select ${eventColumnOf(db, "examined", "name")} as event_name,
                ${eventColumnOf(db, "examined", "version")} as version
              from (${examinedRows(receiverKey, now)}) examined
            ) waiting
            where waiting.event_name is not null
            group by waiting.event_name, waiting.version
            order by waiting.event_name, waiting.version`,
        columns: {
          eventName: text("waiting.event_name"),
          version: integer("waiting.version"),
          deliveries: integer("count(*)"),
        },
      });
    },

    /** The oldest examined delivery that waits in a task queue, even if its lease has lapsed, or null. */
    async oldestTask(receiverKey: string, now?: Instant): Promise<Pick<Fence, "id" | "claimedBy"> | null> {
      const [oldest] = await taskReader().rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (${examinedRows(receiverKey, now)}) task
            where task.available_at = task.leased_until
            order by task.id
            limit 1`,
        columns: { id: text("task.id"), claimedBy: text("task.claimed_by") },
      });
      return oldest ?? null;
    },

    /**
     * Finds the delivery of the same ordering key that an owed delivery waits for. That is a dead one, if there is one
     * and `blocksOnDead` is set. Otherwise it is the key's leased delivery, or its first owed one.
     */
    async predecessor(deliveryId: string, blocksOnDead: boolean): Promise<Predecessor | null> {
      if (!isDeliveryId(deliveryId)) return null;
      const [ahead] = await runner.on("read the backlog").run("predecessor", { deliveryId });
      if (ahead === undefined) return null;
      if (blocksOnDead && ahead.deadId !== null) return { id: ahead.deadId, isDead: true };
      return ahead.candidateId === null ? null : { id: ahead.candidateId, isDead: false };
    },
  };
}
