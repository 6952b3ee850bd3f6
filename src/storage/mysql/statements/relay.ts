import { text } from "../../sql/columns.ts";
import type { HeartbeatQueries, PauseQueries } from "../../sql/backend_queries/relay.ts";
import { DUPLICATE_KEY, errnoOf } from "../drivers/errors.ts";
import type { MysqlTables } from "../identifiers.ts";
import { select } from "../select.ts";
import type { MysqlQueries } from "../session.ts";
import { clock, escapedSql, micros } from "../escaped_sql.ts";

/** Builds the queries for pauses and heartbeats. */
export function relayStatements({ pauses, heartbeats }: MysqlTables): MysqlQueries<PauseQueries & HeartbeatQueries> {
  return {
    /**
     * Writes a pause, unless another writer has changed its version. Waits for such a writer's row lock. If the update
     * matches nothing, the pause is either new or has another version, and in the second case the insert fails.
     */
    async writePause(session, { scope, name, expectedVersion, state }) {
      const expected = BigInt(expectedVersion);
      try {
        await session.atomically(async (tx) => {
          // The version always changes, so it does not matter whether the pool counts matched or changed rows.
          const updatedCount = await tx.execute(escapedSql`
            update ${pauses}
            set version = version + 1, state = ${state}
            where scope = ${scope} and name = ${name} and version = ${expected}`);
          if (updatedCount > 0) return;
          await tx.execute(escapedSql`
            insert into ${pauses} (scope, name, version, state)
            values (${scope}, ${name}, ${expected + 1n}, ${state})`);
        });
        return [{}];
      } catch (error) {
        if (errnoOf(error) === DUPLICATE_KEY) return [];
        throw error;
      }
    },

    /**
     * Stores a relay's heartbeat, and deletes the expired ones. Each is deleted by its key, so that no statement locks
     * more than one row. The delete checks the time again, because that relay may have written since it was read.
     */
    async writeHeartbeat(session, { worker, report, keepMs, now }) {
      await session.execute(escapedSql`
        insert into ${heartbeats} (worker, seen_at, report)
        values (${worker}, ${clock(now)}, ${report}) as latest
        on duplicate key update seen_at = latest.seen_at, report = latest.report`);
      const isExpired = escapedSql`seen_at < ${clock(now)} - ${micros(keepMs)}`;
      const rows = await select(session, {
        sql: (columns) => escapedSql`select ${columns} from ${heartbeats} where ${isExpired}`,
        columns: { worker: text("worker") },
      });
      for (const expired of rows) {
        await session.execute(escapedSql`delete from ${heartbeats} where worker = ${expired.worker} and ${isExpired}`);
      }
      return [];
    },

    /** Deletes the heartbeat of a relay that is stopping. */
    async removeHeartbeat(session, { worker }) {
      await session.execute(escapedSql`delete from ${heartbeats} where worker = ${worker}`);
      return [];
    },
  };
}
