/** Immediate retries for two errors after which a statement is known to have changed nothing. */
import { causeOf, codeOf } from "../drivers/errors.ts";

const MAX_SERIALIZATION_RETRIES = 10;

/**
 * Retries once after a session timeout. The server had ended that session during the connection's previous transaction,
 * and the driver passed the error on to this request, which never ran.
 *
 * @param hasBegun whether the request's own transaction has begun. The timeout is then its own, and is not retried.
 */
export function retryStaleSession<R>(run: () => Promise<R>, hasBegun: () => boolean = never): Promise<R> {
  return run().catch((error) => {
    if (hasBegun() || causeOf(error) !== "sessionTimeout") throw error;
    return run();
  });
}

/** Retries serialization failures, which concurrent claims cause if sessions default to REPEATABLE READ. */
export async function retrySerializationFailure<R>(run: () => Promise<R>): Promise<R> {
  for (let left = MAX_SERIALIZATION_RETRIES;; left--) {
    try {
      return await run();
    } catch (error) {
      if (left === 0 || codeOf(error) !== "40001") throw error;
    }
  }
}

function never(): boolean {
  return false;
}
