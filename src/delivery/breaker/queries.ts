import { type Sql, sql } from "../../storage/sql/template.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import { targetDigest } from "../../storage/contract/keys.ts";
import type { Instant } from "../../util/instant.ts";
import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { dueSince } from "../../storage/sql/fragments.ts";
import { text } from "../../storage/sql/columns.ts";

/** How many rows are read from the end of a queue. */
const SCANNED_ROWS = 1000;

/** How many deliveries of all receivers `newestOutcomes` reads. */
const SCANNED_FOR_SUCCESSES = 10_000;

/** Other workers may hold some of them. */
const CANDIDATES = 10;

/** A receiver, or one of its fan-out targets. */
export interface Destination {
  readonly receiverKey: string;
  /** Empty if the receiver has no targets. */
  readonly target: string;
}

/** The status of a delivery that awaits a retry, or has succeeded. */
export type StoredOutcome = "failed" | "succeeded";

/** A destination's owed deliveries, as an index holds them. */
interface Queue {
  /** A row source of `delivery`. */
  readonly source: Sql;
  readonly availableAt: Sql;
}

/** The reads of the option `circuitBreaker`. They run only after a destination has failed. */
export function breakerQueries(runner: Runner) {
  const db = runner.dialect;

  function queueOf({ receiverKey, target }: Destination): Queue {
    if (target !== "") {
      return { source: db.owedToTarget(receiverKey, targetDigest(target)), availableAt: db.targetQueueAt("delivery") };
    }
    return {
      source: sql`${db.owed} and delivery.receiver_key = ${receiverKey} and delivery.target = ${target}`,
      availableAt: db.queueAt("delivery"),
    };
  }

  return {
    /**
     * Lists the ids of a few due deliveries: untried ones first, and then the newest first. It reads only the last
     * 1,000 due rows of the queue, and omits those that wait for their ordering key. They may be claimed already.
     */
    async newestDue(destination: Destination, now?: Instant, within?: StorageTransaction): Promise<string[]> {
      const { source, availableAt } = queueOf(destination);
      const rows = await new Reader(runner, "find a trial delivery", "relay", within).rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select delivery.id, delivery.receiver_key, delivery.order_key, delivery.status,
                ${dueSince("delivery")} as due_since
              from ${source}
                and ${availableAt} <= ${db.clock(now)}
              order by ${availableAt} desc, delivery.id desc
              limit ${SCANNED_ROWS}
            ) due
            where due.order_key is null or due.id = ${db.nextOfKey("due")}
            order by due.status = 'pending' desc, due.due_since desc, due.id desc
            limit ${CANDIDATES}`,
        columns: { id: text("due.id") },
      });
      return rows.map(({ id }) => id);
    },

    /**
     * Counts the owed deliveries whose last attempt failed, up to `limit`, among the last 1,000 of the queue.
     *
     * Reads from the end of the queue, because a failure moves its delivery there.
     */
    async countFailing(destination: Destination, limit: number, within?: StorageTransaction): Promise<number> {
      const { source, availableAt } = queueOf(destination);
      const rows = await new Reader(runner, "count failing deliveries", "relay", within).rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from (
              select delivery.id, delivery.status
              from ${source}
              order by ${availableAt} desc, delivery.id desc
              limit ${SCANNED_ROWS}
            ) queued
            where queued.status = 'failed'
            limit ${limit}`,
        columns: { id: text("queued.id") },
      });
      return rows.length;
    },

    /**
     * Lists the outcomes of the newest deliveries that are failing or have succeeded, newest first. It finds failures
     * among the last 1,000 rows of the queue, and successes among the outbox's newest 10,000 deliveries.
     *
     * Successes have no index by receiver, so they are scanned, which takes several milliseconds.
     */
    async newestOutcomes(
      destination: Destination,
      limit: number,
      within?: StorageTransaction,
    ): Promise<StoredOutcome[]> {
      const { source, availableAt } = queueOf(destination);
      const fields = sql`delivery.id, delivery.status, ${dueSince("delivery")} as due_since`;
      const rows = await new Reader(runner, "read the newest outcomes", "relay", within).rows({
        sql: (columns) =>
          sql`
            with end_of_queue as (
              select ${fields}
              from ${source}
              order by ${availableAt} desc, delivery.id desc
              limit ${SCANNED_ROWS}
            ),
            newest_of_outbox as (
              select ${fields}, delivery.receiver_key, delivery.target
              from ${db.search({ by: "scan" }, sql`true`).source}
              order by delivery.id desc
              limit ${SCANNED_FOR_SUCCESSES}
            ),
            tried as (
              select id, status, due_since
              from end_of_queue
              where status = 'failed'
              union all
              select id, status, due_since
              from newest_of_outbox
              where status = 'succeeded'
                and receiver_key = ${destination.receiverKey}
                and target = ${destination.target}
            )
            select ${columns}
            from tried
            order by tried.due_since desc, tried.id desc
            limit ${limit}`,
        columns: { status: text<StoredOutcome>("tried.status") },
      });
      return rows.map(({ status }) => status);
    },
  };
}
