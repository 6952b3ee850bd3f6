import type { StorageTransaction } from "../../storage/contract/transaction.ts";
import type { Backend } from "../../storage/contract/backend.ts";

/**
 * Returns the number of rows that an operation has changed. None may mean that an earlier call did the work, so that
 * answer waits for the synchronous standby as a change would have.
 */
export async function confirmedCount(
  storage: Backend,
  operation: string,
  count: number,
  { dryRun }: { readonly dryRun?: boolean | undefined },
  within?: StorageTransaction,
): Promise<number> {
  if (count === 0 && !dryRun) await storage.standby.confirm(operation, { within });
  return count;
}
