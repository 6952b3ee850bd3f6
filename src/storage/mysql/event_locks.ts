/** Locks events for deletion. A fire that finds a dedupe key taken holds that key, and relies on its event. */
import { Buffer } from "node:buffer";
import { DEDUPE_DIGEST, KEY_SLOT } from "./statements/fragments.ts";
import { deleteRows, listedEvents } from "./statements/lists.ts";
import type { MysqlSession } from "./session.ts";
import { columns, sql, valuesTable } from "./sql.ts";
import type { MysqlTables } from "./identifiers.ts";

/** Locks the events' dedupe keys and then the events, without waiting. Returns the ids of those that it holds whole. */
export async function lockEventsAndKeys(
  tx: MysqlSession,
  tables: MysqlTables,
  eventIds: readonly string[],
): Promise<string[]> {
  const keys = await keysOf(tx, tables, eventIds);
  const missed = new Set(keys.keys());
  if (keys.size > 0) {
    const locked = await tx.query(sql`select ${columns("k.event_id")}
      from ${valuesTable("v (digest)", [...keys.values()].map((digest) => [digest]))}
      straight_join ${tables.dedupeKeys} k force index (primary) on k.digest = v.digest and k.slot = ${KEY_SLOT}
      for update of k skip locked`);
    for (const [id] of locked) missed.delete(id!);
  }
  const rows = await tx.query(sql`select ${columns("e.id")}
    from ${listedEvents(tables, eventIds.filter((id) => !missed.has(id)))} for update of e skip locked`);
  return rows.map(([id]) => id!);
}

/** Frees the dedupe keys of events that `lockEventsAndKeys` returned. It finds them through the events' rows. */
export async function deleteDedupeKeys(
  tx: MysqlSession,
  tables: MysqlTables,
  eventIds: readonly string[],
): Promise<void> {
  const digests = [...(await keysOf(tx, tables, eventIds)).values()];
  await deleteRows(tx, tables.dedupeKeys, "digest, slot", digests.map((digest) => [digest, KEY_SLOT]));
}

/** The digests of the keys that the events hold, by event id. */
async function keysOf(
  tx: MysqlSession,
  tables: MysqlTables,
  eventIds: readonly string[],
): Promise<Map<string, Uint8Array>> {
  const rows = await tx.query(sql`select ${columns("e.id", "hex(k.digest)")} from ${listedEvents(tables, eventIds)}
    straight_join ${tables.dedupeKeys} k force index (primary)
      on k.digest = ${DEDUPE_DIGEST} and k.slot = ${KEY_SLOT} and k.event_id = e.id
    where e.dedupe_key is not null`);
  return new Map(rows.map(([id, digest]) => [id!, Buffer.from(digest!, "hex")]));
}
