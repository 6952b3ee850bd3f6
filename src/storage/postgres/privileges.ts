import type { MissingPrivilege, RelayNeeds, Workload } from "../contract/access.ts";
import type { Connections } from "./connection/connections.ts";
import type { Run } from "./drivers/client.ts";
import type { Grants } from "./roles.ts";
import type { Obstacle } from "./statements/access.ts";
import { query } from "./statements/statement.ts";
import type { Statements } from "./statements/statements.ts";

/**
 * The privileges that every relay needs. `RELAY` grants more, for consumers, operators and receivers that fire. Locking
 * a row requires the update privilege.
 */
const NEEDED: Grants = [
  ["migrations", ["select"]],
  ["migrations_additive", ["select"]],
  ["events", ["select"]],
  ["deliveries", ["select", "update", "delete"]],
  ["cancellations", ["select"]],
  ["history", ["select", "insert", "delete"]],
  ["receivers", ["select", "insert", "update", "delete"]],
  ["declarations", ["select"]],
  ["pauses", ["select"]],
  ["receiver_successes", ["select", "insert", "update"]],
];

const NEEDED_TO_PRUNE: Grants = [
  ["events", ["update", "delete"]],
  ["cancellations", ["delete"]],
];

const NEEDED_FOR_ORDERING: Grants = [["ordered_turns", ["select", "insert", "update"]]];

const NEEDED_FOR_LIMITS: Grants = [["receiver_limits", ["select", "insert", "update"]]];

const NEEDED_TO_CONSUME: Grants = [
  ["migrations", ["select"]],
  ["migrations_additive", ["select"]],
  ["inbox", ["select", "insert", "update"]],
  ["dead_messages", ["insert"]],
  ["consumers_seen", ["select", "insert", "update"]],
];

/** The privileges that a workload needs. */
export function neededBy(workload: Workload): Grants {
  if (workload === "consumer") return NEEDED_TO_CONSUME;
  return [
    ...NEEDED,
    ...workload.prunes ? NEEDED_TO_PRUNE : [],
    ...workload.ordered ? NEEDED_FOR_ORDERING : [],
    ...workload.limited ? NEEDED_FOR_LIMITS : [],
  ];
}

/** Queries which of a relay's required privileges the current role lacks. */
export async function missingPrivileges(
  connections: Connections<unknown>,
  statements: Statements,
  schema: string,
  needs: RelayNeeds,
): Promise<MissingPrivilege[]> {
  const needed = neededBy(needs);
  const run: Run = (statement, parameters) => connections.onWorkPool("check privileges", statement, parameters);
  const obstacles = await query(run, statements.missingPrivileges, { schema, needed });

  // Restores the order of `needed`, which the join does not preserve. Obstacles that concern no table sort first.
  const order = needed.flatMap(([table, privileges]) => privileges.map((privilege) => `${privilege} ${table}`));
  const positionOf = ({ privilege, table }: Obstacle): number => order.indexOf(`${privilege} ${table}`);
  obstacles.sort((first, second) => positionOf(first) - positionOf(second));
  return [...Map.groupBy(obstacles, ({ kind, table }) => `${kind} ${table}`).values()].map(describe);
}

/** Describes obstacles of one kind on one table, and says how to remove them. */
function describe(obstacles: readonly Obstacle[]): MissingPrivilege {
  const { kind, table, quotedRole: role, quotedSchema: schema } = obstacles[0]!;
  const privileges = obstacles.map(({ privilege }) => privilege);
  switch (kind) {
    case "standby":
      return { what: "write: the server is a standby", remedy: "Connect to the primary", hides: false };
    case "read only":
      return {
        what: "write: its transactions are read-only",
        remedy: `Turn default_transaction_read_only off: alter role ${role} set default_transaction_read_only = off`,
        hides: false,
      };
    case "schema":
      return {
        what: `use the schema ${schema}`,
        remedy: `Grant it: grant usage on schema ${schema} to ${role}`,
        hides: true,
      };
    case "table":
      return {
        what: `${joinWithAnd(privileges)} ${table}`,
        remedy: `Grant it: grant ${privileges.join(", ")} on ${schema}.${table} to ${role}`,
        hides: privileges.includes("select"),
      };
  }
}

function joinWithAnd(words: readonly string[]): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(", ")} and ${words.at(-1)}`;
}
