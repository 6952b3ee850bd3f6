import type { Instant } from "../../util/instant.ts";
import { expectedSchemaObjects } from "../shared/migrations.ts";
import type { Inspection } from "../operations.ts";
import type { EventRecord } from "../records.ts";
import type { Value } from "./drivers/client.ts";
import type { Database } from "./connection/database.ts";
import { arrayOf, eventOf } from "./rows.ts";

/** Returns the events caused by the given event. */
export async function causedBy(database: Database<unknown>, eventId: string, limit: number): Promise<EventRecord[]> {
  const rows = await database.read({ sql: database.sql.causedBy, args: [eventId, BigInt(limit)] });
  return rows.map(eventOf);
}

/** Returns the most recently fired events. */
export async function latestEvents(
  database: Database<unknown>,
  limit: number,
  name: string | undefined,
): Promise<EventRecord[]> {
  const rows = await database.read({ sql: database.sql.latestEvents, args: [name ?? null, BigInt(limit)] });
  return rows.map(eventOf);
}

/** Returns the ids that have no row. */
export async function unknownOf(database: Database<unknown>, sql: string, ids: readonly string[]): Promise<string[]> {
  if (ids.length === 0) return [];
  return (await database.read({ sql, args: [JSON.stringify(ids)] })).map(({ row }) => String(row));
}

/** Collects the data for `check`. The vacuum and notification fields apply only to Postgres. */
export async function inspect(database: Database<unknown>, now: Instant | undefined): Promise<Inspection> {
  const { sql, migrations } = database;
  const query = (sql: string, args: readonly Value[] = []) => database.read({ sql, args });
  const [clock] = await query(sql.currentTime, [now ?? null]);
  const existing = new Set((await query(sql.drawn)).map(({ row }) => String(row)));
  const missing = expectedSchemaObjects(migrations).filter((part) => !existing.has(part));
  // These queries fail if a table, column or index that they name is missing.
  const isReadable = missing.length === 0;
  const owing = isReadable ? await query(sql.owing) : [];
  const announced = isReadable ? await query(sql.announced) : [];
  return {
    now: BigInt(String(clock!.row)),
    missing,
    invalidIndexes: [],
    heldSnapshots: null,
    deadRows: null,
    notifyQueueUsage: null,
    owing: owing.map(arrayOf).map(([receiverKey, eventName, deliveries]) => ({
      receiverKey: String(receiverKey),
      eventName: eventName === null ? null : String(eventName),
      deliveries: Number(deliveries),
    })),
    announced: announced.map(arrayOf).map(([receiverKey, app, release, lastSeen]) => ({
      receiverKey: String(receiverKey),
      app: String(app),
      release: String(release),
      lastSeen: BigInt(String(lastSeen)),
    })),
  };
}
