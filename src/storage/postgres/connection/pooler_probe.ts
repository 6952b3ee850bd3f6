/**
 * Tests whether a pooler keeps each connection's prepared statements. One in session mode does, and so does one in
 * transaction mode that tracks them. No pooler reports that, so two temporary connections each prepare a statement, and
 * take turns to run it. If the pooler moves or shares their sessions without tracking, a turn fails, or shows it.
 */
import { randomUUID } from "node:crypto";
import { PING_TIMEOUT_MS, withDeadline } from "../../connection/deadline.ts";
import type { Client, Statement } from "../drivers/client.ts";
import { isConnectionLoss } from "../drivers/errors.ts";
import { POOL_CLOSE_TIMEOUT_MS, settlesWithin } from "../drivers/timers.ts";

/**
 * Which connection has each turn. A pooler that loses statements passes only if it happens to give each connection its
 * own session every time. The order has no period, which a pooler that rotates its sessions could match.
 */
const TURNS: readonly number[] = [0, 1, 1, 0, 1, 0, 0, 1, 1, 0, 0, 1, 0, 1, 1, 0];

const PING: Statement = { name: "owed_ping", text: "select 1" };

/** `untested` means that the pooler had no room for two connections, and that nothing went wrong on one at a time. */
export type Verdict = "kept" | "lost" | "untested";

/** Options of {@linkcode probePooler}. */
export interface ProbeOptions {
  /** Creates a client with one connection. */
  readonly open: () => Client<unknown>;
  /** See {@linkcode Client.reusesStatementNames}. */
  readonly reusesStatementNames: boolean;
  /** The response timeout. */
  readonly deadlineMs: number;
}

/** @throws the driver's error if the first connection cannot be opened */
export async function probePooler(options: ProbeOptions): Promise<Verdict> {
  const id = randomUUID();
  let outcome = await takeTurns(TURNS, id, options);
  // An outage is not the pooler's fault, but some poolers close a connection that prepares a statement.
  if (outcome === "interrupted") outcome = await takeTurns(TURNS, id, options);
  if (outcome !== "untested") return outcome === "kept" ? "kept" : "lost";
  // A pooler in transaction mode still has the first connection's statement, although that connection has closed.
  return await takeTurns([1], id, options) === "kept" ? "untested" : "lost";
}

async function takeTurns(
  turns: readonly number[],
  id: string,
  { open, reusesStatementNames, deadlineMs }: ProbeOptions,
): Promise<Verdict | "interrupted"> {
  const clients = new Map<number, Client<unknown>>();
  const firstNames = new Map<number, unknown>();
  try {
    for (const turn of turns) {
      if (!clients.has(turn)) {
        const isFirst = clients.size === 0;
        clients.set(turn, open());
        try {
          // A full pooler in session mode refuses a connection, or lets it wait until another one closes.
          await withDeadline(clients.get(turn)!.run(PING, [], false), isFirst ? deadlineMs : PING_TIMEOUT_MS);
        } catch (error) {
          if (isFirst) throw error;
          return "untested";
        }
      }
      // If the driver gives both statements one name, their texts differ, so that running the wrong one shows.
      // Otherwise they have one text, of which a pooler that tracks statements prepares a single copy in a session.
      const label = reusesStatementNames ? String(turn) : id;
      try {
        const [[names, ranLabel] = []] = await withDeadline(
          clients.get(turn)!.run({ name: `owed_probe_${id}_${turn}`, text: probeText(label) }, [""], true),
          deadlineMs,
        );
        if (!firstNames.has(turn)) firstNames.set(turn, names);
        // postgres.js hides the loss of a statement by preparing it again, under a new name.
        if (ranLabel !== label || String(names).includes(",") || names !== firstNames.get(turn)) return "lost";
      } catch (error) {
        return isConnectionLoss(error) ? "interrupted" : "lost";
      }
    }
    return "kept";
  } finally {
    await settlesWithin(Promise.all([...clients.values()].map((client) => client.end(1))), POOL_CLOSE_TIMEOUT_MS);
  }
}

/**
 * Selects the names under which the session has this statement, and its label. Bun.sql names a statement after its
 * first 40 characters, so the label comes later. Drivers may not prepare a statement that has no parameter.
 */
function probeText(label: string): string {
  return `select (select string_agg(name, ',') from pg_prepared_statements where statement = current_query()),
    '${label}', $1::text`;
}
