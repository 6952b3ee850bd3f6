import type { Runner } from "../runner.ts";
import type { Instant } from "../../../util/instant.ts";
import type { StorageTransaction } from "../../contract/transaction.ts";
import type { DeliveryRecord } from "../../contract/records.ts";
import { Reader } from "../reader.ts";
import { sql } from "../template.ts";
import { isOfReceiver } from "../fragments.ts";
import { nullable, text } from "../columns.ts";
import type { Status } from "../../contract/states.ts";

/** Cancels deliveries, for an operator or for the router; see `sql/cancellation.ts`. */
export function cancellationQueries(runner: Runner) {
  const db = runner.dialect;

  return {
    /**
     * Cancels owed, dead and orphaned rows, except those that `within` is delivering, and stores `reason` in `last_error`.
     * A claimed or locked row keeps its claim and gets a request instead, which makes the call take about 250 ms. Never
     * waits for a row lock. A late outcome for a lapsed claim is reported as lost.
     *
     * @returns the ids of the rows that were cancelled or got a request
     */
    cancel(
      deliveryIds: readonly string[],
      reason: string,
      now?: Instant,
      within?: StorageTransaction,
    ): Promise<string[]> {
      return runner.writes.cancel(deliveryIds, reason, now, within);
    },

    /** Returns the deliveries of these events that have not succeeded, or only those to one receiver. */
    unsuccessful(
      eventIds: readonly string[],
      within: StorageTransaction,
      receiverKey?: string,
    ): Promise<Pick<DeliveryRecord, "id" | "eventId" | "receiverKey" | "target" | "status" | "lastError">[]> {
      return new Reader(runner, "find deliveries to cancel", "work", within).rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${db.unsuccessful({ eventIds: [...new Set(eventIds)] })}
              and delivery.status <> 'succeeded'
              and ${isOfReceiver("delivery", receiverKey)}`,
        columns: {
          id: text("delivery.id"),
          eventId: text("delivery.event_id"),
          receiverKey: text("delivery.receiver_key"),
          target: text("delivery.target"),
          status: text<Status>("delivery.status"),
          lastError: nullable(text("delivery.last_error")),
        },
      });
    },
  };
}
