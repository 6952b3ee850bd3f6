import type { Instant } from "../../util/instant.ts";
import type { StorageDeliveryLog } from "../delivery_log.ts";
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
import { deliveryLogOn } from "./delivery_log.ts";
import { erasureOn } from "./erasure.ts";
import { eventLogOn } from "./event_log.ts";
import { copyMethods } from "./own_methods.ts";
import { type Choice, choose } from "./prune.ts";
import { parsed, textOrNull } from "./rows.ts";
import type { Columns, Runner } from "./runner.ts";

/** The start of the year 1, which every backend can store. */
const EARLIEST: Instant = -62_135_596_800_000_000n;

type RetryableRow = [id: string, receiver: string, availableAt: string, changedAt: string, lastError: string | null];

/**
 * The part of `StorageOperations` that needs only `Queries`. A backend extends it and implements the rest: the writes
 * that lock rows, and what only its catalogue knows.
 */
export abstract class SqlOperations implements Partial<StorageOperations> {
  readonly eventLog: StorageEventLog;
  readonly deliveryLog: StorageDeliveryLog;
  readonly erasure: StorageErasure;
  readonly #runner: Runner;

  constructor(runner: Runner) {
    copyMethods(SqlOperations.prototype, new.target.prototype);
    this.#runner = runner;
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

  async ended({ status, receiverKey, deliveryIds, after, limit }: EndedFilter): Promise<EndedRecord[]> {
    const on = this.#runner.on("find ended deliveries");
    const page = [status, after?.receiverKey ?? "", idCursor(after?.id ?? "0"), limit] as const;
    const rows = deliveryIds !== undefined
      ? await on.rows("endedNamed", ...page, receiverKey, validIds(deliveryIds))
      : await (receiverKey === undefined ? on.rows("ended", ...page) : on.rows("endedOf", ...page, receiverKey));
    return rows.map((row) => ({ ...summaryOf(row), completedAt: this.#runner.instant(row[6]) }));
  }

  async failed({ receiverKey, after, limit }: FailedFilter): Promise<FailedRecord[]> {
    const from = positionOf(after ?? { receiverKey: receiverKey ?? "", availableAt: EARLIEST, id: "0" });
    const rows = await this.#runner.on("find failed deliveries").rows("failed", ...from, limit, receiverKey);
    return rows.map((row) => ({ ...summaryOf(row), availableAt: this.#runner.instant(row[6]) }));
  }

  async retryable(filter: RetryFilter, now?: Instant): Promise<RetryableRecord[]> {
    const { receiverKey, target, deliveryIds, includeScheduled, after, limit } = filter;
    const from = positionOf(after ?? { receiverKey: receiverKey ?? "", availableAt: 0n, id: "0" });
    const filters = [receiverKey, target, deliveryIds && validIds(deliveryIds), includeScheduled] as const;
    const rows = this.#runner.on("find deliveries to retry").values("retryable", now, ...from, limit, ...filters);
    return (await parsed<RetryableRow>(rows)).map(([id, receiverKey, availableAt, changedAt, lastError]) => (
      { id, receiverKey, availableAt: BigInt(availableAt), changedAt: BigInt(changedAt), lastError }
    ));
  }

  async cancellable(filter: CancelFilter, now?: Instant, within?: StorageTransaction): Promise<string[]> {
    const { receiverKeys, target, eventIds, eventName, deliveryIds, owedAt, after, limit } = filter;
    const filters = [receiverKeys, eventIds, eventName, deliveryIds && validIds(deliveryIds), owedAt, target] as const;
    if (within !== undefined) await this.renewOwnClaims(within, now);
    const on = this.#runner.on("find deliveries to cancel", within);
    const from = after === undefined ? null : idCursor(after);
    return (await on.values("cancellable", now, from, limit, ...filters)).map(String);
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
    return await parsed(this.#runner.on("find a message").values("messageHistory", messageId));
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
    const on = this.#runner.on("inspect the database");
    return {
      owing: (await on.rows("owing")).map(([receiverKey, eventName, deliveries]) => ({
        receiverKey: String(receiverKey),
        eventName: textOrNull(eventName),
        deliveries: Number(deliveries),
      })),
      announced: (await on.rows("announced")).map(([receiverKey, app, release, lastSeen]) => ({
        receiverKey: String(receiverKey),
        app: String(app),
        release: String(release),
        lastSeen: this.#runner.instant(lastSeen),
      })),
    };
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

function positionOf(row: Pick<FailedRecord, "receiverKey" | "availableAt" | "id">): [string, Instant, string] {
  return [row.receiverKey, row.availableAt, idCursor(row.id)];
}

/** The columns that ended and failed rows share. */
function summaryOf(row: Columns): Omit<EndedRecord, "completedAt"> {
  const [id, eventId, eventName, receiverKey, target, attempts, , lastError] = row;
  return {
    id: String(id),
    eventId: String(eventId),
    eventName: textOrNull(eventName),
    receiverKey: String(receiverKey),
    target: String(target),
    attempts: Number(attempts),
    lastError: textOrNull(lastError),
  };
}
