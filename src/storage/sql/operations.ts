import type { Instant } from "../../util/instant.ts";
import type { BackendDeliveryLog } from "../delivery_log.ts";
import type { StorageErasure } from "../erasure.ts";
import type { StorageEventLog } from "../event_log.ts";
import type { MessageHistoryRecord } from "../failures.ts";
import type {
  CancelFilter,
  EndedFilter,
  EndedRecord,
  FailedFilter,
  FailedRecord,
  Inspection,
  LastSuccesses,
  Prunable,
  PruneBatch,
  PruneCandidate,
  PruneRequest,
  RetryableRecord,
  RetryFilter,
  StorageOperations,
} from "../operations.ts";
import type { BlockedKeys } from "../ordered.ts";
import type { EventRecord, NewDelivery } from "../records.ts";
import { idCursor, isDeliveryId, validIds } from "../shared/keys.ts";
import type { Reopened, Reopening, StorageTransaction } from "../storage.ts";
import { type ColumnsOf, instant, integer, json, nullable, text } from "./columns.ts";
import { deliveryLogOn } from "./delivery_log.ts";
import type { Dialect, Page, QueuePosition } from "./dialect.ts";
import { erasureOn } from "./erasure.ts";
import { eventLogOn } from "./event_log.ts";
import { isFree, isOfReceiver, isOfTarget, isScheduled, ofEvent, selected } from "./fragments.ts";
import { copyMethods } from "./own_methods.ts";
import { type Choice, choose } from "./prune.ts";
import { Reader } from "./reader.ts";
import type { Runner } from "./runner.ts";
import { raw, sql, when } from "./template.ts";

/** The start of the year 1, which every backend can store. */
const EARLIEST: Instant = -62_135_596_800_000_000n;

/** Whether delivery `d` is owed, written so that it matches no index, which could displace that of its id or event. */
const IS_OWED = raw("d.status in ('pending', 'failed')");

/**
 * The part of `StorageOperations` that needs only `Queries`. A backend extends it and implements the rest: the writes
 * that lock rows, and what only its catalogue knows.
 */
export abstract class SqlOperations implements Partial<StorageOperations> {
  readonly eventLog: StorageEventLog;
  readonly deliveryLog: BackendDeliveryLog;
  readonly erasure: StorageErasure;
  readonly #runner: Runner;
  readonly #db: Dialect;

  constructor(runner: Runner) {
    copyMethods(SqlOperations.prototype, new.target.prototype);
    this.#runner = runner;
    this.#db = runner.dialect;
    this.eventLog = { ...eventLogOn(runner), addMissing: (deliveries, now) => this.addMissing(deliveries, now) };
    this.deliveryLog = deliveryLogOn(runner, () => this.maxErrors());
    this.erasure = erasureOn(runner);
  }

  /** See `StorageEventLog.addMissing`. */
  protected abstract addMissing(deliveries: readonly NewDelivery[], now?: Instant): Promise<number>;

  /** Deletes those of the chosen events (at least one) that are still prunable, in one transaction. */
  protected abstract deleteChosen(request: PruneRequest, choice: Choice): Promise<Prunable>;

  /** Keeps the rows that `within` is delivering from looking free to its own statements; see `ownClaims`. */
  protected abstract renewOwnClaims(within: StorageTransaction, now?: Instant): Promise<void>;

  /** How many errors a search reads at once. */
  protected maxErrors(): Promise<number> {
    return Promise.resolve(25_000);
  }

  async ended({ status, receiverKey: only, deliveryIds, after: last, limit }: EndedFilter): Promise<EndedRecord[]> {
    const db = this.#db;
    const after = { receiverKey: last?.receiverKey ?? "", id: idCursor(last?.id ?? "0") };
    const page = deliveryIds === undefined ? db.endedPage(status, { only, after, limit }) : sql`
      ${db.unsuccessful({ ids: validIds(deliveryIds) })} and d.status = ${status} and ${isOfReceiver(only)}
        and (d.receiver_key, d.id) > (${after.receiverKey}, ${db.rowId(after.id)})
      order by d.receiver_key, d.id limit ${limit}`;
    const reader = new Reader(this.#runner, "find ended deliveries", "poll");
    return await reader.rows({ ...summaryColumns(db), completedAt: instant("d.completed_at") }, sql`from ${page}`);
  }

  async failed(filter: FailedFilter): Promise<FailedRecord[]> {
    const db = this.#db;
    return await new Reader(this.#runner, "find failed deliveries").rows(
      { ...summaryColumns(db), availableAt: instant("d.available_at") },
      sql`from ${db.queuePage(sql`${db.owed} and d.status = 'failed'`, pageOf(filter))}`,
    );
  }

  async retryable(filter: RetryFilter, now?: Instant): Promise<RetryableRecord[]> {
    const db = this.#db;
    const { target, deliveryIds, includeScheduled } = filter;
    const owed = deliveryIds ? sql`${db.unsuccessful({ ids: validIds(deliveryIds) })} and ${IS_OWED}` : db.owed;
    // The lease excludes rows that were claimed early, and rows parked with a task backend.
    const waiting = sql`${owed} and ${db.queueAt} > ${db.clock(now)} and ${isFree(db, now)} and ${isOfTarget(target)}
      and not ${includeScheduled ? raw("false") : isScheduled(db, now)}`;
    return await new Reader(this.#runner, "find deliveries to retry", "byIndexes").rows({
      id: text("d.id"),
      receiverKey: text("d.receiver_key"),
      availableAt: instant("d.available_at"),
      changedAt: instant("case when d.claimed_at > d.owed_since then d.claimed_at else d.owed_since end"),
      lastError: nullable(text("d.last_error")),
    }, sql`from ${db.queuePage(waiting, pageOf(filter))}`);
  }

