import type { Instant } from "../../util/instant.ts";
import type { Prunable, PruneBatch, PruneCandidate, PruneRequest } from "../operations.ts";
import { type Choice, choose, stoppingText } from "../sql/prune.ts";
import type { Database } from "./connection/database.ts";
import { arrayOf } from "./rows.ts";
import { microseconds } from "./values.ts";

const BEGINNING = -(2n ** 63n);

/** Deletes one batch of events under one retention rule (`arm`). */
export async function prune<Tx>(
  database: Database<Tx>,
  request: PruneRequest,
  now: Instant | null,
): Promise<PruneBatch> {
  return await deleteChosen(database, request, choose(await candidatesOf(database, request, now), request));
}

/** Reads a batch of candidates, so that a pass with nothing to delete never takes the write lock. */
export async function candidatesOf<Tx>(
  database: Database<Tx>,
  { arm, after, maxEvents, retentionMs, stopping }: PruneRequest,
  now: Instant | null,
): Promise<PruneCandidate[]> {
  const [time = BEGINNING, rowid = 0n] = after ? after.split(" ").map(BigInt) : [];
  const all = [time, rowid, BigInt(maxEvents), stoppingText(stopping), now, microseconds(retentionMs)];
  const args = all.slice(0, { succeeded: 4, settled: 4, own: 6, ordinary: 6 }[arm]);
  const rows = await database.read({ sql: database.sql.prunable[arm], args });
  return rows.map((row) => {
    const [id, cursor, deliveries] = arrayOf(row);
    return { id: String(id), cursor: String(cursor), deliveries: deliveries === null ? null : Number(deliveries) };
  });
}

/** Deletes the chosen events that are still prunable, in one transaction. */
export async function deleteChosen<Tx>(
  database: Database<Tx>,
  { arm, stopping }: Pick<PruneRequest, "arm" | "stopping">,
  { ids, part, next, nextIfNoneDeleted }: Choice,
): Promise<PruneBatch> {
  if (ids.length === 0) return { events: 0, deliveries: 0, next };
  const { sql } = database;
  const named = JSON.stringify(ids);
  const stops = stoppingText(stopping);
  const counted = { sql: sql.changes, args: [] };
  const [, , deleted, , gone] = await database.write([
    { sql: sql.rememberPruned[arm], args: [named, stops] },
    part === null
      ? { sql: sql.pruneDeliveries[arm], args: [named, stops] }
      : { sql: sql.prunePart[arm], args: [ids[0]!, stops, BigInt(part)] },
    counted,
    ...part === null
      ? [{ sql: sql.prune, args: [named] }, counted]
      : [{ sql: sql.beginPrune[arm], args: [ids[0]!, stops] }],
  ]);
  const events = part === null ? Number(gone![0]!.row) : 0;
  const deliveries = Number(deleted![0]!.row);
  return { events, deliveries, next: events + deliveries > 0 ? next : nextIfNoneDeleted };
}

/** Counts what a prune would delete. */
export async function countPrunable<Tx>(
  database: Database<Tx>,
  retentionMs: number,
  limit: number | null,
  now: Instant | null,
  stopping: readonly string[] | null,
): Promise<Prunable> {
  const args = [now, microseconds(retentionMs), BigInt(limit ?? -1), stoppingText(stopping)];
  const [row] = await database.read({ sql: database.sql.countPrunable, args });
  const [events, deliveries] = arrayOf(row!);
  return { events: Number(events), deliveries: Number(deliveries) };
}
