import { ownTable } from "./own_database.ts";
import type { SqlText } from "./escaped_sql.ts";

const TABLES = {
  events: "events",
  deliveries: "deliveries",
  cancellations: "cancellations",
  dedupeKeys: "dedupe_keys",
  locks: "locks",
  turns: "ordered_turns",
  successes: "receiver_successes",
  receivers: "receivers",
  declarations: "declarations",
  limits: "receiver_limits",
  pauses: "pauses",
  heartbeats: "heartbeats",
  inbox: "inbox",
  ranks: "ranks",
  deadMessages: "dead_messages",
  consumersSeen: "consumers_seen",
  migrations: "migrations",
  additiveMigrations: "migrations_additive",
} as const;

/** The quoted table names of a prefix. They resolve in the storage's database. */
export type MysqlTables = { readonly [Table in keyof typeof TABLES]: SqlText } & { readonly prefix: string };

/** Leaves room for the names that MySQL derives from a table's. Lowercase, because servers differ in folding names. */
const ALLOWED_PREFIX = /^[a-z_][a-z0-9_]{0,35}$/;

/** The names of all tables, without a prefix. */
export const TABLE_NAMES: readonly string[] = Object.values(TABLES);

/** @throws {TypeError} if the prefix is invalid */
export function mysqlTables(prefix: string): MysqlTables {
  if (typeof prefix !== "string" || !ALLOWED_PREFIX.test(prefix)) {
    throw new TypeError(
      `Cannot use the prefix ${
        JSON.stringify(prefix)
      }: it must be 1 to 36 lowercase letters, digits and underscores, ` +
        `and not start with a digit`,
    );
  }
  const names = Object.entries(TABLES).map(([key, name]) => [key, ownTable(prefix + name)]);
  return { ...Object.fromEntries(names), prefix };
}
