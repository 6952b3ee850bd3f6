/**
 * Locks events that are about to be deleted or erased. A fire that finds its dedupe key taken keeps a shared lock on
 * the key, and reports the key's event as the original. So an event may go only once its key is locked too.
 */
import { Buffer } from "node:buffer";
import { mapped, text } from "../sql/columns.ts";
import type { MysqlTables } from "./identifiers.ts";
import { select } from "./select.ts";
import type { MysqlSession } from "./session.ts";
import { escapedSql, valuesTable } from "./escaped_sql.ts";
import { dedupeDigestOf, KEY_SLOT } from "./statements/fragments/events.ts";
import { listedEvents } from "./statements/fragments/lists.ts";
import { deleteRows, idsOf } from "./statements/fragments/rows.ts";

/**
 * Locks the events' dedupe keys and then the events, and returns their ids. Skips an event if another transaction has
 * locked it or its key.
 */
export async function lockEventsAndKeys(
  tx: MysqlSession,
  tables: MysqlTables,
  eventIds: readonly string[],
): Promise<string[]> {
  const keys = await dedupeKeysOf(tx, tables, eventIds);
  const withBusyKey = new Set(keys.map(({ eventId }) => eventId));
  if (keys.length > 0) {
    const lockedKeys = await select(tx, {
      sql: (columns) =>
        escapedSql`
        select ${columns}
        from ${valuesTable("listed (digest)", keys.map(({ digest }) => [digest]))}
        straight_join ${tables.dedupeKeys} key_row force index (primary)
          on key_row.digest = listed.digest and key_row.slot = ${KEY_SLOT}
        for update of key_row skip locked`,
      columns: { eventId: text("key_row.event_id") },
    });
    for (const { eventId } of lockedKeys) withBusyKey.delete(eventId);
  }
  const lockedEvents = await select(tx, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${listedEvents(tables, "event", eventIds.filter((id) => !withBusyKey.has(id)))}
      for update of event skip locked`,
    columns: { id: text("event.id") },
  });
  return idsOf(lockedEvents);
}

/**
 * Frees the dedupe keys of events that `lockEventsAndKeys` returned. It reads the events, so call it before they
 * change.
 */
export async function deleteDedupeKeys(
  tx: MysqlSession,
  tables: MysqlTables,
  eventIds: readonly string[],
): Promise<void> {
  const keys = await dedupeKeysOf(tx, tables, eventIds);
  await deleteRows(tx, tables.dedupeKeys, keys.map(({ digest }) => ({ digest, slot: KEY_SLOT })));
}

/** Reads the keys that the events hold, without locking them. */
function dedupeKeysOf(
  tx: MysqlSession,
  tables: MysqlTables,
  eventIds: readonly string[],
): Promise<{ eventId: string; digest: Uint8Array }[]> {
  return select(tx, {
    sql: (columns) =>
      escapedSql`
      select ${columns}
      from ${listedEvents(tables, "event", eventIds)}
      straight_join ${tables.dedupeKeys} key_row force index (primary)
        on key_row.digest = ${dedupeDigestOf("event")} and key_row.slot = ${KEY_SLOT} and key_row.event_id = event.id
      where event.dedupe_key is not null`,
    columns: {
      eventId: text("event.id"),
      digest: mapped(text("hex(key_row.digest)"), (hex): Uint8Array => Buffer.from(hex, "hex")),
    },
  });
}
