import type { PostgresUrl } from "../../support/databases.ts";
import { startPgbouncer } from "../../support/pgbouncer.ts";
import type { Skip, StorageHarness } from "./harness.ts";
import { openPostgres, urlWithDriver } from "./open_postgres.ts";

/** The pooler reserves a session only for a transaction, so LISTEN loses its session at once. */
const unheard = "behind a pooler in transaction mode LISTEN hears nothing: ";

/** Cases of `storageSuite` that wait for a wake. */
export const unheardByStorages: Skip = {
  reason: `${unheard}no wake comes`,
  tests: [
    "inspect: verifies that database notifications arrive",
    "wake: reaches the same process",
    "wake: reaches other processes",
    "wake: reaches every listener",
    "wake: can be sent repeatedly",
    "wake: is not received after an abort",
    "wake: does not listen if the signal is already aborted",
    "wake: neither waits for nor blocks transactions",
  ],
};

/** Cases of `outboxSuite` that depend on wakes, because the poll interval is long or the clock is frozen. */
const unwokenRelays: Skip = {
  reason: `${unheard}no fire wakes the relay`,
  tests: [
    "notifyRelay: rows that other code made owed are delivered at once",
    "pauses: deliverOne records a deferral, and pauses no relay of the lane",
    "pauses: a task's deferral pauses nothing, and enqueued rows stay enqueued",
    "the relay: a fire wakes it",
    "the relay: a child event wakes it",
    "probes: /livez fails when one loop has crashed",
    "relay lifecycle: notifyRelay wakes it for rows that became due by other means",
    "ordered receivers: a waiting key causes no busy polling",
    "starvation: a suspended lane is probed during another lane's backlog",
  ],
};

/** Cases of `outboxSuite` that list all findings, of which there is one more here. */
const toldByChecks: Skip = {
  reason: `${unheard}each check says so, after seconds`,
  tests: [
    "checking the outbox: reports nothing when healthy",
    "checking the outbox: works for a role that may not list locks",
    "checking the outbox: reports a dropped index",
    "checking the outbox: reports long-overdue deliveries by lane",
    "checking the outbox: reports deliveries that wait while a silent worker's transaction locks another",
    "checking the outbox: reports only owed deliveries of unregistered receivers",
    "checking the outbox: mentions another application's receiver without a warning",
    "checking the outbox: reports deliveries owed for a renamed event",
    "checking the outbox: reports deliveries of a receiver that is no longer durable",
    "checking the outbox: reports a receiver registered only in another process",
    "checking the outbox: reports a receiver missing from another running release",
    "checking the outbox: ignores processes not seen within the orphan grace period",
    "checking the outbox: errors come first, and each finding says what to do",
    "checking the outbox: it changes nothing",
    "checking the outbox: checks clock skew unless a time is given",
  ],
};

/** The tests install Debian's PgBouncer. Remove this when that has moved on: 1.25 does not have the fault. */
const lostPipelines: Skip = {
  reason: "outside a transaction, PgBouncer 1.18 releases the server during a pipelined statement, so the fire hangs",
  tests: ["joining: a COMMIT or ROLLBACK before the join rejects"],
};

export const skippedOutboxCases: readonly Skip[] = [unwokenRelays, toldByChecks, lostPipelines];

/** A server behind PgBouncer in transaction mode. Only direct SQL for assertions bypasses it. */
export function behindPgbouncer({ version, url }: PostgresUrl, skip: readonly Skip[] = []): StorageHarness {
  return {
    name: `Postgres ${version} behind PgBouncer`,
    skip,
    async open() {
      // Refused options would be a warning in the log of whichever case is the first to claim.
      const pooler = await startPgbouncer(url, "extra_float_digits, options");
      const database = await openPostgres(url, () => urlWithDriver(pooler.url, { max: 8, prepare: false }));
      return {
        ...database,
        [Symbol.asyncDispose]: async () => {
          await database[Symbol.asyncDispose]();
          await pooler[Symbol.asyncDispose]();
        },
      };
    },
  };
}
