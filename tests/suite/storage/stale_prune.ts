import type { PruneBatch, PruneCandidate, PruneRequest } from "../../../src/storage/contract/operations.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";

/** Prunes among candidates that were read earlier, as if the rows had changed between the scan and the delete. */
export async function pruneAmong(
  { operations }: Backend,
  candidates: PruneCandidate[],
  request: PruneRequest,
  now?: bigint,
): Promise<PruneBatch> {
  const pruneCandidates = operations.pruneCandidates!;
  operations.pruneCandidates = () => Promise.resolve(candidates);
  try {
    return await operations.prune(request, now);
  } finally {
    operations.pruneCandidates = pruneCandidates;
  }
}
