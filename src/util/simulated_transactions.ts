/** Libraries that roll back each test simulate the application's transactions with savepoints. Only a test may. */
import { readVariable } from "./environment.ts";
import { isDeclaredTest, isUnderTestRunner } from "./test_mode.ts";

let hasAccepted = false;

/**
 * Accepts the release of a savepoint in place of a commit.
 *
 * @throws {Error} outside a test, where a transaction that resolves must have committed
 */
export function acceptSimulatedTransaction(): void {
  const isInTest = isDeclaredTest() || isUnderTestRunner();
  if (!isInTest || readVariable("NODE_ENV") === "production") {
    throw new Error(
      "Cannot commit the transaction: a wrapper around the driver replaced BEGIN with a savepoint. " +
        "In a test, set NODE_ENV=test; otherwise give the storage a pool that commits",
    );
  }
  hasAccepted = true;
}

/** Whether a storage of this process has committed into a test's transaction, where it sees uncommitted events. */
export function hasSimulatedTransactions(): boolean {
  return hasAccepted;
}
