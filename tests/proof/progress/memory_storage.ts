/**
 * A storage in memory, with only what firing, relays, eager delivery and pausing need. It answers as SQLite does, which
 * progress.slow.test.ts checks by comparing timelines. It has no rollback, row locks, dead rows or payload limit.
 */
import type { LimitRecord, StorageLimits } from "../../../src/storage/contract/limits.ts";
import type { ClaimedInOrder } from "../../../src/storage/contract/ordered.ts";
import { pauseQueries, type PauseRecord } from "../../../src/storage/sql/queries/pauses.ts";
import type { ClaimedDelivery, DeliveryRecord, EventRecord } from "../../../src/storage/contract/records.ts";
import type { Answer, Fence, FencedSettlement } from "../../../src/storage/contract/settlement.ts";
import { targetDigest } from "../../../src/storage/contract/keys.ts";
import { type Backend, isBackend, type Position } from "../../../src/storage/contract/backend.ts";
import type { StorageTransaction } from "../../../src/storage/contract/transaction.ts";
import type { StorageTargets, TargetQuota } from "../../../src/storage/contract/targets.ts";
import type { Instant } from "../../../src/util/instant.ts";
import { fake, fakeQueries } from "../../support/changed_storage.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";
import { successQueries } from "../../../src/storage/sql/queries/successes.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";
import { waitingQueries } from "../../../src/operations/inspect/waiting_queries.ts";
import { breakerQueries } from "../../../src/delivery/breaker/queries.ts";
import { checkQueries } from "../../../src/operations/checks/queries.ts";
import { missedEventQueries } from "../../../src/operations/missed/queries.ts";
import { erasureQueries } from "../../../src/operations/erase/queries.ts";
import { NO_STANDBY } from "../../../src/storage/contract/standby.ts";
import { settleThenClaim } from "../../../src/storage/sql/storage.ts";
import { eventLogQueries } from "../../../src/storage/sql/queries/event_log.ts";

/** How long a due row gives its order key priority over the scan, in microseconds. */
const RECENTLY_DUE = 10_000_000;
/** How many rows that are not due yet `targets.recent` returns. */
const UPCOMING_ROWS = 16;

/** A delivery. Times are microseconds since 1970, as numbers, which compare faster than instants. */
interface Row {
  readonly id: number;
  readonly event: EventRecord;
  readonly receiverKey: string;
  readonly target: string;
  readonly orderKey: string | null;
  readonly maxAttempts: number;
  readonly dueAt: Instant | null;
  readonly owedSince: Instant;
  status: "pending" | "failed" | "succeeded";
  attempts: number;
  lapses: number;
  availableAt: number;
  leasedUntil: number | null;
  fence: Fence | undefined;
}

function unsupported(what: string): never {
  throw new Error(`The simulation's storage does not support ${what}: add it to memory_storage.ts`);
}

/** Methods that throw. Optional members of the contract are left out instead. */
function missing(...names: string[]): object {
  return Object.fromEntries(names.map((name) => [name, () => unsupported(name)]));
}

function timeOf(now: Instant | undefined): number {
  return now === undefined ? unsupported("a call without `now`") : Number(now);
}

const inQueueOrder = (a: Row, b: Row): number => a.availableAt - b.availableAt || a.id - b.id;
const isFree = (row: Row, now: number): boolean => (row.leasedUntil ?? 0) <= now;
const isClaimable = (row: Row, now: number): boolean => row.availableAt <= now && isFree(row, now);
const waitMs = (row: Row, now: number): number =>
  Math.max(0, Math.ceil((Math.max(row.availableAt, row.leasedUntil ?? 0) - now) / 1000));

/** The deliveries table. */
class Table {
  readonly #all: Row[] = [];
  readonly #queues = new Map<string, Row[]>();
  readonly #keys = new Map<string, Map<string, Row[]>>();

  get(id: string): Row | undefined {
    return this.#all[Number(id) - 1];
  }

