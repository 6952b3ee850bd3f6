import type { MissingRight, RelayNeeds, Workload } from "../operations.ts";
import type { Connections } from "./connection/connections.ts";
import type { Grants } from "./roles.ts";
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
  ["history", ["select", "insert", "delete"]],
  ["receivers", ["select", "insert", "update", "delete"]],
  ["pauses", ["select"]],
  ["receiver_successes", ["select", "insert", "update"]],
];

const NEEDED_TO_PRUNE: Grants = [["events", ["update", "delete"]]];

const NEEDED_IN_ORDER: Grants = [["ordered_turns", ["select", "insert", "update"]]];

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
    ...workload.ordered ? NEEDED_IN_ORDER : [],
    ...workload.limited ? NEEDED_FOR_LIMITS : [],
  ];
}

/** Queries which of a relay's required privileges the current role lacks. */
export async function missingRights(
  connections: Connections<unknown>,
  statements: Statements,
  schema: string,
  needs: RelayNeeds,
): Promise<MissingRight[]> {
  const all = neededBy(needs).flatMap(([t, rights]) => rights.map((p) => ({ t, p })));
  const rows = await connections.onWorkPool("check privileges", statements.missingRights, [
    schema,
    JSON.stringify(all),
  ]);
  const [[role, quotedSchema], ...lacking] = rows.map((row) => row.map(String)) as [string[], ...string[][]];
  // Restore the requested order, which the join does not preserve.
  const order = ([table, right]: string[]) => all.findIndex(({ t, p }) => t === table && p === right);
  const byKind = Map.groupBy(lacking.toSorted((a, b) => order(a) - order(b)), ([table]) => table);
  return [...byKind].map(([table, found]) => {
    if (table === "standby") {
      return { what: "write: the server is a standby", remedy: "Connect to the primary", hides: false };
    }
    if (table === "read only") {
      const remedy =
        `Turn default_transaction_read_only off: alter role ${role} set default_transaction_read_only = off`;
      return { what: "write: its transactions are read-only", remedy, hides: false };
    }
    if (table === "schema") {
      return {
        what: `use the schema ${quotedSchema}`,
        remedy: `Grant it: grant usage on schema ${quotedSchema} to ${role}`,
        hides: true,
      };
    }
    const rights = found.map(([, right]) => right!);
    return {
      what: `${listed(rights)} ${table}`,
      remedy: `Grant it: grant ${rights.join(", ")} on ${quotedSchema}.${table} to ${role}`,
      hides: rights.includes("select"),
    };
  });
}

function listed(words: readonly string[]): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(", ")} and ${words.at(-1)}`;
}
