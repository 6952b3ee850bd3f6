import type { Instant } from "../../util/instant.ts";
import type {
  CancelFilter,
  EndedFilter,
  EndedRecord,
  FailedFilter,
  FailedRecord,
  Inspection,
  LastSuccesses,
  MissingRight,
  Prunable,
  PruneBatch,
  PruneCandidate,
  PruneRequest,
  RelayNeeds,
  RetryableRecord,
  RetryFilter,
  StorageOperations,
} from "../operations.ts";
import type { StorageDeliveryLog } from "../delivery_log.ts";
import type { StorageErasure } from "../erasure.ts";
import type { StorageEventLog } from "../event_log.ts";
import type { BlockedKeys } from "../ordered.ts";
import type { EventRecord } from "../records.ts";
import type { Reopened, Reopening, StorageTransaction } from "../storage.ts";
import { deliveriesToReopen } from "../shared/reopen.ts";
import { retryableParameters, retryableRecordOf } from "../shared/retry.ts";
import { cancellableOf } from "./cancel.ts";
import type { Row, Statement } from "./drivers/client.ts";
import type { Database } from "./connection/database.ts";
import { sqliteDeliveryLog } from "./delivery_log.ts";
import { sqliteErasure } from "./erasure.ts";
import { sqliteEventLog } from "./event_log.ts";
import { candidatesOf, countPrunable, prune } from "./prune.ts";
import { endedOf, endedRecordOf, idOf } from "./requeue.ts";
import { arrayOf, jsonOf } from "./rows.ts";
import { blockedOf } from "./ordering.ts";
import { SqliteTransaction } from "./transaction.ts";
import { deliveriesText, idsText } from "./values.ts";
import { causedBy, inspect, latestEvents, unknownOf } from "./inspect.ts";
import { lastSuccesses } from "./successes.ts";
import type { Statements } from "./statements/statements.ts";
import type { FailureRecord, MessageHistoryRecord } from "../failures.ts";

/** Keeps the histories of a large fan-out within a server's response limit. */
const HISTORIES_PER_PAGE = 20;

/** Administrative queries and commands on SQLite. */
export class SqliteOperations implements StorageOperations {
  readonly eventLog: StorageEventLog;
  readonly deliveryLog: StorageDeliveryLog;
  readonly erasure: StorageErasure;
  readonly #database: Database<unknown>;

  constructor(database: Database<unknown>) {
    this.#database = database;
    this.deliveryLog = sqliteDeliveryLog(database);
    this.erasure = sqliteErasure(database);
    this.eventLog = sqliteEventLog(database);
  }

