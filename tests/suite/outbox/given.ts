import assert from "node:assert/strict";
import {
  createOutbox,
  type CreateOutboxOptions,
  type EventInstance,
  fireAll,
  type Outbox,
  type Receiver,
} from "../../../mod.ts";
import { coreOf } from "../../../src/core.ts";
import type { DeliveryRecord, EventRecord } from "../../../src/storage/contract/records.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { type Dialect, dialectOf } from "../storage/dialect.ts";
import type { OpenDatabase, Row } from "../storage/harness.ts";
import { nowAssertion } from "../../support/assert_now.ts";
import type { Runner } from "../../../src/storage/sql/runner.ts";
import { changedQueries, changedStorage, type StorageChanges } from "../../support/changed_storage.ts";
import { takeTime, waitFor } from "../../support/wait_for.ts";
import type { Logs } from "./logs.ts";
import { UNRELATED } from "./samples.ts";
import { type RunningRelay, startRelay, type StartRelayOptions } from "../../support/relay.ts";

/** Bounds the wait for background writes, since a test may leave one hanging. */
const LONGEST_WRITE_MS = 2_000;

export type Case = (given: Given) => Promise<void>;

/** One topic's test cases, by title. */
export type Cases = Readonly<Record<string, Case>>;

/** An empty, migrated database with test helpers. */
export class Given {
  readonly database: OpenDatabase;
  readonly logs: Logs;
  /** Asserts that a time is a reading of the real clock during this test, plus an offset in milliseconds. */
  readonly assertNow = nowAssertion();
  readonly #open: () => Promise<OpenDatabase>;
  readonly #background: Set<Promise<void>>[] = [];

  constructor(database: OpenDatabase, logs: Logs, open: () => Promise<OpenDatabase>) {
    this.database = database;
    this.logs = logs;
    this.#open = open;
  }

  get storage(): Backend {
    return this.database.storage;
  }

  /** Whether an open transaction keeps every other writer out. */
  get oneWriter(): boolean {
    return this.storage.capabilities.singleWriter;
  }

  get dialect(): Dialect {
    return dialectOf(this.storage);
  }

  /** Whether time columns hold microseconds since 1970, and not timestamps. */
  get hasIntegerTimes(): boolean {
    return this.dialect !== "postgres";
  }

  /** Another database, which is not migrated. */
  fresh(): Promise<OpenDatabase> {
    return this.#open();
  }

  /** Creates an outbox. Its backoff is minutes long, so a failed row is not retried within the same call. */
  outbox(receivers: readonly Receiver[], options: Partial<CreateOutboxOptions> = {}): Outbox {
    const backoff = { base: { minutes: 10 }, cap: { minutes: 10 } };
    const outbox = createOutbox({
      storage: this.storage,
      receivers,
      ...options,
      settings: { backoff, ...options.settings },
    });
    this.#background.push(coreOf(outbox, "wait for it").background);
    return outbox;
  }

  /** Creates an outbox whose events get no deliveries. Without any receiver, it would leave them to be routed. */
  unheard(options: Partial<CreateOutboxOptions>): Outbox {
    return this.outbox([UNRELATED], options);
  }

  /** Waits for background writes, which would otherwise leak into the next test. */
  async quiet(): Promise<void> {
    const writing = this.#background.flatMap((each) => [...each]);
    await Promise.race([Promise.allSettled(writing), takeTime(LONGEST_WRITE_MS)]);
  }

  /** The storage, with some methods replaced; see `changedStorage`. */
  changed(changes: StorageChanges, storage: Backend = this.storage): Backend {
    return changedStorage(storage, changes);
  }

  /** The storage, with some queries of one set replaced; see `changedQueries`. */
  changedQueries<Queries extends object>(
    set: (runner: Runner) => Queries,
    changes: Partial<NoInfer<Queries>>,
    storage: Backend = this.storage,
  ): Backend {
    return changedQueries(storage, set, changes);
  }

  /** Fires in one transaction. */
  async fire(outbox: Outbox, ...events: EventInstance[]): Promise<string[]> {
    const ids = await outbox.transaction((tx) => fireAll(tx, events));
    return ids.map((id) => id!);
  }

  /** Starts a relay; resolves once it listens. */
  relay(outbox: Outbox, options: StartRelayOptions = {}): Promise<RunningRelay> {
    return startRelay(outbox, options);
  }

  events(): Promise<EventRecord[]> {
    return this.storage.findEvents({});
  }

  rows(): Promise<DeliveryRecord[]> {
    return this.storage.findDeliveries({});
  }

  /** The only delivery there is, or the only one of this receiver. */
  async row(receiverKey?: string): Promise<DeliveryRecord> {
    const rows = await this.storage.findDeliveries(receiverKey === undefined ? {} : { receiverKey });
    assert.equal(rows.length, 1, `Expected one row, not ${rows.length}`);
    return rows[0]!;
  }

  /** `"receiver status attempts"` of every delivery, in the order of their ids. */
  async outcomes(): Promise<string[]> {
    return (await this.rows()).map(({ receiverKey, status, attempts }) => `${receiverKey} ${status} ${attempts}`);
  }

  /** Asserts that nothing was recorded. */
  async nothing(): Promise<void> {
    assert.deepEqual([await this.events(), await this.rows(), await this.notes()], [[], [], []]);
  }

  /** Another worker takes the row, as it would once the lease had lapsed. */
  async steal(receiverKey: string): Promise<void> {
    const request = {
      worker: "thief",
      receivers: [{ key: receiverKey, leaseMs: 3_600_000 }],
      limit: 1,
      now: BigInt(later({ minutes: 10 }).getTime()) * 1000n,
    };
    // A claim skips the row while a renewal has it locked.
    await waitFor(async () => (await this.storage.claim(request)).length === 1, { what: "the row to be stolen" });
  }

  /** Does a receiver's work: writes a note. */
  note(client: unknown, text: string): Promise<Row[]> {
    return this.database.execute(client, `insert into ${this.database.table("notes")} (note) values ('${text}')`);
  }

  /** A statement that fails. */
  fail(client: unknown): Promise<Row[]> {
    return this.database.execute(client, `insert into ${this.database.table("notes")} (nothing) values (1)`);
  }

  /** The notes that were committed. */
  async notes(): Promise<unknown[]> {
    const rows = await this.database.query(`select note from ${this.database.table("notes")} order by note`);
    return rows.map(({ note }) => note);
  }
}

/** The current time plus an offset. */
export function later({ hours = 0, minutes = 0, ms = 0 }: { hours?: number; minutes?: number; ms?: number }): Date {
  return new Date(Date.now() + hours * 3_600_000 + minutes * 60_000 + ms);
}

/** Returns the rejection reason, and fails if the work resolves. */
export async function rejection(work: Promise<unknown> | (() => Promise<unknown>)): Promise<Error> {
  try {
    await (typeof work === "function" ? work() : work);
  } catch (error) {
    return error as Error;
  }
  assert.fail("Expected a rejection");
}

/** The whole numbers from 1 to `count`. */
export function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}
