import type { Instant } from "../../util/instant.ts";
import type {
  CancelFilter,
  DatabaseFault,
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
  Workload,
} from "../operations.ts";
import type { StorageDeliveryLog } from "../delivery_log.ts";
import type { StorageErasure } from "../erasure.ts";
import type { StorageEventLog } from "../event_log.ts";
import type { BlockedKeys } from "../ordered.ts";
import type { EventRecord } from "../records.ts";
import type { Reopened, Reopening, StorageTransaction } from "../storage.ts";
import { deliveriesToReopen } from "../shared/reopen.ts";
import { retryableParameters, retryableRecordOf } from "../shared/retry.ts";
import { deliveriesJson } from "./append.ts";
import { cancellableOf, cancelledOf, cancelOwedOf } from "./cancel.ts";
import type { Connections } from "./connection/connections.ts";
import { endedOf, endedRecordOf, failedOf, failedRecordOf, idsText, requeue } from "./requeue.ts";
import { postgresDeliveryLog } from "./delivery_log.ts";
import { postgresErasure } from "./erasure.ts";
import { postgresEventLog } from "./event_log.ts";
import { candidatesOf, countPrunable, prune } from "./prune.ts";
import { channelOf } from "./identifiers.ts";
import { causedBy, inspect, latestEvents, receivesNotifications, unknownOf } from "./inspect.ts";
import { migrationsOf } from "./migrations/migrations.ts";
import { blockedOf } from "./ordering.ts";
import { missingRights } from "./privileges.ts";
import { rowSecurity } from "./row_security.ts";
import { laggingSequences } from "./sequences.ts";
import { instant, stamp, stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";
import { lastSuccesses, rememberSuccesses } from "./successes.ts";
import { asPostgres, type PostgresTransaction } from "./transaction.ts";
import { runWrite, withSettings } from "./run_transaction.ts";
import { ownClaims } from "../shared/claimed.ts";
import { renewalsOf } from "./settle.ts";
import type { FailureRecord, MessageHistoryRecord } from "../failures.ts";

/** Administrative queries and commands on Postgres. */
export class PostgresOperations implements StorageOperations {
  readonly eventLog: StorageEventLog;
  readonly deliveryLog: StorageDeliveryLog;
  readonly erasure: StorageErasure;
  readonly #connections: Connections<unknown>;
  readonly #statements: Statements;

  readonly #schema: string;

  constructor(connections: Connections<unknown>, statements: Statements, schema: string) {
    this.#connections = connections;
    this.#statements = statements;
    this.#schema = schema;
    this.deliveryLog = postgresDeliveryLog(connections, statements);
    this.erasure = postgresErasure(connections, statements);
    this.eventLog = postgresEventLog(connections, statements);
  }

  async endedTransactions(joined: readonly StorageTransaction[]): Promise<StorageTransaction[]> {
    const ids = JSON.stringify(joined.flatMap(({ id }) => id ?? []));
    const rows = await this.#connections.hot("find ended transactions", this.#statements.endedTransactions, [ids]);
    const ended = new Set(rows.map(([id]) => id));
    return joined.filter(({ id }) => id === undefined || ended.has(id));
  }

  async ended(filter: EndedFilter): Promise<EndedRecord[]> {
    const [statement, parameters] = endedOf(this.#statements, filter);
    return (await this.#connections.hot("find ended deliveries", statement, parameters)).map(endedRecordOf);
  }

  async failed(filter: FailedFilter): Promise<FailedRecord[]> {
    // May scan every owed row, so it must not occupy a claim connection.
    const rows = await this.#connections.cold("find failed deliveries", this.#statements.failed, failedOf(filter));
    return rows.map(failedRecordOf);
  }

  async requeue(deliveryIds: readonly string[], now?: Instant): Promise<number> {
    const what = "requeue deliveries";
    return await runWrite(this.#connections, what, (on) => requeue(on, this.#statements, deliveryIds, now));
  }

  async retryable(filter: RetryFilter, now?: Instant): Promise<RetryableRecord[]> {
    const parameters = retryableParameters(filter, now, stamp);
    // With statistics from before the backlog, the planner would sort all owed rows for each page.
    const { byIndexes, retryable } = this.#statements;
    const what = "find deliveries to retry";
    const rows = await withSettings(this.#connections, byIndexes, what, (run) => run(retryable, parameters));
    return rows.map(([json]) => retryableRecordOf(json));
  }

  async retry(rows: readonly Pick<RetryableRecord, "id" | "availableAt">[], now?: Instant): Promise<number> {
    const json = JSON.stringify(rows.map(({ id, availableAt }) => ({ i: id, at: stamp(availableAt) })));
    const [what, parameters] = ["retry deliveries", [json, stampOrNull(now)]];
    return (await runWrite(this.#connections, what, (on) => on.run(this.#statements.retry, parameters, false))).length;
  }

  async cancellable(filter: CancelFilter, now?: Instant, within?: StorageTransaction): Promise<string[]> {
    const { cancellable } = this.#statements;
    const parameters = cancellableOf(filter, now);
    if (within !== undefined) await renewOwnClaims(asPostgres(within), this.#statements, now);
    const rows = within === undefined
      ? await this.#connections.cold("find deliveries to cancel", cancellable, parameters)
      : await asPostgres(within).joined.run(cancellable, parameters, false);
    return rows.map(([id]) => String(id));
  }

  async cancel(
    deliveryIds: readonly string[],
    reason: string,
    now?: Instant,
    within?: StorageTransaction,
  ): Promise<string[]> {
    const { cancelOwed } = this.#statements;
    if (within === undefined) {
      const parameters = cancelOwedOf(deliveryIds, reason, now, null);
      const what = "cancel deliveries";
      return cancelledOf(await runWrite(this.#connections, what, (on) => on.run(cancelOwed, parameters, false)));
    }
    const tx = asPostgres(within);
    await renewOwnClaims(tx, this.#statements, now);
    const mark = tx.mark(this.#connections.prepare);
    return cancelledOf(await tx.joined.run(cancelOwed, cancelOwedOf(deliveryIds, reason, now, mark), false));
  }

  async countReopen(events: readonly Reopening[]): Promise<Reopened> {
    const parameters = [deliveriesJson(deliveriesToReopen(events)), null];
    const rows = await this.#connections.cold("find settled deliveries", this.#statements.countReopen, parameters);
    return { reopened: Number(rows[0]![0]), added: Number(rows[0]![1]) };
  }

  async prune(request: PruneRequest, now?: Instant): Promise<PruneBatch> {
    return await prune(this.#connections, this.#statements, request, now);
  }

  async pruneCandidates(request: PruneRequest, now?: Instant): Promise<PruneCandidate[]> {
    return await candidatesOf(this.#connections, this.#statements, request, now);
  }

  async countPrunable(
    retentionMs: number,
    limit: number | null,
    now?: Instant,
    stopping: PruneRequest["stopping"] = [],
  ): Promise<Prunable> {
    return await countPrunable(this.#connections, this.#statements, retentionMs, limit, now, stopping);
  }

  async lastSuccesses(receiverKeys: readonly string[], now?: Instant): Promise<LastSuccesses> {
    return await lastSuccesses(this.#connections, this.#statements, receiverKeys, now);
  }

  async rememberSuccesses(now?: Instant): Promise<void> {
    await rememberSuccesses(this.#connections, this.#statements, now);
  }

  async rememberSuccess(receiverKey: string, now?: Instant): Promise<void> {
    const { rememberSuccess } = this.#statements;
    await this.#connections.cold("record the last success", rememberSuccess, [receiverKey, stampOrNull(now)]);
  }

  async blocked(receiverKeys: readonly string[], named: number): Promise<BlockedKeys[]> {
    if (receiverKeys.length === 0) return [];
    const parameters = [JSON.stringify(receiverKeys), named];
    const rows = await this.#connections.cold("find blocked keys", this.#statements.blocked, parameters);
    return rows.map(blockedOf);
  }

  async countBlocking(receiverKey: string, key: string): Promise<number> {
    return (await this.blocking(receiverKey, key)).length;
  }

  async blocking(receiverKey: string, key: string): Promise<Pick<EndedRecord, "id" | "completedAt">[]> {
    const rows = await this.#connections.cold("find dead deliveries", this.#statements.blocking, [receiverKey, key]);
    return rows.map(([id, at]) => ({ id: String(id), completedAt: instant(at) }));
  }

  async unblock(receiverKey: string, key: string, now?: Instant, deliveryIds?: readonly string[]): Promise<number> {
    const parameters = [receiverKey, key, stampOrNull(now), deliveryIds ? idsText(deliveryIds) : null];
    return (await this.#connections.cold("unblock a key", this.#statements.unblock, parameters)).length;
  }

  async failuresOfEvent(eventId: string, deliveryId?: string): Promise<Map<string, FailureRecord[]>> {
    const { failuresOfEvent, failuresOfDelivery } = this.#statements;
    const rows = deliveryId === undefined
      ? await this.#connections.cold("read failed attempts", failuresOfEvent, [eventId])
      : await this.#connections.cold("read failed attempts", failuresOfDelivery, [eventId, deliveryId]);
    return new Map(rows.map(([id, failures]) => [String(id), JSON.parse(String(failures))]));
  }

  async messageHistory(messageId: string): Promise<MessageHistoryRecord[]> {
    const rows = await this.#connections.cold("find a message", this.#statements.messageHistory, [messageId]);
    return rows.map(([json]) => JSON.parse(String(json)));
  }

  async causedBy(eventId: string, limit: number): Promise<EventRecord[]> {
    return await causedBy(this.#connections, this.#statements, eventId, limit);
  }

  async latestEvents(limit: number, name?: string): Promise<EventRecord[]> {
    return await latestEvents(this.#connections, this.#statements, limit, name);
  }

  async unknownEvents(eventIds: readonly string[]): Promise<string[]> {
    return await unknownOf(this.#connections, this.#statements.unknownEvents, eventIds);
  }

  async unknownDeliveries(deliveryIds: readonly string[]): Promise<string[]> {
    return await unknownOf(this.#connections, this.#statements.unknownDeliveries, deliveryIds);
  }

  async inspect(now?: Instant): Promise<Inspection> {
    return await inspect(this.#connections, this.#statements, this.#schema, migrationsOf(this.#schema), now);
  }

  async missingRights(needs: RelayNeeds): Promise<MissingRight[]> {
    return await missingRights(this.#connections, this.#statements, this.#schema, needs);
  }

  async laggingSequences(workload: Workload): Promise<DatabaseFault[]> {
    return await laggingSequences(this.#connections, this.#statements, this.#schema, workload);
  }

  async rowSecurity(workload: Workload): Promise<DatabaseFault[]> {
    return await rowSecurity(this.#connections, this.#statements, this.#schema, workload);
  }

  async hears(withinMs: number): Promise<boolean | null> {
    return await receivesNotifications(this.#connections, this.#statements, channelOf(this.#schema), withinMs);
  }
}

/** Renews the claims that a transaction acknowledges. Row locks do not hide them from its own statements. */
export async function renewOwnClaims(
  tx: PostgresTransaction<unknown>,
  { renew }: Statements,
  now: Instant | undefined,
): Promise<void> {
  const own = ownClaims(tx.acknowledges);
  if (own.length > 0) await tx.joined.run(renew, [renewalsOf(own), stampOrNull(now)], false);
}
