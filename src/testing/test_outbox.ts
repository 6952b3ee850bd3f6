import { type Clock, systemClock } from "../util/clock.ts";
import { declareTest } from "../util/test_mode.ts";
import type { Outbox } from "../core.ts";
import { buildOutbox, type CreateOutboxOptions } from "../outbox.ts";
import { type LibsqlClient, libsqlStorage, type LibsqlTransaction } from "../storage/sqlite/mod.ts";
import type { Storage } from "../storage/contract/storage.ts";

/** Options of {@linkcode testOutbox}: those of `createOutbox`, with `client` instead of `storage`. */
export interface TestOutboxOptions<Tx extends LibsqlTransaction> extends Omit<CreateOutboxOptions<Tx>, "storage"> {
  /** `createClient({ url: ":memory:" })` from `@libsql/client`. The schema is created automatically. */
  readonly client: LibsqlClient<Tx>;
  /** The outbox's clock. Default: the global `Date`, read on every call so that fake timers control it. */
  readonly clock?: Clock;
}

/** Options of {@linkcode testOutbox} on any storage: those of `createOutbox`, and a clock. */
export interface TestOutboxWithStorage<Client> extends CreateOutboxOptions<Client> {
  /** The outbox's clock. Default: the global `Date`, read on every call so that fake timers control it. */
  readonly clock?: Clock;
}

/**
 * Creates an outbox on any storage, such as Postgres, with a clock that the test controls. Call
 * `outbox.storage.migrate()` unless the database is in memory.
 *
 * @throws as `createOutbox` does
 */
export function testOutbox<Client>(options: TestOutboxWithStorage<Client>): Outbox<Client>;
/**
 * Creates an in-memory outbox for a test. From then on, the process prints a failing handler's error with its stack,
 * and no other warnings unless `OWED_LOG` is set. To fail on purpose in silence, set `logErrorDetails: false`.
 *
 * @throws as `createOutbox` does
 *
 * @example In a test
 * ```ts
 * import { createClient } from "@libsql/client";
 * import { event, fire } from "@owed/outbox";
 * import { testOutbox } from "@owed/outbox/testing";
 *
 * const OrderPlaced = event<{ orderId: number }>("orders.placed");
 * await using outbox = testOutbox({
 *   client: createClient({ url: ":memory:" }),
 *   receivers: [],
 *   events: [OrderPlaced],
 * });
 * await outbox.transaction((tx) => fire(tx, OrderPlaced({ orderId: 1 })));
 * ```
 */
export function testOutbox<Tx extends LibsqlTransaction>(options: TestOutboxOptions<Tx>): Outbox<Tx>;
export function testOutbox(
  options: Omit<TestOutboxWithStorage<unknown>, "storage"> & { client?: LibsqlClient; storage?: Storage },
): Outbox {
  const { client, clock = globalClock, ...rest } = options;
  const storage = client === undefined ? rest.storage : libsqlStorage(client);
  if (storage === undefined) {
    throw new TypeError(
      "Cannot build the test outbox: pass a storage, such as postgresStorage(sql), or a libSQL client",
    );
  }
  declareTest();
  return buildOutbox({ ...rest, storage }, clock);
}

// The database's clock cannot be moved by a test; the global one can.
const globalClock: Clock = { ...systemClock, now: () => BigInt(Date.now()) * 1000n };
