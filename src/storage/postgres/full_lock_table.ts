/** Explains Postgres' "out of shared memory" for `serialize`, which takes an advisory lock for each key. */
import { isError } from "../../util/realm.ts";
import { codeOf } from "./drivers/errors.ts";

/** Rewrites the message if the server's lock table is full. The error keeps the driver's class and code. */
export function explainFullLockTable(error: unknown, keyCount: number): void {
  if (!isError(error) || codeOf(error) !== "53200") return;
  // Other shortages of memory have the same code. The hint names the setting in every language.
  if (!String((error as { readonly hint?: unknown }).hint).includes("max_locks_per_transaction")) return;
  const { message, stack } = error;
  const explained =
    `Cannot lock ${keyCount} more ${keyCount === 1 ? "key" : "keys"} for serialize: the server's lock ` +
    `table is full (${message}). Each key holds a lock until its transaction ends, so fire fewer keys in one ` +
    "transaction, or raise max_locks_per_transaction";
  Reflect.set(error, "message", explained);
  Reflect.set(error, "stack", stack?.replace(message, () => explained));
}
