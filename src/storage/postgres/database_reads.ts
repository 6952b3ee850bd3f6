import type { Runner } from "../sql/runner.ts";
import type { Connections } from "./connection/connections.ts";
import type { Statements } from "./statements/statements.ts";
import { type DatabaseFacts, type DatabaseReads, MAX_ERRORS, type TableLock } from "../sql/backend_queries/reads.ts";
import type { Instant } from "../../util/instant.ts";
import { inspect, receivesNotifications } from "./inspect.ts";
import { migrationsOf } from "./migrations/migrations.ts";
import { tableLocks } from "./table_locks.ts";
import { channelOf } from "./identifiers.ts";
import type { FailureRecord } from "../contract/failures.ts";
import type { Run } from "./drivers/client.ts";
import { query } from "./statements/statement.ts";
import { codeOf, isMissingSchema } from "./drivers/errors.ts";
import { text } from "../sql/columns.ts";
import { Reader } from "../sql/reader.ts";
import { sql } from "../sql/template.ts";

const INSUFFICIENT_PRIVILEGE = "42501";

/** Implements `DatabaseReads`. */
export function postgresReads(
  runner: Pick<Runner, "dialect" | "session">,
  connections: Connections<unknown>,
  statements: Statements,
  schema: string,
): DatabaseReads {
  return {
    async inspect(now?: Instant): Promise<DatabaseFacts> {
      return await inspect(connections, statements, schema, migrationsOf(schema), now);
    },

    async tableLocks(): Promise<TableLock[]> {
      return await tableLocks(runner, schema, migrationsOf(schema));
    },

    async namespaces(): Promise<string[]> {
      const rows = await new Reader(runner, "inspect the database").rows({
        sql: (columns) => sql`select ${columns} from pg_tables where tablename = 'migrations_additive'`,
        columns: { name: text("schemaname") },
      });
      return rows.map(({ name }) => name);
    },

    async receivesNotifications(withinMs: number): Promise<boolean | null> {
      return await receivesNotifications(connections, statements, channelOf(schema), withinMs);
    },

    async failuresOfEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
      const run: Run = (...args) => connections.onWorkPool("read failed attempts", ...args);
      const rows = deliveryId === undefined
        ? await query(run, statements.failuresOfEvent, { eventId })
        : await query(run, statements.failuresOfDelivery, { eventId, deliveryId });
      return new Map(rows.map((row) => [row.deliveryId, row.failures]));
    },

    async ifHeartbeatsReadable<R>(read: () => Promise<R>): Promise<R | null> {
      try {
        return await read();
      } catch (error) {
        if (isMissingSchema(error) || codeOf(error) === INSUFFICIENT_PRIVILEGE) return null;
        throw error;
      }
    },

    maxErrors: () => Promise.resolve(MAX_ERRORS),
  };
}
