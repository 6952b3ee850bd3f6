import type { NestedSession } from "../contract/pool.ts";
import type { StorageTransaction } from "../contract/transaction.ts";
import type { Connections } from "./connection/connections.ts";
import { escapedSql } from "./escaped_sql.ts";
import { MysqlTransaction } from "./transaction.ts";

/**
 * Looks for a nested transaction's wait in the performance schema. That needs a privilege, a free connection and no
 * proxy. Without them, the server still ends the wait after `innodb_lock_wait_timeout`.
 */
export function nestedSession(connections: Connections, nested: StorageTransaction): NestedSession {
  const waiter = MysqlTransaction.of(nested).connection!.threadId;
  return {
    async waitsFor(outer) {
      const tx = MysqlTransaction.of(outer);
      if (!tx.isJoined && !tx.isIdle) return false;
      const waits = await connections.session("find a lock's holder", "relay").query(escapedSql`
        select 1
        from performance_schema.data_lock_waits waits
        join performance_schema.threads waiter on waiter.thread_id = waits.requesting_thread_id
        join performance_schema.threads holder on holder.thread_id = waits.blocking_thread_id
        where waiter.processlist_id = ${waiter} and holder.processlist_id = ${tx.connection!.threadId}`);
      return waits.length > 0;
    },
  };
}
