import type { Instant } from "../../util/instant.ts";
import type { Prunable, PruneBatch, PruneCandidate, PruneRequest } from "../operations.ts";
import { type Choice, choose, stoppingText } from "../sql/prune.ts";
import type { Connections } from "./connection/connections.ts";
import { stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";
import { withSettings } from "./run_transaction.ts";

// How many parameters each arm's statement takes; the server rejects extra ones.
const PARAMETERS = { succeeded: 4, settled: 4, own: 6, ordinary: 6 } as const;

/** Deletes one batch of an arm. */
export async function prune(
  connections: Connections<unknown>,
  statements: Statements,
  request: PruneRequest,
  now: Instant | undefined,
): Promise<PruneBatch> {
  const choice = choose(await candidatesOf(connections, statements, request, now), request);
  return await deleteChosen(connections, statements, request, choice);
}

/** Finds the candidate events of one batch, without locking them. */
export async function candidatesOf(
  connections: Connections<unknown>,
  statements: Statements,
  { arm, after, maxEvents, maxRows, retentionMs, stopping }: PruneRequest,
  now: Instant | undefined,
): Promise<PruneCandidate[]> {
  const all = [
    after ?? "",
    maxEvents,
    maxRows,
    stoppingText(stopping),
    stampOrNull(now),
    String(retentionMs),
  ];
  const rows = await withSettings(
    connections,
    statements.byIndexes,
    "find events to prune",
    (run) => run(statements.prunable[arm], all.slice(0, PARAMETERS[arm])),
  );
  return rows.map(([id, cursor, deliveries]) => ({
    id: String(id),
    cursor: String(cursor),
    deliveries: deliveries === null ? null : Number(deliveries),
  }));
}

/** Deletes the chosen events that are still eligible, in one transaction. */
export async function deleteChosen(
  connections: Connections<unknown>,
  statements: Statements,
  { arm, maxRows, stopping }: Pick<PruneRequest, "arm" | "maxRows" | "stopping">,
  { ids, part, next, nextIfNoneDeleted }: Choice,
): Promise<PruneBatch> {
  if (ids.length === 0) return { events: 0, deliveries: 0, next };
  const [events, deliveries] = await withSettings(connections, statements.byIndexes, "prune events", async (run) => {
    const locked = (await run(statements.lockPrunable, [JSON.stringify(ids)])).map(([id]) => String(id));
    if (locked.length === 0) return [0, 0];
    const [row] = part === null
      ? await run(statements.prune[arm], [JSON.stringify(locked), maxRows, stoppingText(stopping)])
      : await run(statements.prunePart[arm], [locked[0]!, part, stoppingText(stopping)]);
    return [Number(row![0]), Number(row![1])];
  });
  return { events: events!, deliveries: deliveries!, next: events! + deliveries! > 0 ? next : nextIfNoneDeleted };
}

/** Counts what a prune would delete. */
export async function countPrunable(
  connections: Connections<unknown>,
  statements: Statements,
  retentionMs: number,
  limit: number | null,
  now: Instant | undefined,
  stopping: readonly string[] | null,
): Promise<Prunable> {
  const [row] = await withSettings(
    connections,
    statements.byIndexes,
    "count events to prune",
    (run) =>
      run(statements.countPrunable, [
        stampOrNull(now),
        String(retentionMs),
        limit,
        stoppingText(stopping),
      ]),
  );
  return { events: Number(row![0]), deliveries: Number(row![1]) };
}