  async endedTransactions(joined: readonly StorageTransaction[]): Promise<StorageTransaction[]> {
    const ended = joined.filter((tx) => !tx.isOpen);
    // A server's client reports the end when it sends COMMIT. Taking the write lock waits for that to complete.
    if (ended.length > 0 && (await this.#database.locate()).kind === "remote") {
      await this.#database.write([{ sql: this.#database.sql.lock, args: [] }]);
    }
    return ended;
  }

  async ended(filter: EndedFilter): Promise<EndedRecord[]> {
    return (await this.#database.read(endedOf(this.#database.sql, filter))).map(endedRecordOf);
  }

  async failed(filter: FailedFilter): Promise<FailedRecord[]> {
    return (await this.#database.read(failedOf(this.#database.sql, filter))).map(failedRecordOf);
  }

  async requeue(deliveryIds: readonly string[], now?: Instant): Promise<number> {
    const args = [idsText(deliveryIds), now ?? null];
    const [rows] = await this.#database.write([{ sql: this.#database.sql.requeue, args }]);
    return rows!.length;
  }

  async retryable(filter: RetryFilter, now?: Instant): Promise<RetryableRecord[]> {
    const sql = this.#database.sql.retryable(filter.deliveryIds !== undefined);
    const rows = await this.#database.read({ sql, args: retryableParameters(filter, now, (instant) => instant) });
    return rows.map(({ row }) => retryableRecordOf(row));
  }

  async retry(rows: readonly Pick<RetryableRecord, "id" | "availableAt">[], now?: Instant): Promise<number> {
    const args = [`[${rows.map(({ id, availableAt }) => `[${idOf(id)},${availableAt}]`).join()}]`, now ?? null];
    const [changed] = await this.#database.write([{ sql: this.#database.sql.retry, args }]);
    return changed!.length;
  }

  async cancellable(filter: CancelFilter, now?: Instant, within?: StorageTransaction): Promise<string[]> {
    const statement = cancellableOf(this.#database.sql, filter, now ?? null);
    const rows = within === undefined
      ? await this.#database.read(statement)
      : await this.#runIn(within, statement, now);
    return rows.map(({ row }) => String(row));
  }

  async cancel(
    deliveryIds: readonly string[],
    reason: string,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<string[]> {
    const statement = { sql: this.#database.sql.cancelOwed, args: [idsText(deliveryIds), now ?? null, reason] };
    const rows = within === undefined
      ? (await this.#database.write([statement]))[0]!
      : await this.#runIn(within, statement, now);
    return rows.map(({ row }) => String(row));
  }

  async countReopen(events: readonly Reopening[]): Promise<Reopened> {
    const args = [deliveriesText(deliveriesToReopen(events))];
    const [row] = await this.#database.read({ sql: this.#database.sql.countReopen, args });
    const [reopened, added] = arrayOf(row!);
    return { reopened: Number(reopened), added: Number(added) };
  }

  async prune(request: PruneRequest, now?: Instant): Promise<PruneBatch> {
    return await prune(this.#database, request, now ?? null);
  }

  async pruneCandidates(request: PruneRequest, now?: Instant): Promise<PruneCandidate[]> {
    return await candidatesOf(this.#database, request, now ?? null);
  }

  async countPrunable(
    retentionMs: number,
    limit: number | null,
    now?: Instant,
    stopping: PruneRequest["stopping"] = [],
  ): Promise<Prunable> {
    return await countPrunable(this.#database, retentionMs, limit, now ?? null, stopping);
  }

  async lastSuccesses(receiverKeys: readonly string[], now?: Instant): Promise<LastSuccesses> {
    return await lastSuccesses(this.#database, receiverKeys, now ?? null);
  }

  /** Nothing to do: the last success is read from an index. */
  async rememberSuccesses(_now?: Instant): Promise<void> {}

  async rememberSuccess(receiverKey: string, now?: Instant): Promise<void> {
    await this.#database.write([{ sql: this.#database.sql.rememberSuccess, args: [receiverKey, now ?? null] }]);
  }

  async blocked(receiverKeys: readonly string[], named: number): Promise<BlockedKeys[]> {
    const args = [JSON.stringify(receiverKeys), BigInt(named)];
    return (await this.#database.read({ sql: this.#database.sql.blocked, args })).map(blockedOf);
  }

  async countBlocking(receiverKey: string, key: string): Promise<number> {
    return (await this.blocking(receiverKey, key)).length;
  }

  async blocking(receiverKey: string, key: string): Promise<Pick<EndedRecord, "id" | "completedAt">[]> {
    const rows = await this.#database.read({ sql: this.#database.sql.blocking, args: [receiverKey, key] });
    return rows.map(arrayOf).map(([id, at]) => ({ id: String(id), completedAt: BigInt(String(at)) }));
  }

  async unblock(receiverKey: string, key: string, now?: Instant, deliveryIds?: readonly string[]): Promise<number> {
    const args = [receiverKey, key, now ?? null, deliveryIds ? idsText(deliveryIds) : null];
    const [rows] = await this.#database.write([{ sql: this.#database.sql.unblock, args }]);
    return rows!.length;
  }

  async failuresOfEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
    if (deliveryId !== undefined) {
      const rows = await this.#database.read({ sql: this.#database.sql.failuresOfDelivery, args: [idOf(deliveryId)] });
      return new Map(rows.map((row) => [deliveryId, arrayOf(row) as unknown as FailureRecord[]]));
    }
    const histories = new Map<string, FailureRecord[]>();
    for (let cursor = ["", ""];;) {
      const args = [eventId, ...cursor, BigInt(HISTORIES_PER_PAGE)];
      const rows = await this.#database.read({ sql: this.#database.sql.failuresOfEvent, args });
      for (const [id, failures, ...position] of rows.map(arrayOf)) {
        histories.set(String(id), failures as FailureRecord[]);
        cursor = position.map(String);
      }
      if (rows.length < HISTORIES_PER_PAGE) return histories;
    }
  }

  async messageHistory(messageId: string): Promise<MessageHistoryRecord[]> {
    const rows = await this.#database.read({ sql: this.#database.sql.messageHistory, args: [messageId] });
    return rows.map((row) => jsonOf(row) as unknown as MessageHistoryRecord);
  }

  async causedBy(eventId: string, limit: number): Promise<EventRecord[]> {
    return await causedBy(this.#database, eventId, limit);
  }

  async latestEvents(limit: number, name?: string): Promise<EventRecord[]> {
    return await latestEvents(this.#database, limit, name);
  }

  async unknownEvents(eventIds: readonly string[]): Promise<string[]> {
    return await unknownOf(this.#database, this.#database.sql.unknownEvents, eventIds);
  }

  async unknownDeliveries(deliveryIds: readonly string[]): Promise<string[]> {
    return await unknownOf(this.#database, this.#database.sql.unknownDeliveries, deliveryIds);
  }

  async inspect(now?: Instant): Promise<Inspection> {
    return await inspect(this.#database, now);
  }

  // SQLite has no roles, but the file, directory, disk or connection may be read-only.
  async missingRights(_needs: RelayNeeds): Promise<MissingRight[]> {
    if (!await this.#database.isReadOnly()) return [];
    const remedy = "Let this process write to the file and its directory";
    return [{ what: "write: the database is read-only", remedy, hides: false }];
  }

  // SQLite has no notification channel to test.
  hears(_withinMs: number): Promise<boolean | null> {
    return Promise.resolve(null);
  }

  /** Runs a statement on unclaimed rows in the caller's transaction, whose own claims are renewed first. */
  async #runIn(within: StorageTransaction, statement: Statement, now: Instant | undefined): Promise<Row[]> {
    try {
      const tx = SqliteTransaction.of(within);
      await this.#database.renewOwnClaims(tx, now ?? null);
      const [rows] = await tx.run([statement]);
      return rows!;
    } catch (error) {
      throw this.#database.translateError(error);
    }
  }
}

/** The statement that reads a page of failed rows. */
function failedOf({ failed }: Statements, { receiverKey, after, limit }: FailedFilter): Statement {
  const from = after === undefined
    ? [receiverKey ?? "", -(2n ** 63n), 0n]
    : [after.receiverKey, after.availableAt, BigInt(after.id)];
  return { sql: failed, args: [...from, BigInt(limit), receiverKey ?? null] };
}

/** Parses a row of `failed`. */
function failedRecordOf(row: Row): FailedRecord {
  const columns = jsonOf(row);
  return { ...columns as unknown as FailedRecord, availableAt: BigInt(columns.availableAt as string) };
}
