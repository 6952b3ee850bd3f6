/** Makes an answer that wrote nothing wait for the semi-synchronous replica; see `StorageStandby.confirm`. */
import { randomBytes } from "node:crypto";
import { databaseError } from "../connection/errors.ts";
import type { Confirmation } from "../contract/standby.ts";
import { nullable, text } from "../sql/columns.ts";
import type { Connections } from "./connection/connections.ts";
import { DATABASE_CLOCK, escapedSql } from "./escaped_sql.ts";
import { deleteKeys } from "./key_locks.ts";
import { selectValues } from "./select.ts";
import { STANDBY_SERVER } from "./standby.ts";
import { KEY_SLOT } from "./statements/fragments/events.ts";

/**
 * Implements `StorageStandby.confirm`. Inserts a row and deletes it again, which the binary log records. The replica
 * receives that log in order, so once it has this commit, it has every earlier one.
 */
export async function confirm(connections: Connections, what: string, { server, within }: Confirmation): Promise<void> {
  const { locks } = connections.tables;
  const session = connections.sessionOf(what, within, "work, short timeout");
  const expected = server ?? (await selectValues(session, { server: nullable(text(STANDBY_SERVER)) })).server;
  if (expected === null) return;
  const digest = randomBytes(32);
  const [insertedCount] = await session.atomically((tx) =>
    // Queued together, so that the application cannot commit the row.
    Promise.all([
      tx.execute(escapedSql`
        insert into ${locks} (digest, slot, used_at)
        select ${digest}, ${KEY_SLOT}, ${DATABASE_CLOCK}
        from dual
        where @@server_uuid = ${expected}`),
      deleteKeys(tx, locks, [digest.toString("hex")]),
    ])
  );
  if (insertedCount > 0) return;
  throw databaseError(what, connections.address, undefined, { cause: "sessionGone", code: "" });
}
