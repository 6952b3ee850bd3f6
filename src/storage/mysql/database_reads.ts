import { clock, escapedSql } from "./escaped_sql.ts";
import type { Connections } from "./connection/connections.ts";
import { type DatabaseFacts, type DatabaseReads, MAX_ERRORS, type TableLock } from "../sql/backend_queries/reads.ts";
import type { MysqlSession } from "./session.ts";
import type { Instant } from "../../util/instant.ts";
import { select } from "./select.ts";
import { flag, instant, json, text } from "../sql/columns.ts";
import { missingObjects } from "./inspect.ts";
import { mysqlMigrations } from "./migrations/migrator.ts";
import { OWN_DATABASE } from "./own_database.ts";
import { tableLocks } from "./table_locks.ts";
import type { FailureRecord } from "../contract/failures.ts";
import { deliveriesOfEvents, listedDeliveries } from "./statements/fragments/lists.ts";
import { ACCESS_TO_TABLE_DENIED, errnoOf, NO_SUCH_TABLE } from "./drivers/errors.ts";
import { MigrationsMissing } from "../../errors.ts";

/** Implements `DatabaseReads`. */
export function mysqlReads(connections: Connections): DatabaseReads {
  const { tables } = connections;
  const onWorkPool = (what: string): MysqlSession => connections.session(what, "work");
  return {
    /** The fields about vacuum and notifications apply only to Postgres. */
    async inspect(now?: Instant): Promise<DatabaseFacts> {
      const session = onWorkPool("inspect the database");
      const [server] = await select(session, {
        sql: (columns) => escapedSql`select ${columns}`,
        columns: { now: instant(clock(now)), hasBinaryLog: flag("@@log_bin") },
      });
      const missing = await missingObjects(session, tables, mysqlMigrations(tables.prefix));
      return {
        now: server!.now,
        missing,
        invalidIndexes: [],
        logsXa: server!.hasBinaryLog,
        heldSnapshots: null,
        bloat: null,
        notifyQueueUsage: null,
        canReadQueues: missing.length === 0,
      };
    },

    async tableLocks(): Promise<TableLock[]> {
      return await tableLocks(onWorkPool("inspect the database"), tables.prefix);
    },

    async namespaces(): Promise<string[]> {
      const rows = await select(onWorkPool("inspect the database"), {
        sql: (columns) =>
          escapedSql`select ${columns} from information_schema.tables where table_schema = ${OWN_DATABASE}`,
        columns: { table: text("table_name") },
      });
      return rows.flatMap(({ table }) => /^(\w*)migrations_additive$/.exec(table)?.[1] ?? []);
    },

    /** MySQL has no notification channel to test. */
    receivesNotifications(_withinMs: number): Promise<boolean | null> {
      return Promise.resolve(null);
    },

    async failuresOfEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
      const deliveries = deliveryId === undefined
        ? deliveriesOfEvents(tables, "delivery", [eventId])
        : listedDeliveries(tables, "delivery", [deliveryId]);
      const rows = await select(onWorkPool("read failed attempts"), {
        sql: (columns) =>
          escapedSql`
        select ${columns}
        from ${deliveries}
        where delivery.event_id = ${eventId} and delivery.failures is not null`,
        columns: { id: text("delivery.id"), failures: json<FailureRecord[]>("delivery.failures") },
      });
      return new Map(rows.map(({ id, failures }) => [id, failures]));
    },

    async ifHeartbeatsReadable<R>(read: () => Promise<R>): Promise<R | null> {
      try {
        return await read();
      } catch (error) {
        const errno = errnoOf(error);
        if (error instanceof MigrationsMissing || errno === NO_SUCH_TABLE || errno === ACCESS_TO_TABLE_DENIED) {
          return null;
        }
        throw error;
      }
    },

    maxErrors: () => Promise.resolve(MAX_ERRORS),
  };
}