  async cancellable(filter: CancelFilter, now?: Instant, within?: StorageTransaction): Promise<string[]> {
    const db = this.#db;
    if (within !== undefined) await this.renewOwnClaims(within, now);
    return await new Reader(this.#runner, "find deliveries to cancel", "work", within).values(
      text("d.id"),
      sql`from ${selected(db, filter, db.unsuccessful)} and ${IS_OWED} and ${isFree(db, now)}
        and ${when(filter.after, (id) => sql`d.id > ${db.rowId(idCursor(id))}`)}
        and ${when(filter.owedAt, (at) => sql`d.owed_since <= ${at}`)}
      order by d.id limit ${filter.limit}`,
    );
  }

  async countReopen(events: readonly Reopening[]): Promise<Reopened> {
    const [row] = await this.#runner.on("find settled deliveries").rows("countReopen", deliveriesToReopen(events));
    return { reopened: Number(row![0]), added: Number(row![1]) };
  }

  async prune(request: PruneRequest, now?: Instant): Promise<PruneBatch> {
    const choice = choose(await this.pruneCandidates(request, now), request);
    if (choice.ids.length === 0) return { events: 0, deliveries: 0, next: choice.next };
    const { events, deliveries } = await this.deleteChosen(request, choice);
    return { events, deliveries, next: events + deliveries > 0 ? choice.next : choice.nextIfNoneDeleted };
  }

  async pruneCandidates(request: PruneRequest, now?: Instant): Promise<PruneCandidate[]> {
    const { arm, after, maxEvents, maxRows, retentionMs, stopping } = request;
    const on = this.#runner.on("find events to prune");
    const rows = await on.rows("prunable", after ?? "", maxEvents, maxRows, stopping, now, retentionMs, arm);
    return rows.map(([id, cursor, deliveries]) => ({
      id: String(id),
      cursor: String(cursor),
      deliveries: deliveries === null ? null : Number(deliveries),
    }));
  }

