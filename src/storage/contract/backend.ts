/**
 * The library's own view of a storage.
 *
 * Users wrap storages, for example to time `claim`, so the public `Storage` type can gain no required members. A
 * wrapper that forwards members one by one lacks those that later releases add. `completeStorage` supplies them, so the
 * rest of the library need not check. A "part" is a member that groups methods, such as `operations` or `inbox`.
 */
import type { Instant } from "../../util/instant.ts";
import type { StorageApplications } from "./applications.ts";
import type { BackendBacklog } from "./backlog.ts";
import { type CleanupSearch, type CleanupStep, stepsWithWork } from "./cleanup.ts";
import type { BackendDeliveryLog } from "./delivery_log.ts";
import type { StorageDestinations } from "./destinations.ts";
import type { StorageErasure } from "./erasure.ts";
import type { ForeignData, OwnNames } from "./foreign_data.ts";
import { type HandedOver, type HandOverRequest, settleThenClaim, shortcutOf } from "./hand_over.ts";
import type { StorageHeartbeats } from "./heartbeats.ts";
import type { StorageInbox } from "./inbox.ts";
import type { AcceptedEvent } from "./intake.ts";
import type { StorageLimits } from "./limits.ts";
import type { StorageMessageOrder } from "./message_order.ts";
import type { StorageMissedEvents } from "./missed_events.ts";
import type { CancelFilter, StorageOperations } from "./operations.ts";
import type { StoragePauses } from "./pauses.ts";
import type { NewDelivery } from "./records.ts";
import type { StorageRouting } from "./routing.ts";
import type { BackendSamples } from "./samples.ts";
import { NO_STANDBY, type StorageStandby } from "./standby.ts";
import type { Migration, Storage, StorageFailover, StorageTransaction } from "./storage.ts";
import type { StorageTargets } from "./targets.ts";
import type { StorageWaits, TableLock } from "./waits.ts";
import type { ClaimState } from "./cancellation.ts";
import type { Fence } from "./settlement.ts";

/** A storage with every part and method of every release. New methods go here, never on `Storage`. */
export interface Backend<Client = unknown> extends Storage<Client> {
  readonly operations: Required<StorageOperations> & {
    readonly erasure: Required<StorageErasure>;
    readonly deliveryLog: BackendDeliveryLog;
    /**
     * Like `cancellable`, for the events that have this key. It is not a filter of that method, because an older
     * storage would ignore the filter and cancel the deliveries of every key.
     */
    cancellableOfKey(key: string, filter: CancelFilter, now?: Instant, within?: StorageTransaction): Promise<string[]>;
    /**
     * Says whether each claim's attempt may start, in the same order. Changes nothing, and waits for no row lock. On
     * SQLite it waits for the write lock, which a cancellation in progress holds.
     */
    claimStates(fences: readonly Fence[], within?: StorageTransaction): Promise<ClaimState[]>;
    /** Deletes the requests to cancel deliveries that have since succeeded, been cancelled or been deleted. */
    pruneCancellations(): Promise<void>;
    /**
     * Cancels dead and orphaned rows, and returns their number. Skips locked rows without waiting. Adds `note` to
     * `last_error` as a new line, and sets `passed_at`, which tells a dismissed row from other cancelled ones.
     */
    dismiss(deliveryIds: readonly string[], note: string, now?: Instant): Promise<number>;
    /**
     * Makes orphaned rows owed again, and returns their number. They keep their attempts, due time and place in the
     * queue; `owed_since` starts again, so that the wait does not count toward `giveUpAfter`. Locks the events in id
     * order, and skips those that are deleted, erased or being pruned.
     */
    reopenOrphans(deliveryIds: readonly string[], now?: Instant): Promise<number>;
    /**
     * Identifies the database that `within` is on, or else the storage's. It may change when the server restarts.
     * Undefined if unknown, as on a replica, to which a proxy may send any read. Also undefined if `within` is known
     * to be on the storage's, as when its connection is from the same pool.
     */
    databaseId(within?: StorageTransaction): Promise<string | undefined>;
    /** Finds a table, or a name in the outbox's rows, that is not among these. Works before migrating. May be slow. */
    foreignData(own: OwnNames): Promise<ForeignData | null>;
    /**
     * Empties every table but those of the migrations, in one transaction. Ids go on counting, so that a late outcome
     * or task message cannot refer to a new row.
     */
    deleteAllRows(): Promise<void>;
    /** Lists the locked tables without waiting for them. Works before migrating. SQLite has no such locks. */
    tableLocks(): Promise<TableLock[]>;
  };
  readonly inbox: Required<StorageInbox>;
  readonly samples: BackendSamples;
  readonly limits: Required<StorageLimits>;
  readonly heartbeats: StorageHeartbeats;
  readonly pauses: StoragePauses;
  readonly targets: StorageTargets;
  readonly destinations: StorageDestinations;
  readonly backlog: BackendBacklog;
  readonly waits: StorageWaits;
  readonly messageOrder: StorageMessageOrder;
  readonly applications: StorageApplications;
  readonly missedEvents: StorageMissedEvents;
  readonly routing: StorageRouting;
  readonly failover: StorageFailover;
  readonly standby: StorageStandby;
  /** Records successes of ordered deliveries, and claims the next row of each key if `claimOrdered` would. */
  handOver(request: HandOverRequest): Promise<HandedOver>;
  /** Returns the cleanup steps that may have work. The others certainly have none. */
  stepsWithWork(search: CleanupSearch): Promise<readonly CleanupStep[]>;
  /** Whether a write has just timed out on another connection's lock of the file. Sends nothing. SQLite only. */
  isFileLocked(): boolean;
  /** Locks stored events until `tx` ends, and adds those of these deliveries that have no row. Skips erased events. */
  addDeliveries(tx: StorageTransaction, deliveries: readonly NewDelivery[], now?: Instant): Promise<void>;
  /** Completes events that were fired from SQL, and adds their deliveries. Skips erased events. Postgres only. */
  acceptEvents(
    tx: StorageTransaction,
    events: readonly AcceptedEvent[],
    deliveries: readonly NewDelivery[],
    now?: Instant,
  ): Promise<void>;
}

