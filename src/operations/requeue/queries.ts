import type { Runner } from "../../storage/sql/runner.ts";
import type { Instant } from "../../util/instant.ts";
import { sql } from "../../storage/sql/template.ts";
import type { RetryableRecord } from "../../storage/sql/queries/delivery_pages.ts";
import { isDeliveryId } from "../../storage/contract/keys.ts";
import { hasNoLiveLease } from "../../storage/sql/fragments.ts";

/** Changes the deliveries that an operator has selected. Each method returns how many it changed. */
export function requeueQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /** Makes dead rows owed and due now. Resets attempts, lapses and error, and keeps the attempt limit. */
    requeue(deliveryIds: readonly string[], now?: Instant): Promise<number> {
      return runner.writes.update("requeue deliveries", {
        table: "deliveries",
        ids: deliveryIds,
        where: sql`delivery.status = 'dead'`,
        // Keeps `claimed_at`: the next claim must exceed it, or a late settlement of the previous claim could pass the
        // fence.
        set: {
          status: "pending",
          attempts: 0,
          lapses: 0,
          last_error: null,
          due_at: null,
          available_at: db.clock(now),
          owed_since: db.clock(now),
          claimed_by: null,
          leased_until: null,
          passed_at: null,
          completed_at: null,
        },
        locksEvents: true,
        ifLocked: "wait",
      });
    },

    /**
     * Makes waiting rows due now, and lowers a later `due_at` to now. Skips rows that are leased, settled or due, and
     * those whose `availableAt` has changed since it was read.
     */
    retry(rows: readonly Pick<RetryableRecord, "id" | "availableAt">[], now?: Instant): Promise<number> {
      const currentTime = db.clock(now);
      const idAndTime = db.concat(sql`delivery.id`, sql`${" "}`, db.micros("delivery.available_at"));
      const seen = rows.filter(({ id }) => isDeliveryId(id)).map(({ id, availableAt }) =>
        `${BigInt(id)} ${availableAt}`
      );
      return runner.writes.update("retry deliveries", {
        table: "deliveries",
        ids: rows.map(({ id }) => id),
        // A row that is not due has a live lease if it was claimed early or waits in a task queue.
        where: sql`delivery.completed_at is null
          and delivery.available_at > ${currentTime}
          and ${hasNoLiveLease(db, "delivery", now)}
          and ${db.isOneOf(idAndTime, seen)}`,
        set: {
          // Recent enough that no relay's claim cursor skips it.
          available_at: currentTime,
          due_at: sql`case when delivery.due_at > ${currentTime} then ${currentTime} else delivery.due_at end`,
        },
        // A locked row is running or being cancelled.
        ifLocked: "skip",
      });
    },

    /**
     * Cancels dead and orphaned rows. Adds `note` to `last_error` as a new line, and sets `passed_at`, which tells a
     * dismissed row from other cancelled ones.
     */
    dismiss(deliveryIds: readonly string[], note: string, now?: Instant): Promise<number> {
      return runner.writes.update("dismiss deliveries", {
        table: "deliveries",
        ids: deliveryIds,
        where: sql`delivery.status in ('dead', 'orphaned')`,
        set: {
          status: "cancelled",
          passed_at: db.clock(now),
          completed_at: db.clock(now),
          last_error: sql`coalesce(${db.concat(sql`delivery.last_error`, sql`${`\n${note}`}`)}, ${note})`,
        },
        // A locked row is being reopened, erased or pruned.
        ifLocked: "skip",
      });
    },
  };
}
