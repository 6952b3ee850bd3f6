/** Makes an answer that wrote nothing wait for the synchronous standby; see `StorageStandby.confirm`. */
import { databaseError, hasSqlState } from "../connection/errors.ts";
import type { Confirmation } from "../contract/standby.ts";
import type { Connections } from "./connection/connections.ts";
import type { Statement } from "./drivers/client.ts";
import { literal } from "./identifiers.ts";
import { COMMITS_NEED_STANDBY, DATABASE_ID } from "./statements/fragments/session.ts";
import { asPostgres } from "./transaction.ts";

/** SQLSTATEs that only `awaitStandby` raises. */
const UNDONE = "OW001";
const OTHER_SERVER = "OW002";

/**
 * Makes its transaction's commit wait for the standby, which receives the WAL in order and so has every earlier commit
 * too. Postgres waits only if the transaction has an id and has written WAL. A logical message gives it both, needs no
 * privilege and locks nothing. It is rolled back, so that change data capture does not see it.
 *
 * @param server raises `OTHER_SERVER` unless this is the `DATABASE_ID`
 */
export function awaitStandby(server?: string): Statement {
  const isOtherServer = server === undefined ? "false" : `(${DATABASE_ID}) is distinct from ${literal(server)}`;
  const block = `
    begin
      if ${isOtherServer} then
        raise sqlstate '${OTHER_SERVER}';
      elsif ${COMMITS_NEED_STANDBY} then
        perform pg_logical_emit_message(true, 'owed', ''::text);
        raise sqlstate '${UNDONE}';
      end if;
    exception when sqlstate '${UNDONE}' then
      null;
    end`;
  // Not dollar-quoted, because Sequelize rewrites dollar signs.
  return { name: "owed_await_standby", text: `do ${literal(block)}` };
}

/** Implements `StorageStandby.confirm`. */
export async function confirm(
  connections: Connections<unknown>,
  what: string,
  { server, within }: Confirmation,
): Promise<void> {
  if (connections.isSingle) return;
  if (within !== undefined) return await asPostgres(within).send(awaitStandby(), [], false);
  try {
    await connections.standby.guard(what, () => connections.onWorkPool(what, awaitStandby(server), []));
  } catch (error) {
    if (!hasSqlState(error, OTHER_SERVER)) throw error;
    throw databaseError(what, connections.address, undefined, { cause: "sessionGone", code: "" });
  }
}