/** Some members of `T` and of its parts. */
type Members<T> = {
  readonly [Name in keyof T]?: T[Name] extends (...args: never) => unknown ? T[Name] : Members<T[Name]>;
};

type Layer = Readonly<Record<PropertyKey, unknown>> | undefined;

/**
 * The built-in storages by their first migration. Every wrapper forwards that object, so it tells which storage is
 * inside.
 */
const origins = new WeakMap<Migration, Storage>();
const completed = new WeakMap<Storage, Backend>();
const unsupportedMethods = new WeakSet<object>();

/** Lets `completeStorage` find a built-in storage behind its wrappers. */
export function registerOrigin(storage: Storage): void {
  origins.set(storage.migrations[0]!, storage);
}

/**
 * Returns a view of a storage that has every member of `Backend`. Each member comes from the first of these that has
 * it:
 *
 * 1. The storage itself, which may be a user's wrapper.
 * 2. `substitutesFor` that storage.
 * 3. The built-in storage inside the wrapper.
 * 4. `FALLBACKS`.
 *
 * Any other method of a part throws when it is called. Members are looked up on each use, as a test may replace them at
 * any time.
 */
export function completeStorage<Client>(storage: Storage<Client>): Backend<Client> {
  let backend = completed.get(storage);
  if (backend === undefined) {
    const substitutes = substitutesFor(storage, () => backend!);
    const layers = [() => storage, () => substitutes, () => origins.get(storage.migrations?.[0]!)];
    completed.set(storage, backend = overlay(layers as (() => Layer)[], FALLBACKS, "") as Backend);
  }
  return backend as Backend<Client>;
}

/**
 * Whether a method of a `Backend` is implemented, rather than a stub that throws. Only for callers that can do without
 * the method, or that must refuse to start without it.
 */
export function isSupported(method: (...args: never) => unknown): boolean {
  return !unsupportedMethods.has(method);
}

/**
 * Stand-ins for the methods that must not be taken from the built-in storage inside a wrapper. Those would bypass the
 * wrapper's own claims and writes, or be given a transaction that only the wrapper understands.
 */
