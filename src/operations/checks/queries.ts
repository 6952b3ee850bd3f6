import type { DatabaseFacts, TableLock } from "../../storage/sql/backend_queries/reads.ts";
import type { AnnouncedReceiver } from "../../storage/contract/applications.ts";
import type { Runner } from "../../storage/sql/runner.ts";
import type { Instant } from "../../util/instant.ts";
import { Reader } from "../../storage/sql/reader.ts";
import { type Sql, sql } from "../../storage/sql/template.ts";
import { eventColumnOf } from "../../storage/sql/fragments.ts";
import { instant, integer, nullable, text } from "../../storage/sql/columns.ts";

/** The number of owed deliveries of one receiver and event. */
export interface OwedCount {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** Null when the event was deleted by hand. */
  readonly eventName: string | null;
  /** The number of owed deliveries. */
  readonly deliveries: number;
}

/** The facts that `checkOutbox` evaluates. */
export interface Inspection extends DatabaseFacts {
  /** Owed counts, ordered by receiver key and event name. Reads only owed rows. */
  readonly owed: readonly OwedCount[];
  /** All announced receivers, ordered by key and app. */
  readonly announced: readonly AnnouncedReceiver[];
}

/** Examines the database for `checkOutbox`. */
export function checkQueries(runner: Runner) {
  return {
    /** Collects facts for `checkOutbox`. Read-only, never waits for a lock, and requires all migrations. */
    async inspect(now?: Instant): Promise<Inspection> {
      const facts = await runner.reads.inspect(now);
      return { ...facts, ...facts.canReadQueues ? await inspectReceivers(runner) : { owed: [], announced: [] } };
    },

    /** Lists the locked tables without waiting for them. Works before migrating. SQLite has no such locks. */
    tableLocks(): Promise<TableLock[]> {
      return runner.reads.tableLocks();
    },

    /**
     * Sends a test notification that relays ignore, and returns whether it arrived in time. Returns null if the backend
     * does not notify through the database.
     */
    receivesNotifications(withinMs: number): Promise<boolean | null> {
      return runner.reads.receivesNotifications(withinMs);
    },
  };
}

/** Fails if a table, column or index that it reads is missing. */
async function inspectReceivers(runner: Runner): Promise<Pick<Inspection, "owed" | "announced">> {
  const db = runner.dialect;
  const reader = new Reader(runner, "inspect the database");
  const withEventNames = (source: Sql): Sql =>
    sql`
        select delivery.receiver_key, ${eventColumnOf(db, "delivery", "name")} as event_name
        from ${source}`;
  // Counts the owed deliveries by receiver and event name.
  const owedCounts = await reader.rows({
    sql: (columns) =>
      sql`
          select ${columns}
          from (${db.perReceiver("owed", withEventNames)}) per_receiver
          group by per_receiver.receiver_key, per_receiver.event_name
          order by per_receiver.receiver_key, per_receiver.event_name`,
    columns: {
      receiverKey: text("per_receiver.receiver_key"),
      eventName: nullable(text("per_receiver.event_name")),
      deliveries: integer("count(*)"),
    },
  });
  // Lists which releases of which applications have registered each receiver.
  const announced = await reader.rows({
    sql: (columns) =>
      sql`
          select ${columns}
          from ${db.table("receivers")} receiver
          order by receiver.receiver_key, receiver.app, receiver.release`,
    columns: {
      receiverKey: text("receiver.receiver_key"),
      app: text("receiver.app"),
      release: text("receiver.release"),
      lastSeen: instant("receiver.last_seen"),
    },
  });
  return { owed: owedCounts, announced };
}
