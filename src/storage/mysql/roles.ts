/** The script that creates least-privilege roles: one for processes that only fire, and one for relays. */
import { createHash } from "node:crypto";
import type { MysqlTables } from "./identifiers.ts";

/** A privilege on a table. */
export type MysqlRight = "select" | "insert" | "update" | "delete";

/** A role's privileges by table, without the prefix. */
export type MysqlGrants = readonly (readonly [table: string, rights: readonly MysqlRight[]])[];

const ALL: readonly MysqlRight[] = ["select", "insert", "update", "delete"];

/** For a process that only fires. It cannot update or delete events. */
const PRODUCER: MysqlGrants = [
  ["migrations", ["select"]],
  ["migrations_additive", ["select"]],
  ["events", ["select", "insert"]],
  ["deliveries", ["insert"]],
  ["dedupe_keys", ALL],
  ["locks", ALL],
  ["receivers", ALL],
  ["declarations", ["select", "insert", "update"]],
];

/** What a producer needs in addition to remove events that it has written. */
const TO_RETRACT: MysqlGrants = [["events", ["delete"]], ["deliveries", ["select", "delete"]]];

/** For relays, consumers and operator commands: everything except migrating. */
const RELAY: MysqlGrants = [
  ["migrations", ["select"]],
  ["migrations_additive", ["select"]],
  ["events", ALL],
  ["deliveries", ALL],
  ["cancellations", ["select", "insert", "delete"]],
  ["dedupe_keys", ALL],
  ["locks", ALL],
  ["receivers", ALL],
  ["declarations", ["select", "insert", "update"]],
  ["receiver_successes", ["select", "insert", "update"]],
  ["ordered_turns", ["select", "insert", "update"]],
  ["receiver_limits", ALL],
  ["pauses", ALL],
  ["heartbeats", ALL],
  ["inbox", ALL],
  ["ranks", ALL],
  ["dead_messages", ALL],
  ["consumers_seen", ["select", "insert", "update"]],
];

/** The longest prefix that fits a 32-character role name together with a suffix. */
const MAX_PREFIX_LENGTH = 32 - "producer".length;

/** The name of a prefix's role. A long prefix is replaced by its digest. */
export function roleOf(prefix: string, role: "producer" | "relay"): string {
  if (prefix.length <= MAX_PREFIX_LENGTH) return prefix + role;
  return `owed_${createHash("sha256").update(prefix).digest("hex").slice(0, 16)}_${role}`;
}

/** SQL that creates both roles and grants their privileges. Safe to rerun after a migration adds a table. */
export function rolesScript({ prefix }: MysqlTables): string {
  const producer = `\`${roleOf(prefix, "producer")}\``;
  const relay = `\`${roleOf(prefix, "relay")}\``;
  const granted = (grants: MysqlGrants, role: string, lineStart = ""): string =>
    grants
      .map(([table, rights]) => `${lineStart}grant ${rights.join(", ")} on \`${prefix}${table}\` to ${role};`)
      .join("\n");
  return `-- Run this in the application's database, after migrating. Roles belong to the server, so outboxes in its
-- other databases share these two unless their prefix differs.
-- Neither may create, alter or drop anything. Give the user of each process one of them:
-- grant ${relay} to shop_worker;
-- set default role all to shop_worker;
create role if not exists ${producer}, ${relay};

-- For processes that only fire. If fireAll finds a duplicate dedupeKey, it removes the other events that it has
-- written, unless onDuplicate is "ignore". So does a fire that fails half-way in a joined transaction; if it may not,
-- it rolls that transaction back instead. A process that relies on either also needs:
${granted(TO_RETRACT, producer, "-- ")}
${granted(PRODUCER, producer)}

-- For relays, consumers and operators.
${granted(RELAY, relay)}
`;
}