  async countPrunable(
    retentionMs: number,
    limit: number | null,
    now?: Instant,
    stopping: PruneRequest["stopping"] = [],
  ): Promise<Prunable> {
    const [row] = await this.#runner.on("count events to prune").rows(
      "countPrunable",
      now,
      retentionMs,
      limit,
      stopping,
    );
    return { events: Number(row![0]), deliveries: Number(row![1]) };
  }

  async lastSuccesses(receiverKeys: readonly string[], now?: Instant): Promise<LastSuccesses> {
    const [first, ...rows] = await this.#runner.on("find the last successes").rows("lastSuccesses", receiverKeys, now);
    return {
      now: this.#runner.instant(first![1]),
      successes: rows.filter(([, at]) => at !== null)
        .map(([key, at]) => ({ receiverKey: String(key), succeededAt: this.#runner.instant(at) })),
    };
  }

  async rememberSuccess(receiverKey: string, now?: Instant): Promise<void> {
    await this.#runner.on("record the last success").values("rememberSuccess", receiverKey, now);
  }

  async blocked(receiverKeys: readonly string[], named: number): Promise<BlockedKeys[]> {
    if (receiverKeys.length === 0) return [];
    const rows = await this.#runner.on("find blocked keys").rows("blocked", receiverKeys, named);
    return rows.map(([key, keys, first]) => (
      { receiverKey: String(key), keys: Number(keys), first: JSON.parse(String(first)) }
    ));
  }

  async countBlocking(receiverKey: string, key: string): Promise<number> {
    return (await this.blocking(receiverKey, key)).length;
  }

  async blocking(receiverKey: string, key: string): Promise<Pick<EndedRecord, "id" | "completedAt">[]> {
    const rows = await this.#runner.on("find dead deliveries").rows("blocking", receiverKey, key);
    return rows.map(([id, at]) => ({ id: String(id), completedAt: this.#runner.instant(at) }));
  }

  async unblock(receiverKey: string, key: string, now?: Instant, deliveryIds?: readonly string[]): Promise<number> {
    const ids = deliveryIds && validIds(deliveryIds);
    return (await this.#runner.on("unblock a key").values("unblock", receiverKey, key, now, ids)).length;
  }

  async messageHistory(messageId: string): Promise<MessageHistoryRecord[]> {
    const copies = this.#db.ofEachConsumer("inbox", sql`d.message_id = ${messageId}`);
    return await new Reader(this.#runner, "find a message").rows<MessageHistoryRecord>({
      consumer: text("d.consumer"),
      topic: text("coalesce(d.topic, '')"),
      status: text("d.status"),
      attempts: integer("d.attempts"),
      lastError: nullable(text("d.last_error")),
      failures: json("coalesce(d.failures, '[]')"),
    }, sql`from ${copies} order by ${this.#db.bytewise("d.consumer")}`);
  }

  async causedBy(eventId: string, limit: number): Promise<EventRecord[]> {
    const rows = await this.#runner.on("find events").rows("causedBy", eventId, limit);
    return rows.map((row) => this.#runner.event(row));
  }

  async latestEvents(limit: number, name?: string): Promise<EventRecord[]> {
    const rows = await this.#runner.on("find events").rows("latestEvents", name, limit);
    return rows.map((row) => this.#runner.event(row));
  }

  async unknownEvents(eventIds: readonly string[]): Promise<string[]> {
    if (eventIds.length === 0) return [];
    return (await this.#runner.on("look up ids").values("unknownEvents", eventIds)).map(String);
  }

  async unknownDeliveries(deliveryIds: readonly string[]): Promise<string[]> {
    const ids = deliveryIds.filter(isDeliveryId);
    const unknown = ids.length === 0 ? [] : await this.#runner.on("look up ids").values("unknownDeliveries", ids);
    return [...unknown.map(String), ...deliveryIds.filter((id) => !isDeliveryId(id))];
  }

  /** The receivers' part of `inspect`. Fails if a table, column or index that it reads is missing. */
  protected async inspectReceivers(): Promise<Pick<Inspection, "owing" | "announced">> {
    const db = this.#db;
    const reader = new Reader(this.#runner, "inspect the database");
    const named = db.perReceiver(
      "owed",
      (rows) => sql`select d.receiver_key, ${ofEvent(db, "name")} as name from ${rows}`,
    );
    const owing = await reader.rows(
      { receiverKey: text("o.receiver_key"), eventName: nullable(text("o.name")), deliveries: integer("count(*)") },
      sql`from (${named}) o group by o.receiver_key, o.name order by o.receiver_key, o.name`,
    );
    const announced = await reader.rows(
      {
        receiverKey: text("r.receiver_key"),
        app: text("r.app"),
        release: text("r.release"),
        lastSeen: instant("r.last_seen"),
      },
      sql`from ${db.table("receivers")} r order by r.receiver_key, r.app, r.release`,
    );
    return { owing, announced };
  }
}

/** Flattens the deliveries of a `reopen`, keeping the first of any duplicates. */
export function deliveriesToReopen(events: readonly Reopening[]): NewDelivery[] {
  const wanted = new Map<string, NewDelivery>();
  for (const { eventId, deliveries } of events) {
    for (const delivery of deliveries) {
      const key = JSON.stringify([eventId, delivery.receiverKey, delivery.target]);
      if (!wanted.has(key)) wanted.set(key, { ...delivery, eventId });
    }
  }
  return [...wanted.values()];
}

function pageOf({ receiverKey: only, after, limit }: FailedFilter): Page<QueuePosition> {
  const { receiverKey, availableAt, id } = after ?? { receiverKey: only ?? "", availableAt: EARLIEST, id: "0" };
  return { only, after: { receiverKey, availableAt, id: idCursor(id) }, limit };
}

/** The columns that ended and failed rows share. */
function summaryColumns(db: Dialect): ColumnsOf<Omit<EndedRecord, "completedAt">> {
  return {
    id: text("d.id"),
    eventId: text("d.event_id"),
    eventName: nullable(text(ofEvent(db, "name"))),
    receiverKey: text("d.receiver_key"),
    target: text("d.target"),
    attempts: integer("d.attempts"),
    lastError: nullable(text("d.last_error")),
  };
}
