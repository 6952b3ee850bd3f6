import type { Database } from "./connection/database.ts";
import { type DatabaseFacts, type DatabaseReads, MAX_ERRORS, type TableLock } from "../sql/backend_queries/reads.ts";
import type { SqliteStatement } from "./statements/statement.ts";
import type { Instant } from "../../util/instant.ts";
import { expectedSchemaObjects } from "../sql/migrations.ts";
import type { FailureRecord } from "../contract/failures.ts";
import { idCursor } from "../contract/keys.ts";

/** Keeps the histories of a large fan-out within a server's response limit. */
const HISTORIES_PER_PAGE = 20;

/** Implements `DatabaseReads`. */
export function sqliteReads(database: Database<unknown>): DatabaseReads {
  async function run<Arguments, Result>(
    statement: SqliteStatement<Arguments, Result>,
    args: NoInfer<Arguments>,
  ): Promise<Result[]> {
    return statement.decode(await database.read(statement.bind(args)));
  }

  return {
    // The vacuum and notification fields apply only to Postgres.
    async inspect(now?: Instant): Promise<DatabaseFacts> {
      const { sql, migrations } = database;
      const [clock] = await run(sql.currentTime, { now });
      const existing = new Set((await run(sql.schemaObjects, {})).map(({ label }) => label));
      const missing = expectedSchemaObjects(migrations).filter((part) => !existing.has(part));
      return {
        now: clock!.now,
        missing,
        invalidIndexes: [],
        heldSnapshots: null,
        bloat: null,
        notifyQueueUsage: null,
        canReadQueues: missing.length === 0,
      };
    },

    /** SQLite has no locks on tables. */
    tableLocks(): Promise<TableLock[]> {
      return Promise.resolve([]);
    },

    async namespaces(): Promise<string[]> {
      const objects = await run(database.sql.schemaObjects, {});
      return objects.flatMap(({ label }) => /^table (\w*)migrations_additive$/.exec(label)?.[1] ?? []);
    },

    // SQLite has no notification channel to test.
    receivesNotifications(_withinMs: number): Promise<boolean | null> {
      return Promise.resolve(null);
    },

    async failuresOfEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
      const { failuresOfDelivery, failuresOfEvent } = database.sql;
      if (deliveryId !== undefined) {
        const rows = await run(failuresOfDelivery, { deliveryId: idCursor(deliveryId) });
        return new Map(rows.map(({ failures }) => [deliveryId, failures]));
      }
      const histories = new Map<string, FailureRecord[]>();
      let last = { receiverKey: "", targetDigest: "" };
      while (true) {
        const page = await run(failuresOfEvent, {
          eventId,
          afterReceiverKey: last.receiverKey,
          afterTargetDigest: last.targetDigest,
          limit: HISTORIES_PER_PAGE,
        });
        for (const row of page) histories.set(row.deliveryId, row.failures);
        if (page.length < HISTORIES_PER_PAGE) return histories;
        last = page.at(-1)!;
      }
    },

    // A server caps its replies at 10 MB by default, and an error has up to 2000 characters.
    async maxErrors(): Promise<number> {
      return (await database.ready()).location.kind === "remote" ? 1000 : MAX_ERRORS;
    },

    // A missing table has no error code of its own.
    async ifHeartbeatsReadable<R>(read: () => Promise<R>): Promise<R | null> {
      const tables = await database.read(database.sql.hasHeartbeats.bind({}));
      return tables.length === 0 ? null : await read();
    },
  };
}
