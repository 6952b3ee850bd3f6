/** The SQL script that creates two database roles, each with only the privileges that its processes need. */
import { commented, digest, literal, quoted } from "./identifiers.ts";

/** A role's privileges by table. */
export type Grants = readonly (readonly [table: string, rights: readonly string[]])[];

/** Migrations grant these to every role, but a restore without privileges loses those grants. */
export const READ_BY_ALL: Grants = [["migrations_additive", ["select"]], ["pauses", ["select"]]];

/** For a process that only fires. It cannot update or delete events. */
export const PRODUCER: Grants = [
  ["migrations", ["select"]],
  ["events", ["select", "insert"]],
  ["deliveries", ["insert"]],
  ["receivers", ["select", "insert", "update", "delete"]],
  ["declarations", ["select", "insert", "update"]],
];

/** What `fireAll` needs to remove the events that it wrote before it found a duplicate. */
const TO_RETRACT: Grants = [["events", ["delete"]], ["deliveries", ["select (event_id)", "delete"]]];

/** For relays, consumers and operator commands: everything except migrating. */
export const RELAY: Grants = [
  ["migrations", ["select"]],
  ["events", ["select", "insert", "update", "delete"]],
  ["deliveries", ["select", "insert", "update", "delete"]],
  ["cancellations", ["select", "insert", "delete"]],
  ["history", ["select", "insert", "delete"]],
  ["every_delivery", ["select"]],
  ["receivers", ["select", "insert", "update", "delete"]],
  ["declarations", ["select", "insert", "update"]],
  ["receiver_successes", ["select", "insert", "update"]],
  ["ordered_turns", ["select", "insert", "update"]],
  ["receiver_limits", ["select", "insert", "update", "delete"]],
  ["pauses", ["insert", "update", "delete"]],
  ["heartbeats", ["select", "insert", "update", "delete"]],
  ["inbox", ["select", "insert", "update", "delete"]],
  ["ranks", ["select", "insert", "update"]],
  ["dead_messages", ["select", "insert", "update", "delete"]],
  ["consumers_seen", ["select", "insert", "update"]],
  ["deliveries_id_seq", ["select"]],
  ["inbox_id_seq", ["select"]],
  ["dead_messages_id_seq", ["select"]],
];

/** The longest schema name, in bytes, that fits a 63-byte identifier together with a role suffix. */
const MAX_NAME_BYTES = 63 - "_producer".length;

/** The name of a schema's role. A long schema name is replaced by its digest. */
export function roleOf(schema: string, role: "producer" | "relay"): string {
  const isShort = new TextEncoder().encode(schema).length <= MAX_NAME_BYTES;
  return `${isShort ? schema : `owed_${digest(schema).slice(0, 16)}`}_${role}`;
}

/** SQL that creates both roles and grants their privileges. Safe to rerun after a migration adds a table. */
export function rolesScript(schema: string): string {
  const producer = quoted(roleOf(schema, "producer"));
  const relay = quoted(roleOf(schema, "relay"));
  const fire = `${quoted(schema)}.fire(text, anycompatible, text, int, text, text, text)`;
  return `-- Neither may create, alter or drop anything. Make the login of each process a member of one of them:
-- ${commented(`grant ${relay} to shop_worker;`)}
${createRole(producer)}
${createRole(relay)}
grant usage on schema ${quoted(schema)} to ${producer}, ${relay};
${grantStatements(schema, READ_BY_ALL, `${producer}, ${relay}`)}
-- A restore without privileges lets every role execute the function.
revoke execute on function ${fire} from public;
grant execute on function ${fire} to ${producer}, ${relay};

-- For processes that only fire. If fireAll finds a duplicate dedupeKey, it removes the other events that it has
-- written, unless onDuplicate is "ignore". A process that relies on this also needs:
-- ${commented(grantStatements(schema, TO_RETRACT, producer))}
${grantStatements(schema, PRODUCER, producer)}

-- For relays, consumers and operators.
${grantStatements(schema, RELAY, relay)}
`;
}

// Roles are server-wide, and CREATE ROLE has no IF NOT EXISTS.
function createRole(role: string): string {
  return `do ${literal(`begin create role ${role}; exception when duplicate_object then null; end`)};`;
}

function grantStatements(schema: string, grants: Grants, role: string): string {
  return grants.map(([table, rights]) => `grant ${rights.join(", ")} on ${quoted(schema)}.${table} to ${role};`)
    .join("\n");
}