function substitutesFor(storage: Storage, backend: () => Backend): Members<Backend> {
  return {
    handOver: (request) => shortcutOf(storage, request)?.(request) ?? settleThenClaim(backend(), request),
    stepsWithWork: (search) => stepsWithWork(storage, search),
    targets: { isIndexed: answer(false), count: unsupported("targets.count") },
    pauses: {
      read: (now) => Promise.resolve({ records: [], nowMs: now === undefined ? Date.now() : Number(now / 1000n) }),
      compareAndSet: unsupported("pauses.compareAndSet"),
    },
    limits: {
      async compareAndSetAll(records, within) {
        const written = new Set<string>();
        for (const record of records) {
          if (await backend().limits.compareAndSet(record, within)) written.add(record.receiverKey);
        }
        return written;
      },
    },
    operations: {
      endedTransactions: (joined) => Promise.resolve(joined.filter((tx) => !tx.isOpen)),
      databaseId: answer(undefined),
    },
    inbox: { outageOf: () => undefined, hasSessionEnded: () => false },
  };
}

const NO_ROWS = { deliveries: 0, next: null };

/** What a storage answers if it lacks a feature. Empty parts are listed too, because `overlay` finds the parts here. */
const FALLBACKS: Members<Backend> = {
  operations: {
    eventLog: {},
    deliveryLog: {},
    erasure: {
      erasedEvents: answer([]),
      mayHideEvents: answer(false),
      cancelStranded: answer(NO_ROWS),
      pruneStranded: answer(NO_ROWS),
    },
    claimStates: (fences) => Promise.resolve(fences.map(() => ({ kind: "held" }))),
    pruneCancellations: answer(undefined),
    failuresOfEvent: answer(new Map()),
    laggingSequences: answer([]),
    rowSecurity: answer([]),
    tableLocks: answer([]),
  },
  inbox: {},
  messageOrder: {},
  samples: {},
  limits: {},
  heartbeats: { write: answer(undefined), remove: answer(undefined), read: answer(null) },
  pauses: {},
  targets: {},
  destinations: { newestDue: answer([]), countFailing: answer(0), newestOutcomes: answer([]) },
  backlog: {
    failing: answer(new Map()),
    claimed: answer(new Map()),
    leased: answer(new Set()),
    predecessor: answer(null),
  },
  waits: {
    owedVersions: answer([]),
    oldestTask: answer(null),
    queuedTasks: answer([]),
    oldestTaskOfEachTarget: answer([]),
    clock: answer(0n),
    deferringDestinations: answer([]),
    parkedMessages: answer([]),
  },
  applications: {
    declare: answer(undefined),
    declarations: answer([]),
    lastAnnouncements: answer([]),
    requireDeclarations: answer([]),
    hasRows: answer(false),
  },
  missedEvents: { coverage: answer([]), find: answer([]), otherRecipients: answer([]) },
  routing: { unrouted: answer(new Map()), matching: answer([]) },
  failover: { isReadOnly: answer(false), onError: () => {} },
  standby: {
    inspect: answer(NO_STANDBY),
    isWaiting: answer(false),
    wasWaiting: () => false,
    guard: (_, write) => write(),
    confirm: answer(undefined),
  },
  isFileLocked: () => false,
  addDeliveries: unsupported("addDeliveries"),
  acceptEvents: unsupported("acceptEvents"),
};

/** Returns a view that takes each member from the first layer that has it. Methods are bound to that layer. */
function overlay(layers: readonly (() => Layer)[], fallbacks: NonNullable<Layer>, path: string): object {
  const parts = new Map<PropertyKey, object>();
  for (const [name, part] of Object.entries(fallbacks)) {
    if (typeof part !== "object") continue;
    const inner = layers.map((layer) => () => layer()?.[name] as Layer);
    parts.set(name, overlay(inner, part as NonNullable<Layer>, `${path}${name}.`));
  }
  // The target is not the storage, because a proxy may not bind the methods of a frozen target.
  return new Proxy({}, {
    get(_, name) {
      if (parts.has(name)) return parts.get(name);
      for (const layer of layers) {
        const owner = layer();
        const value = owner?.[name];
        if (typeof value === "function") return unsupportedMethods.has(value) ? value : value.bind(owner);
        if (value !== undefined && value !== null) return value;
      }
      const isMethodOfPart = path !== "" && typeof name === "string" && name !== "then";
      return fallbacks[name] ?? (isMethodOfPart ? unsupported(path + name) : undefined);
    },
  });
}

function answer<T>(value: T): () => Promise<T> {
  return () => Promise.resolve(value);
}

function unsupported(path: string): () => never {
  function method(): never {
    throw new TypeError(`Cannot continue: the storage lacks ${path}; forward it in your wrapper`);
  }
  unsupportedMethods.add(method);
  return method;
}
