import type { Instant } from "../../util/instant.ts";
import type { StorageBacklog } from "../backlog.ts";
import type { StorageHeartbeats } from "../heartbeats.ts";
import type { StorageInbox } from "../inbox.ts";
import type { StorageLimits } from "../limits.ts";
import type { StorageOperations } from "../operations.ts";
import type { StoragePauses } from "../pauses.ts";
import type { ClaimedDelivery, DeliveryRecord, EventRecord, HealthRecord, NewDelivery } from "../records.ts";
import type { StorageSamples } from "../samples.ts";
import type { Fence } from "../settlement.ts";
import { byClaimOrder } from "../shared/claimed.ts";
import { isDeliveryId, validIds } from "../shared/keys.ts";
import type { Status } from "../states.ts";
import type {
  Acknowledgement,
  AcknowledgementLimits,
  Announcement,
  Capabilities,
  ClaimOnlyRequest,
  DeliveryFilter,
  EventFilter,
  Migration,
  Reopened,
  Reopening,
  Storage,
  StorageTransaction,
} from "../storage.ts";
import type { ClaimedTargets, ClaimTargetsRequest, StorageTargets } from "../targets.ts";
import { backlogOn } from "./backlog.ts";
import { heartbeatsOn } from "./heartbeats.ts";
import { limitsOn } from "./limits.ts";
import { deliveriesToReopen } from "./operations.ts";
import { copyMethods } from "./own_methods.ts";
import { pausesOn } from "./pauses.ts";
import { instantOrNull, textOrNull } from "./rows.ts";
import type { Columns, Runner } from "./runner.ts";
import { samplesOn } from "./samples.ts";
import { targetsOn } from "./targets.ts";

/** Rows that one `giveOrder` changes. */
const ORDERED_ROWS = 1000;

/**
 * The part of `Storage` that needs only `Queries`. A backend extends it and implements the rest of `Storage`:
 * transactions, fires, claims, settlements, wake-ups and migrations.
 */
export abstract class SqlStorage<Tx> implements Partial<Storage<Tx>> {
  abstract readonly name: string;
  abstract readonly capabilities: Capabilities;
  abstract readonly migrations: readonly Migration[];
  abstract readonly operations: StorageOperations;
  abstract readonly inbox: StorageInbox;
  readonly samples: StorageSamples;
  readonly limits: StorageLimits;
  readonly heartbeats: StorageHeartbeats;
  readonly pauses: StoragePauses;
  readonly targets: StorageTargets;
  readonly backlog: StorageBacklog;
  readonly #runner: Runner;

  constructor(runner: Runner) {
    copyMethods(SqlStorage.prototype, new.target.prototype);
    this.#runner = runner;
    this.samples = samplesOn(runner);
    this.limits = limitsOn(runner);
    this.heartbeats = heartbeatsOn(runner, (read) => this.ifHeartbeatsReadable(read));
    this.pauses = pausesOn(runner);
    this.backlog = backlogOn(runner);
    this.targets = {
      ...targetsOn(runner),
      claim: (request, within) => this.claimTargets(request, within),
      prune: (now) => this.pruneTargets(now),
    };
  }

  abstract acknowledgeAll(
    fences: readonly Fence[],
    limits: AcknowledgementLimits,
    within?: StorageTransaction,
  ): Promise<Acknowledgement<Tx> | null>;

  /** `claimOnly` for the request's `receivers`, none of which is ordered. There may be none. */
  protected abstract claimNamed(request: ClaimOnlyRequest, within?: StorageTransaction): Promise<ClaimedDelivery[]>;

  /** `claimOnly` for those of the request's `ordered` that are among its `receivers`. */
  protected abstract claimNamedInOrder(
    request: ClaimOnlyRequest,
    within?: StorageTransaction,
  ): Promise<ClaimedDelivery[]>;

  /** See `StorageTargets.claim`. */
  protected abstract claimTargets(request: ClaimTargetsRequest, within?: StorageTransaction): Promise<ClaimedTargets>;

  /** See `StorageTargets.prune`. */
  protected abstract pruneTargets(now?: Instant): Promise<number>;

  /** `reopen` for at least one delivery, without duplicates. */
  protected abstract reopenDeliveries(wanted: readonly NewDelivery[], now?: Instant): Promise<Reopened>;

  /** Runs `read`, or returns null if the table of heartbeats is missing or may not be read. */
  protected abstract ifHeartbeatsReadable<R>(read: () => Promise<R>): Promise<R | null>;

