import type { Fence } from "../../storage/contract/settlement.ts";
import type { Instant } from "../../util/instant.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { type Sql, sql, when } from "../../storage/sql/template.ts";
import { instant, nullable, text } from "../../storage/sql/columns.ts";

/** A delivery that waits in a task queue. */
export interface QueuedTask {
  /** The claim under which it was last enqueued. */
  readonly fence: Fence;
  readonly leasedUntil: Instant;
  readonly owedSince: Instant;
  readonly dueAt: Instant | null;
}

/** A page of `queuedTasks`. */
export interface QueuedTaskPage {
  /** Only those whose lease ends at this time or earlier. */
  readonly endingBy: Instant;
  /** The last of the previous page. */
  readonly after?: QueuedTask;
  readonly limit: number;
}

/** Finds the deliveries that wait in a task queue. */
export function taskQueries(runner: Runner) {
  const db = runner.dialect;
  // Relays send these reads, and must not wait for the connections that handlers hold.
  const taskReader = (): Reader => new Reader(runner, "find waiting tasks", "relay");

  /** A row source. Omits a scheduled row that runs early, under a lease that happens to end when it is due. */
  function queuedTasksOf(receiverKey: string): Sql {
    return sql`${db.owed}
      and delivery.receiver_key = ${receiverKey}
      and delivery.available_at = delivery.leased_until
      and (delivery.due_at is null or delivery.due_at <> delivery.available_at)`;
  }

  function isAfter({ leasedUntil, fence }: QueuedTask): Sql {
    const queueAt = db.queueAt("delivery");
    return sql`${queueAt} >= ${leasedUntil} and (${queueAt} > ${leasedUntil} or delivery.id > ${db.rowId(fence.id)})`;
  }

  return {
    /** The receiver's deliveries that wait in a task queue, sorted by the end of their lease and then by id. */
    async queuedTasks(receiverKey: string, { endingBy, after, limit }: QueuedTaskPage): Promise<QueuedTask[]> {
      const queueAt = db.queueAt("delivery");
      const rows = await taskReader().rows({
        sql: (columns) =>
          sql`
            select ${columns}
            from ${queuedTasksOf(receiverKey)}
              and ${queueAt} <= ${endingBy}
              and ${when(after, isAfter)}
            order by ${queueAt}, delivery.id
            limit ${limit}`,
        columns: {
          id: text("delivery.id"),
          claimedBy: text("delivery.claimed_by"),
          claimedAt: instant("delivery.claimed_at"),
          leasedUntil: instant("delivery.leased_until"),
          owedSince: instant("delivery.owed_since"),
          dueAt: nullable(instant("delivery.due_at")),
        },
      });
      return rows.map(({ id, claimedBy, claimedAt, ...times }) => ({ fence: { id, claimedBy, claimedAt }, ...times }));
    },

    /** The lowest id among the queued tasks of each target, in ascending order. Reads all that the receiver is owed. */
    oldestTaskOfEachTarget(receiverKey: string): Promise<{ readonly id: string; readonly target: string }[]> {
      const target = db.grouped("delivery.target");
      return taskReader().rows({
        sql: (columns) =>
          sql`select ${columns} from ${queuedTasksOf(receiverKey)} group by ${target.key} order by min(delivery.id)`,
        columns: { id: text("min(delivery.id)"), target: text(target.value) },
      });
    },

    /** The database's time. */
    async clock(): Promise<Instant> {
      const [row] = await taskReader().rows({
        sql: (columns) => sql`select ${columns}`,
        columns: { now: instant(db.clock(undefined)) },
      });
      return row!.now;
    },
  };
}
