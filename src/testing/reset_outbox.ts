import { type Core, coreOf, type Outbox } from "../core.ts";
import { MigrationsMissing } from "../errors.ts";
import { ambient, openTransaction } from "../firing/ambient.ts";
import { commitWatcherOf } from "../firing/commit_watcher.ts";
import { resetState } from "../util/resettable_state.ts";
import { isUnderTestRunner } from "../util/test_mode.ts";
import { untilAborted } from "../util/timeout.ts";
import { rejectUnknownOptions, requireFlag } from "../util/validation.ts";
import { findOtherUse, recordTestUse } from "./test_tables.ts";
import { testQueries } from "./queries.ts";
import type { Backend } from "../storage/contract/backend.ts";
import type { Liveness } from "../util/liveness.ts";

const WHAT = "reset the outbox";

/** Options of {@linkcode resetOutbox}. */
export interface ResetOutboxOptions {
  /**
   * Deletes the data even if no test runner is detected, as under Mocha or in a seed script, and even if an application
   * uses the tables. Default false.
   */
  readonly allowOutsideTests?: boolean;
  /** Ends the wait for background work. The call then rejects with the signal's reason, and deletes nothing. */
  readonly signal?: AbortSignal;
}

/**
 * Empties an outbox that tests share. Waits for its on-commit receivers and eager deliveries, deletes the rows of all
 * of owed's tables, and discards what this process remembers about them. That includes the rows of consumers and other
 * applications in the same schema or prefix. Migrations and the application's own tables stay, and ids are not reused.
 *
 * It refuses tables that were used outside a test, as those in `.env` may be. Test files that share the tables must not
 * run in parallel, as they do by default under Vitest, Jest and `node --test`.
 *
 * End the test's transactions first, because an open one can block it, and await its calls of `deliverPending`. It
 * does not wait for workers in other processes, or for consumers that were made with `storage` instead of `outbox`.
 *
 * @throws {Error} unless it runs under `deno test`, `bun test`, `node --test`, Vitest or Jest with a `NODE_ENV` other
 * than `production`, or `allowOutsideTests` is set
 * @throws {Error} if an application uses the tables, unless `allowOutsideTests` is set
 * @throws {Error} while this process runs a relay or consumer of the outbox, or in `outbox.transaction` or a receiver
 * @throws {MigrationsMissing} if the schema is not up to date
 * @throws {TypeError} for an invalid option
 *
 * @example Before each test
 * ```ts no-run
 * import { beforeEach } from "node:test";
 * import type { Outbox } from "@owed/outbox";
 * import { resetOutbox } from "@owed/outbox/testing";
 *
 * declare const outbox: Outbox;
 *
 * beforeEach(() => resetOutbox(outbox));
 * ```
 */
export async function resetOutbox(outbox: Outbox, options: ResetOutboxOptions = {}): Promise<void> {
  const core = coreOf(outbox, WHAT);
  rejectUnknownOptions(options, ["allowOutsideTests", "signal"], WHAT);
  const { allowOutsideTests = false, signal = new AbortController().signal } = options;
  requireFlag(allowOutsideTests, WHAT, "allowOutsideTests");
  if (!allowOutsideTests && !isUnderTestRunner()) {
    throw new Error(
      `Cannot ${WHAT} outside a test: it would delete all of owed's data in its database. ` +
        "Run it under deno test, bun test, node --test, Vitest or Jest, with NODE_ENV unset or test. " +
        "Under Deno and Bun, name the file like orders.test.ts. " +
        "If this data is disposable, pass { allowOutsideTests: true }",
    );
  }
  if (openTransaction(core.storage) !== undefined || ambient()?.cause !== undefined) {
    throw new Error(`Cannot ${WHAT} inside a transaction or receiver, which it would wait for; call it between tests`);
  }
  signal.throwIfAborted();
  await untilAborted(finishBackgroundWork(core), signal);
  signal.throwIfAborted();

  const pending = await core.storage.pendingMigrations();
  if (pending.length > 0) throw new MigrationsMissing(core.storage, pending);
  if (!allowOutsideTests) await requireTestTables(core.storage);
  await core.storage.queries(testQueries).deleteAllRows();
  await recordTestUse(core);
  resetState(core);
  resetState(core.storage);
  core.liveness.workers.forgetFailures();
  core.liveness.brokerOutages.clear();
}

async function requireTestTables(storage: Backend): Promise<void> {
  const otherUse = await findOtherUse(storage);
  if (otherUse === undefined) return;
  throw new Error(
    `Cannot ${WHAT}: the tables at ${storage.address} may be live, because ${otherUse}. ` +
      "Give the tests a database of their own, whose name ends in _test, and set NODE_ENV=test in the processes " +
      "that they start. " +
      "If this data is disposable, pass { allowOutsideTests: true } once",
  );
}

/** Work that outlived the reset would write into the next test. It may start more work, hence the loop. */
async function finishBackgroundWork(core: Core): Promise<void> {
  do {
    requireNoWorkers(core.liveness);
    await Promise.all(core.background);
    await commitWatcherOf(core).flush();
  } while (core.background.size > 0);
}

/** A worker holds claims, cursors and circuit breakers of its own, which end only when it stops. */
function requireNoWorkers(liveness: Liveness): void {
  const [worker] = liveness.workers.running;
  if (worker === undefined) return;
  throw new Error(
    `Cannot ${WHAT} while ${worker.name} is running, because its work would reach the next test. ` +
      "Abort its signal and await it first, or start none in tests and use drainOutbox or receiveMessage",
  );
}
