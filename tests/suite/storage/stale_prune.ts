import {
  type PruneBatch,
  type PruneCandidate,
  pruneQueries,
  type PruneRequest,
} from "../../../src/operations/prune/queries.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";

/** Prunes among candidates that were read earlier, as if the rows had changed between the scan and the delete. */
export async function pruneAmong(
  storage: Backend,
  candidates: PruneCandidate[],
  request: PruneRequest,
  now?: bigint,
): Promise<PruneBatch> {
  return await storage.queries(pruneQueries).deleteAmong(candidates, request, now);
}
