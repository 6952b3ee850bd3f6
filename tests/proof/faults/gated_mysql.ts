import { createPool } from "mysql2/promise";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { mysqlWire } from "../../support/mysql_wire.ts";
import type { StatementListener } from "../../support/postgres_wire.ts";
import { inTransactionOf } from "../../support/mysql.ts";
import type { Gate } from "./gate.ts";
import type { WorkloadOptions } from "./workload.ts";

/** The writes that some section must run. Those that depend on timing are explored whenever they occur. */
export const MYSQL_WRITES: readonly string[] = Object.entries({
  insert:
    "events deliveries dedupe_keys locks ordered_turns receiver_limits receiver_successes inbox ranks dead_messages",
  update: "deliveries.lapses deliveries.claimed_by deliveries.leased_until deliveries.status " +
    "events.retention_seconds receiver_limits.version inbox.claimed_at inbox.status",
  delete: "events deliveries dedupe_keys locks receiver_limits",
}).flatMap(([verb, targets]) => targets.split(" ").map((target) => `${verb}:${target}`));

/** Opens a storage and an application's pool, whose statements pass the gate. */
export async function gatedMysql(
  url: string,
  gate: Gate,
  stack: AsyncDisposableStack,
): Promise<Pick<WorkloadOptions, "storage" | "begin">> {
  const { url: uri } = stack.use(await mysqlWire(url, () => listenerOf(gate)));
  const pool = stack.adopt(createPool(uri), (pool) => pool.end().catch(() => {}));
  return {
    storage: mysqlStorage((options) => createPool({ uri, ...options })),
    begin: (work) => inTransactionOf(pool, work),
  };
}

/** Every transaction ends with the same text, so a commit is named after the last write on its connection. */
function listenerOf(gate: Gate): StatementListener {
  let written = "nothing";
  return (sql, phase) => {
    const name = nameOnMysql(sql);
    if (/^(begin|start|xa-start)$/.test(name)) written = "nothing";
    else if (/^(insert|update|delete)/.test(name)) written = name;
    return gate.pass(name.endsWith("commit") ? `${name}(${written})` : name, phase);
  };
}

/**
 * MySQL's statements are built for each call and have no names. This derives one from the verb, the main table, and the
 * first assigned column or forced index, such as `update:deliveries.status`. A locking read has the verb `lock`.
 */
function nameOnMysql(sql: string): string {
  const verb = /(xa )?\w+/.exec(sql)![0].toLowerCase().replace(" ", "-");
  const table = (verb === "insert" ? null : /`owed_(\w+)` (?:delivery|message)\b/.exec(sql))?.[1] ??
    /(?:\.`owed_|\bowed_(?=ledger_))(\w+)/.exec(sql)?.[1];
  if (table === undefined) return verb;
  const detail = (verb === "update" ? /\sset\s+(?:\w+\.)?(\w+)/ : /force index \((?!primary)(\w+)/).exec(sql)?.[1];
  return `${/\bfor (update|share)\b/.test(sql) ? "lock" : verb}:${table}${detail ? `.${detail}` : ""}`;
}