  get receiverKeys(): string[] {
    return [...this.#queues.keys()];
  }

  /** A receiver's owed rows, in queue order. */
  queue(receiverKey: string): Row[] {
    return entryOf(this.#queues, receiverKey, () => []);
  }

  /** A receiver's owed rows by order key, each in id order. */
  keys(receiverKey: string): Map<string, Row[]> {
    return entryOf(this.#keys, receiverKey, () => new Map());
  }

  /** The only row of an order key that may be claimed. Rows are never reopened, so it is also the leased one. */
  head(receiverKey: string, orderKey: string): Row | undefined {
    return this.keys(receiverKey).get(orderKey)?.[0];
  }

  isHead(row: Row): boolean {
    return row.orderKey === null || this.head(row.receiverKey, row.orderKey) === row;
  }

  add(fields: Omit<Row, "id">): void {
    const row = { id: this.#all.length + 1, ...fields };
    this.#all.push(row);
    const queue = this.queue(row.receiverKey);
    queue.splice(queue.findLastIndex((other) => inQueueOrder(other, row) < 0) + 1, 0, row);
    if (row.orderKey !== null) entryOf(this.keys(row.receiverKey), row.orderKey, () => []).push(row);
  }

  lease(row: Row, claimedBy: string, leaseMs: number, now: number): ClaimedDelivery {
    if (row.leasedUntil !== null) row.lapses++;
    row.leasedUntil = now + leaseMs * 1000;
    const claimedAt = BigInt(Math.max(now, Number(row.fence?.claimedAt ?? 0) + 1));
    const fence = row.fence = { id: String(row.id), claimedBy, claimedAt };
    const { receiverKey, target, attempts, maxAttempts, lapses, dueAt, owedSince, event } = row;
    const [availableAt, claimedNow] = [BigInt(row.availableAt), BigInt(now)];
    return {
      fence,
      receiverKey,
      target,
      attempts,
      maxAttempts,
      lapses,
      availableAt,
      dueAt,
      owedSince,
      claimedNow,
      event,
    };
  }

  /** The row, if this is its latest claim. */
  claimedWith({ id, claimedBy, claimedAt }: Fence): Row | undefined {
    const row = this.get(id);
    return row?.fence?.claimedAt === claimedAt && row.fence.claimedBy === claimedBy ? row : undefined;
  }

  settle({ fence, settlement }: FencedSettlement, now: number): Answer {
    const row = this.claimedWith(fence);
    if (row === undefined) return "lost";
    if (row.leasedUntil === null) return "already";
    row.leasedUntil = null;
    const { kind } = settlement;
    const queue = this.queue(row.receiverKey);
    if (kind === "succeeded" || kind === "retryAt") row.attempts++;
    if (kind === "succeeded") {
      row.status = "succeeded";
      queue.splice(queue.indexOf(row), 1);
      const keys = this.keys(row.receiverKey);
      const rows = keys.get(row.orderKey!);
      rows?.splice(rows.indexOf(row), 1);
      if (rows?.length === 0) keys.delete(row.orderKey!);
    } else if ("delayMs" in settlement) {
      if (kind !== "postponed") row.status = "failed";
      row.availableAt = now + Math.round(settlement.delayMs * 1000);
      queue.sort(inQueueOrder);
    } else if (kind !== "released") unsupported(`the outcome "${kind}"`);
    return "applied";
  }
}

function entryOf<V>(map: Map<string, V>, key: string, create: () => V): V {
  if (!map.has(key)) map.set(key, create());
  return map.get(key)!;
}

/** The first claimable rows that `matches`. */
function firstClaimable(queue: readonly Row[], now: number, limit: number, matches: (row: Row) => boolean): Row[] {
  const rows: Row[] = [];
  for (const row of queue) {
    if (rows.length >= limit || row.availableAt > now) break;
    if (isFree(row, now) && matches(row)) rows.push(row);
  }
  return rows;
}

function isFrom(from: Position | undefined): (row: Row) => boolean {
  if (from === undefined) return () => true;
  const [at, id] = [Number(from.availableAt), Number(from.id)];
  return (row) => (row.availableAt - at || row.id - id) >= 0;
}

function soonest(rows: readonly Row[], now: number): number | null {
  return rows.length === 0 ? null : rows.reduce((least, row) => Math.min(least, waitMs(row, now)), Infinity);
}

/** The claimable heads of the `first` keys and then of the `scanned` ones, and the last scanned key among them. */
function headsOf(
  table: Table,
  receiverKey: string,
  first: readonly string[],
  scanned: readonly string[],
  limit: number,
  now: number,
): { heads: Row[]; lastScanned: string | undefined } {
  const heads: Row[] = [];
  for (const key of new Set([...first, ...scanned])) {
    const head = table.head(receiverKey, key);
    if (heads.length < limit && head && isClaimable(head, now)) heads.push(head);
  }
  const last = heads.at(-1)?.orderKey ?? undefined;
  return { heads, lastScanned: last === undefined || first.includes(last) ? undefined : last };
}

function claimableInOrder(
  table: Table,
  { key, after = "", keys = [], scanOnly }: ClaimedInOrder,
  limit: number,
  window: number,
  now: number,
): { heads: Row[]; next: string | null } {
  const recent = table.queue(key).filter(({ availableAt }) => now - RECENTLY_DUE < availableAt && availableAt <= now);
  const first = scanOnly
    ? []
    : [...keys, ...recent.toReversed().slice(0, window).map(({ orderKey }) => orderKey!)].sort();
  const scanned = [...table.keys(key).keys()].filter((one) => one > after).sort().slice(0, window);
  const { heads, lastScanned } = headsOf(table, key, first, scanned, limit, now);
  return { heads, next: heads.length === limit ? lastScanned ?? after : scanned[window - 1] ?? null };
}

function heartbeatsOf(): ReturnType<typeof heartbeatQueries> {
  const beats = new Map<string, { report: string; at: number }>();
  return {
    write: (worker, report, _keepMs, now) => Promise.resolve(void beats.set(worker, { report, at: timeOf(now) })),
    remove: (worker) => Promise.resolve(void beats.delete(worker)),
    read: (now) =>
      Promise.resolve(
        [...beats].map(([worker, { report, at }]) => ({ worker, report, ageMs: (timeOf(now) - at) / 1000 })),
      ),
  };
}

function targetsOf(table: Table): StorageTargets {
  const digests = new Map<string, string>();
  const digestOf = (target: string): string => entryOf(digests, target, () => targetDigest(target));

  function inOrder(key: string, quota: TargetQuota, window: number, now: number): [Row[], next: string | undefined] {
    const { target, limit, after = "", keys = [] } = quota;
    const scanned = [...table.keys(key)].filter(([one, [head]]) => head!.target === target && one > after)
      .map(([one]) => one).sort().slice(0, window);
    const { heads, lastScanned } = headsOf(table, key, keys, scanned, limit, now);
    return [heads, heads.length === limit ? lastScanned ?? after : scanned[window - 1]];
  }

  return {
    recent(receivers, window, at) {
      const now = timeOf(at);
      return Promise.resolve(receivers.flatMap(({ key, isOrdered, lookbackMs = Infinity }) => {
        const queue = table.queue(key);
        const due = queue.filter(({ availableAt }) => now - lookbackMs * 1000 <= availableAt && availableAt <= now);
        const upcoming = queue.filter(({ availableAt }) => availableAt > now).slice(0, UPCOMING_ROWS);
        const byId = (a: Row, b: Row): number => a.id - b.id;
        return [...due.slice(-window).sort(byId), ...upcoming.sort(byId)].map((row) => ({
          id: String(row.id),
          receiverKey: key,
          target: row.target,
          orderKey: row.orderKey,
          availableAt: BigInt(row.availableAt),
          isDue: row.availableAt <= now,
          waitMs: !isOrdered || table.isHead(row) ? waitMs(row, now) : null,
        }));
      }));
    },
    sweep({ key, isOrdered }, after, window, at) {
      const now = timeOf(at);
      const visited = [...Map.groupBy(table.queue(key), ({ target }) => digestOf(target))]
        .filter(([digest, rows]) => digest > after && rows.some((row) => isFree(row, now)))
        .sort(([a], [b]) => a < b ? -1 : 1).slice(0, window);
      const targets = visited.flatMap(([, rows]) => {
        const index = rows.findIndex((row) => isFree(row, now));
        const { target, availableAt } = rows[index]!;
        if (!rows.some((row) => isClaimable(row, now) && (!isOrdered || table.isHead(row)))) return [];
        return { target, availableAt: BigInt(availableAt), hasMore: (rows[index + 1]?.availableAt ?? Infinity) <= now };
      });
      return Promise.resolve({ targets, next: visited[window - 1]?.[0] ?? null });
    },
    firstUntargeted(key, at) {
      const [row] = firstClaimable(table.queue(key), timeOf(at), 1, ({ target }) => target === "");
      return Promise.resolve(row ? BigInt(row.availableAt) : null);
    },
    claim({ worker, receiver: { key, isOrdered }, leaseMs, quotas, window, ignoreBackoff, now: at }) {
      if (ignoreBackoff) unsupported("ignoreBackoff");
      const now = timeOf(at);
      const next = new Map<string, string>();
      const rows = quotas.flatMap((quota) => {
        const { target, limit } = quota;
        const from = Number(quota.from ?? 0);
        const isWanted = (row: Row): boolean => row.target === target && row.availableAt >= from;
        if (!isOrdered) return firstClaimable(table.queue(key), now, limit, isWanted);
        const [heads, after] = inOrder(key, quota, window, now);
        if (after !== undefined) next.set(target, after);
        return heads;
      });
      return Promise.resolve({
        rows: rows.sort(inQueueOrder).map((row) => table.lease(row, worker, leaseMs, now)),
        next,
      });
    },
  };
}

function countsOf(rows: readonly Row[], now: number): { owed: number; claimed: number } {
  return {
    owed: rows.filter(({ dueAt }) => Number(dueAt ?? 0) <= now).length,
    claimed: rows.filter((row) => !isFree(row, now)).length,
  };
}

/** Stores the record under the next version, if `version` is the stored one. */
function compareAndSet<T extends { readonly version: number }>(
  records: Map<string, T>,
  key: string,
  record: T,
): boolean {
  if ((records.get(key)?.version ?? record.version) !== record.version) return false;
  records.set(key, { ...record, version: record.version + 1 });
  return true;
}

function limitsOf(table: Table): StorageLimits {
  const records = new Map<string, LimitRecord>();
  const write = (record: LimitRecord): boolean => compareAndSet(records, record.receiverKey, record);
  return {
    read: (keys, at) =>
      Promise.resolve(keys.map((receiverKey) => {
        const now = timeOf(at);
        const { version = 0, starts = [], holders: all = [] } = records.get(receiverKey) ?? {};
        const holders = all.filter((id) => table.get(id)!.leasedUntil !== null);
        const lapsed = holders.filter((id) => isFree(table.get(id)!, now));
        return { receiverKey, version, starts, holders, lapsed, nowMs: Math.floor(now / 1000) };
      })),
    compareAndSet: (record) => Promise.resolve(write(record)),
    compareAndSetAll: (all) => Promise.resolve(new Set(all.filter(write).map(({ receiverKey }) => receiverKey))),
  };
}

function pausesOf(): ReturnType<typeof pauseQueries> {
  const records = new Map<string, PauseRecord>();
  return {
    read: (at) => Promise.resolve({ records: [...records.values()], nowMs: Math.floor(timeOf(at) / 1000) }),
    compareAndSet: (record) => Promise.resolve(compareAndSet(records, `${record.scope} ${record.name}`, record)),
  };
}

function recordOf(row: Row, now: number): DeliveryRecord {
  const { receiverKey, target, attempts, maxAttempts, lapses, dueAt, owedSince, fence, leasedUntil } = row;
  return {
    ...{ receiverKey, target, attempts, maxAttempts, lapses, dueAt, owedSince },
    id: String(row.id),
    eventId: row.event.id,
    status: isFree(row, now) ? row.status : "claimed",
    availableAt: BigInt(row.availableAt),
    claimedBy: fence?.claimedBy ?? null,
    claimedAt: fence?.claimedAt ?? null,
    leasedUntil: leasedUntil === null ? null : BigInt(leasedUntil),
    completedAt: null,
    lastError: null,
  };
}

/** Creates an empty storage. Every call that takes `now` must pass it. */
export function memoryStorage(): Backend {
  const table = new Table();
  const tx: StorageTransaction = {
    client: {},
    savepoint: (work) => work(tx),
    markRollbackOnly: () => unsupported("markRollbackOnly"),
  };
  const done = (): Promise<void> => Promise.resolve();
  const none = (): Promise<never[]> => Promise.resolve([]);
  const zero = (): Promise<number> => Promise.resolve(0);

  function leaseAll(
    rows: Row[],
    { worker, receivers }: { worker: string; receivers: readonly { key: string; leaseMs: number }[] },
    now: number,
  ): ClaimedDelivery[] {
    return rows.sort(inQueueOrder).map((row) =>
      table.lease(row, worker, receivers.find(({ key }) => key === row.receiverKey)!.leaseMs, now)
    );
  }

  const storage: Partial<Backend> = {
    ...missing("join", "yielding", "retract", "take", "acknowledge", "acknowledgeAll", "settleWithin"),
    ...missing("findEvents", "wake", "listen", "migrate", "migrationScript", "rolesScript", "close"),
    [isBackend]: true,
    name: "memory",
    address: "memory",
    capabilities: { singleWriter: false, maxConcurrency: Infinity },
    migrations: [],
    limits: limitsOf(table),
    targets: targetsOf(table),
    inbox: {} as Backend["inbox"],
    queries: fakeQueries(
      fake(heartbeatQueries, heartbeatsOf()),
      fake(pauseQueries, pausesOf()),
      fake(successQueries, {
        rememberSuccess: done,
        rememberSuccesses: done,
        lastSuccesses: (_, now) => Promise.resolve({ now: now!, successes: [] }),
      }),
      fake(monitorQueries, {
        // Pausing reads only the receivers' counts.
        health(at) {
          const rest = { scheduled: 0, lapsed: 0, dead: 0, orphaned: 0, oldestOwedSince: null };
          const counts = (keys: string[]) => ({
            ...rest,
            ...countsOf(keys.flatMap((key) => table.queue(key)), timeOf(at)),
          });
          const receivers = table.receiverKeys.map((receiverKey) => ({ receiverKey, ...counts([receiverKey]) }));
          return Promise.resolve({ ...counts(table.receiverKeys), receivers });
        },
        countTarget: (key, target, at) =>
          Promise.resolve(countsOf(table.queue(key).filter((row) => row.target === target), timeOf(at))),
        failing: () => Promise.resolve(new Map()),
        claimed: () => Promise.resolve(new Map()),
        leased: () => Promise.resolve(new Set()),
      }),
      fake(waitingQueries, { predecessor: () => Promise.resolve(null), oldestTask: () => Promise.resolve(null) }),
      fake(breakerQueries, { newestDue: none, countFailing: zero, newestOutcomes: none }),
      fake(checkQueries, { tableLocks: none }),
      fake(missedEventQueries, { coverage: none, find: none }),
      fake(eventLogQueries, { headers: none, windowEnd: none }),
      fake(erasureQueries, { erasedEvents: none }),
    ),
    failover: { isReadOnly: () => Promise.resolve(false), onError() {} },
    standby: {
      inspect: () => Promise.resolve(NO_STANDBY),
      isWaiting: () => Promise.resolve(false),
      wasWaiting: () => false,
      guard: (_what, write) => write(),
      confirm: done,
    },
    missingPrivileges: none,
    laggingSequences: none,
    rowSecurity: none,
    mayHideEvents: () => Promise.resolve(true),
    databaseId: () => Promise.resolve(undefined),
    claimStates: (fences) => Promise.resolve(fences.map(() => ({ kind: "held" }))),
    handOver: (request) => settleThenClaim(storage as Backend, request),
    pendingMigrations: none,
    announce: () => Promise.resolve([]),
    unlistedReceivers: none,
    endStalled: zero,
    assignOrderKeys: zero,
    serialize: done,
    transaction: (work) => work(tx),

    append(_tx, newEvents, deliveries, at) {
      const now = timeOf(at);
      const events = new Map(newEvents.map((event) => [event.id, { ...event, occurredAt: event.occurredAt ?? at! }]));
      for (const { eventId, receiverKey, target, orderKey, maxAttempts, dueInMs, dueAt: given } of deliveries) {
        const dueAt = dueInMs === null ? given : BigInt(now + dueInMs * 1000);
        table.add({
          event: events.get(eventId)!,
          receiverKey,
          target,
          orderKey,
          maxAttempts,
          dueAt,
          owedSince: at!,
          status: "pending",
          attempts: 0,
          lapses: 0,
          availableAt: Math.max(now, Number(dueAt ?? 0)),
          leasedUntil: null,
          fence: undefined,
        });
      }
      return Promise.resolve({ duplicates: new Map() });
    },

    claim(request) {
      const { receivers, limit, dueForMs = 0, ignoreBackoff } = request;
      if (ignoreBackoff) unsupported("ignoreBackoff");
      const now = timeOf(request.now);
      const rows = receivers.flatMap(({ key, from }) => firstClaimable(table.queue(key), now, limit, isFrom(from)))
        .filter(({ availableAt }) => availableAt <= now - dueForMs * 1000);
      return Promise.resolve(leaseAll(rows.sort(inQueueOrder).slice(0, limit), request, now));
    },

    claimOrdered(request) {
      const { receivers, limit, window, ignoreBackoff } = request;
      if (ignoreBackoff) unsupported("ignoreBackoff");
      const now = timeOf(request.now);
      const rows: Row[] = [];
      const next = new Map<string, string | null>();
      for (const receiver of limit < 1 ? [] : receivers) {
        const found = claimableInOrder(table, receiver, limit - rows.length, window, now);
        rows.push(...found.heads);
        next.set(receiver.key, found.next);
      }
      return Promise.resolve({ rows: leaseAll(rows, request, now), next });
    },

    claimOnly(request) {
      const { receivers, only, ordered = [] } = request;
      const now = timeOf(request.now);
      const ids = new Set("eventIds" in only ? only.eventIds : only.deliveryIds);
      const isNamed = (row: Row): boolean =>
        "eventIds" in only
          ? ids.has(row.event.id) && row.availableAt <= now
          : ids.has(String(row.id)) && (row.availableAt <= now || row.status === "pending");
      const rows = receivers.flatMap(({ key }) => {
        const isOrdered = ordered.some((one) => one.key === key);
        return table.queue(key).filter((row) => isNamed(row) && isFree(row, now) && (!isOrdered || table.isHead(row)));
      });
      return Promise.resolve(leaseAll(rows, request, now));
    },

    settle: (settlements, at) => Promise.resolve(settlements.map((one) => table.settle(one, timeOf(at)))),

    renew(renewals, at) {
      const renewed = new Set<string>();
      for (const { fence, leaseMs, parked } of renewals) {
        if (parked) unsupported("parked rows");
        const row = table.claimedWith(fence);
        if (!row?.leasedUntil) continue;
        row.leasedUntil = Math.max(row.leasedUntil, timeOf(at) + leaseMs * 1000);
        renewed.add(fence.id);
      }
      return Promise.resolve(renewed);
    },

    releaseUnknown(worker, held) {
      const rows = table.receiverKeys.flatMap((key) => table.queue(key))
        .filter(({ fence, leasedUntil }) => leasedUntil && fence?.claimedBy === worker && !held.includes(fence.id));
      for (const row of rows) Object.assign(row, { leasedUntil: null, fence: { ...row.fence, claimedBy: "" } });
      return Promise.resolve(rows.length);
    },

    nextDue: (keys, at) => Promise.resolve(soonest(keys.flatMap((key) => table.queue(key)), timeOf(at))),

    nextDueInOrder(receivers, at) {
      const heads = receivers.flatMap(({ key }) => [...table.keys(key).values()].map(([head]) => head!));
      return Promise.resolve(soonest(heads, timeOf(at)));
    },

    firstDue(keys, at) {
      const rows = keys.flatMap((key) => firstClaimable(table.queue(key), timeOf(at), 1, () => true));
      return Promise.resolve(
        new Map(rows.map((row) => [row.receiverKey, { availableAt: BigInt(row.availableAt), id: String(row.id) }])),
      );
    },

    findDeliveries({ deliveryId }, at) {
      const row = table.get(deliveryId ?? unsupported("findDeliveries without an id"));
      return Promise.resolve(row ? [recordOf(row, timeOf(at))] : []);
    },
  };
  return storage as Backend;
}