  async claimOnly(request: ClaimOnlyRequest, within?: StorageTransaction): Promise<ClaimedDelivery[]> {
    const { ordered = [] } = request;
    if (ordered.length === 0) return await this.claimNamed(request, within);
    const receivers = request.receivers.filter(({ key }) => !ordered.some((one) => one.key === key));
    const rows = await this.claimNamed({ ...request, receivers }, within);
    return [...rows, ...await this.claimNamedInOrder(request, within)].sort(byClaimOrder);
  }

  acknowledge(
    fence: Fence,
    limits: AcknowledgementLimits,
    within?: StorageTransaction,
  ): Promise<Acknowledgement<Tx> | null> {
    return this.acknowledgeAll([fence], limits, within);
  }

  async giveOrder(receivers: readonly string[]): Promise<number> {
    if (receivers.length === 0) return 0;
    return (await this.#runner.on("order deliveries").values("giveOrder", receivers, ORDERED_ROWS)).length;
  }

  async releaseUnknown(worker: string, held: readonly string[]): Promise<number> {
    return (await this.#runner.on("release claims").values("releaseUnknown", worker, validIds(held))).length;
  }

  async strangers(known: readonly string[], graceMs: number, now?: Instant): Promise<string[]> {
    return (await this.#runner.on("find unknown receivers").values("strangers", known, graceMs, now)).map(String);
  }

  async announce({ app, release, receivers, now }: Announcement): Promise<void> {
    if (receivers.length === 0) return;
    await this.#runner.on("announce the receivers").values("announce", receivers, app, release, now);
  }

  async reopen(events: readonly Reopening[], now?: Instant): Promise<Reopened> {
    const wanted = deliveriesToReopen(events);
    return wanted.length === 0 ? { reopened: 0, added: 0 } : await this.reopenDeliveries(wanted, now);
  }

  async health(now?: Instant): Promise<HealthRecord> {
    const rows = await this.#runner.on("read the health").rows("health", now);
    const receivers = rows.map((row) => ({ receiverKey: String(row[0]), ...healthOf([row], this.#runner) }));
    return { ...healthOf(rows, this.#runner), receivers };
  }

  async findEvents({ name, ids }: EventFilter, within?: StorageTransaction): Promise<EventRecord[]> {
    const rows = await this.#runner.on("find events", within).rows("findEvents", name, ids);
    return rows.map((row) => this.#runner.event(row));
  }

  async findDeliveries(filter: DeliveryFilter, now?: Instant, within?: StorageTransaction): Promise<DeliveryRecord[]> {
    const { eventId, receiverKey, deliveryId } = filter;
    if (deliveryId !== undefined && !isDeliveryId(deliveryId)) return [];
    const on = this.#runner.on("find deliveries", within);
    const rows = await on.rows("findDeliveries", eventId, receiverKey, deliveryId, now);
    return rows.map((row) => deliveryOf(row, this.#runner));
  }
}

/** Adds up rows of `health`. */
function healthOf(rows: readonly Columns[], runner: Runner): Omit<HealthRecord, "receivers"> {
  const sum = (column: number): number => rows.reduce((total, row) => total + Number(row[column]), 0);
  const since = rows.flatMap((row) => instantOrNull(row[7], runner) ?? []);
  return {
    owed: sum(1),
    scheduled: sum(2),
    claimed: sum(3),
    lapsed: sum(4),
    dead: sum(5),
    orphaned: sum(6),
    oldestOwedSince: since.length === 0 ? null : since.reduce((oldest, at) => at < oldest ? at : oldest),
  };
}

function deliveryOf(row: Columns, runner: Runner): DeliveryRecord {
  return {
    id: String(row[0]),
    eventId: String(row[1]),
    receiverKey: String(row[2]),
    target: String(row[3]),
    status: String(row[4]) as Status,
    attempts: Number(row[5]),
    maxAttempts: Number(row[6]),
    lapses: Number(row[7]),
    availableAt: runner.instant(row[8]),
    dueAt: instantOrNull(row[9], runner),
    owedSince: runner.instant(row[10]),
    claimedBy: textOrNull(row[11]),
    claimedAt: instantOrNull(row[12], runner),
    leasedUntil: instantOrNull(row[13], runner),
    completedAt: instantOrNull(row[14], runner),
    lastError: textOrNull(row[15]),
  };
}
