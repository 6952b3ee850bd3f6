/**
 * The queries that every backend provides, each with its arguments. Statements number their parameters in this order.
 *
 * A comment gives the columns of the result. `JSON` means one column of JSON text. A `count` has one row for each row
 * that was changed. An `event` is a row for `Runner.event`. Ids of rows are text, and durations are in milliseconds.
 */
import type { Instant } from "../../util/instant.ts";
import type { EventRange } from "../event_log.ts";
import type { EndedStatus, PruneArm } from "../operations.ts";
import type { NewDelivery } from "../records.ts";

/** An argument that may be omitted, which a statement sees as null. */
export type Optional<T> = T | null | undefined;

/** A test's clock. Without it, the database's applies. */
export type Now = Optional<Instant>;

/** Statements see a list as a JSON array. */
export type List = readonly string[];

/** Queries of `Storage` itself. */
export interface OutboxQueries {
  /** receiver, owed, scheduled, claimed, lapsed, dead, orphaned, oldest */
  health: [now: Now];
  /** event */
  findEvents: [name: Optional<string>, ids: Optional<List>];
  /** The fields of `DeliveryRecord`, in order. */
  findDeliveries: [eventId: Optional<string>, receiver: Optional<string>, id: Optional<string>, now: Now];
  /** receiver */
  strangers: [known: List, graceMs: number, now: Now];
  /** Also deletes the app's announcements of other releases that were not seen for 90 days. */
  announce: [receivers: List, app: string, release: string, now: Now];
  /** count */
  giveOrder: [receivers: List, limit: number];
  /** count */
  releaseUnknown: [worker: string, held: List];
}

/** Where a page of waiting deliveries starts: after this position in claim order. */
type QueuePage = [receiver: string, availableAt: Instant, id: string, limit: number];

/** Where a page of ended deliveries starts: after this receiver and id. */
type EndedPage = [status: EndedStatus, receiver: string, id: string, limit: number];

/** Queries of `StorageOperations`. */
export interface OperationQueries {
  /** The fields of `EndedRecord`, in order. */
  ended: EndedPage;
  endedOf: [...EndedPage, only: string];
  endedNamed: [...EndedPage, only: Optional<string>, ids: List];
  /** As `ended`, with the due time in place of the completion time. */
  failed: [...QueuePage, only: Optional<string>];
  /** JSON: id, receiver, available at and changed at in microseconds as text, last error */
  retryable: [
    now: Now,
    ...QueuePage,
    only: Optional<string>,
    target: Optional<string>,
    ids: Optional<List>,
    includeScheduled: boolean,
  ];
  /** id */
  cancellable: [
    now: Now,
    after: Optional<string>,
    limit: number,
    receivers: Optional<List>,
    eventIds: Optional<List>,
    eventName: Optional<string>,
    ids: Optional<List>,
    owedAt: Optional<Instant>,
    target: Optional<string>,
  ];
  /** reopened, added */
  countReopen: [deliveries: readonly NewDelivery[]];
  /** events, deliveries */
  countPrunable: [now: Now, retentionMs: number, limit: Optional<number>, stopping: Optional<List>];
  /** receiver, last success or null. The first row has no receiver, and holds the time of the query. */
  lastSuccesses: [receivers: List, now: Now];
  rememberSuccess: [receiver: string, now: Now];
  /** receiver, keys, the first keys as JSON text */
  blocked: [receivers: List, named: number];
  /** id, completed at */
  blocking: [receiver: string, key: string];
  /** count */
  unblock: [receiver: string, key: string, now: Now, ids: Optional<List>];
  /** JSON: `MessageHistoryRecord` */
  messageHistory: [messageId: string];
  /** event */
  causedBy: [eventId: string, limit: number];
  /** event */
  latestEvents: [name: Optional<string>, limit: number];
  /** id */
  unknownEvents: [ids: List];
  /** id */
  unknownDeliveries: [ids: List];
  /** receiver, event name, deliveries */
  owing: [];
}

/** Queries of `StorageEventLog`. */
export interface EventLogQueries {
  /** id */
  windowEnd: [above: string, below: string, offset: number, order: EventRange["order"]];
  /** id */
  correlatedIds: [correlationId: string, limit: number];
  /** id, name, version, key, occurred at, recorded at, 1 if suppressed, and the position if the backend has one */
  eventHeaders: [
    above: string,
    below: string,
    ids: Optional<List>,
    names: Optional<List>,
    key: Optional<string>,
    correlationId: Optional<string>,
    since: Optional<Instant>,
    until: Optional<Instant>,
    limit: number,
    order: EventRange["order"],
  ];
  /** deliveries */
  countBacklog: [receiver: string, limit: number, now: Now];
  /** status, deliveries */
  countByStatus: [
    receivers: Optional<List>,
    eventIds: Optional<List>,
    eventName: Optional<string>,
    ids: Optional<List>,
    now: Now,
    target: Optional<string>,
  ];
}

/** Where a search finds its rows: by its most selective filter, among the statuses that it asks for, or everywhere. */
export type SearchPath = "ids" | "event" | "key" | "owed" | "ended" | "unsuccessful" | "all";

type Search = [
  limit: number,
  now: Now,
  statuses: Optional<List>,
  receivers: Optional<List>,
  target: Optional<string>,
  key: Optional<string>,
  eventId: Optional<string>,
  ids: Optional<List>,
  below: Optional<string>,
  errorLike: Optional<string>,
  since: Optional<Instant>,
  until: Optional<Instant>,
  path: SearchPath,
];

/** Queries of `StorageDeliveryLog`. Large results are one row, because drivers have a high overhead per row. */
export interface DeliveryLogQueries {
  /** JSON: the other fields of `ListedDelivery`, then its three times in milliseconds */
  listDeliveries: Search;
  /** JSON, one row: all `DeliveryError`s */
  listErrors: Search;
  /** JSON, one row: for each target, the fields of `TargetRecord` in order */
  countByTarget: [now: Now, receivers: Optional<List>, target: Optional<string>];
}

/** Queries of `StorageSamples`. Each row is the JSON of one result. */
export interface SampleQueries {
  sampleClock: [now: Now];
  sampleQueues: [receiver: Optional<string>, now: Now];
  sampleDeliveryErrors: [receiver: Optional<string>];
  sampleMessageErrors: [];
  sampleOutcomes: [receiver: Optional<string>, sinceMs: number, widthMs: number, buckets: number];
  sampleHead: [receiver: string, size: number, now: Now];
  sampleBlockedKeys: [receiver: string, size: number];
  sampleChain: [size: number, correlationId: string, eventId: Optional<string>];
  sampleFailures: [receiver: Optional<string>, size: number];
  sampleActivity: [size: number];
  sampleMessages: [size: number];
}

/** Queries of `StorageErasure`. Reads return JSON. Messages are the JSON text of `MessageReference`s. */
export interface ErasureQueries {
  eventsOfKey: [key: string];
  eventsOfActor: [actor: string];
  erasedEvents: [retentionSeconds: string, after: string, limit: number, now: Now];
  effectsOfErased: [eventIds: List];
  countErasure: [eventIds: List, now: Now];
  /** Marks the events, and clears a batch of their deliveries. For each of those: 1 if it was cancelled, else 0. */
  eraseEvents: [eventIds: List, now: Now];
  finishErasure: [eventIds: List];
  messagesOfIds: [messageIds: List];
  messagesOfKey: [key: string];
  eraseMessages: [messages: string, now: Now];
  ranksOfKey: [key: string];
  eraseRanks: [key: string, consumers: List];
  /** position (receiver, order key, id), 1 if it is stranded, 1 if it ends a full page */
  strandedInOrder: [receiver: string, orderKey: string, id: string];
  /** count */
  cancelStranded: [ids: List, now: Now];
  /** event id, its stranded deliveries, 1 if it ends a full page */
  strandedEvents: [above: string, below: string, retentionMs: number, now: Now];
  /** count. Saves the receivers' last successes first. */
  pruneStranded: [eventIds: List, retentionMs: number, now: Now];
}

/** Queries of `StorageBacklog`, `StorageLimits`, `StoragePauses`, `StorageHeartbeats` and `StorageTargets`. */
export interface RelayQueries {
  /** receiver, deliveries */
  countClaimed: [receivers: List, now: Now];
  /** the id of the dead row ahead, and that of the key's candidate if it is another row */
  predecessor: [id: string];

  /** JSON: receiver, version, starts, now in milliseconds, holders as [id, is lapsed] */
  readLimits: [receivers: List, now: Now];
  /** count. Holders and starts are JSON text. */
  writeLimits: [receiver: string, version: string, holders: string, starts: string];
  /** key. Takes the JSON text of {key: {version, holders, starts, expires}}. */
  writeTargetLimits: [records: string];

  /** One row if the table exists. */
  hasPauses: [];
  /** JSON, one row: now in milliseconds, and each pause's [scope, name, version, state] */
  readPauses: [now: Now];
  /** count. The state is JSON text. */
  writePause: [scope: string, name: string, version: string, state: string];

  /** Also deletes the heartbeats that are older than `keepMs`. */
  writeHeartbeat: [worker: string, report: string, keepMs: number, now: Now];
  removeHeartbeat: [worker: string];
  /** worker, age in milliseconds, report */
  readHeartbeats: [now: Now];

  /** One row if the indexes exist. */
  hasTargetIndexes: [];
  /** JSON: the fields of `RecentDelivery`. Takes the JSON text of [{k: key, o: ordered, b: blocks, ms: lookback}]. */
  recentTargets: [now: Now, receivers: string, window: number];
  /** JSON: the fields of a `DueTarget`, or the cursor as a string if the window was full */
  sweepTargets: [now: Now, receiver: string, after: string, window: number, isOrdered: boolean, blocksOnDead: boolean];
  /** available at in microseconds */
  firstUntargeted: [now: Now, receiver: string];
  /** owed, claimed */
  countTarget: [now: Now, receiver: string, digest: string];
}

/** The fields of `InboxMessage`. */
export type MessageArguments = [
  consumer: string,
  messageId: string,
  topic: string,
  version: Optional<number>,
  key: Optional<string>,
];

/** The body is in hexadecimal, and the headers are JSON text. */
export type WholeMessage = [...MessageArguments, body: string, headers: string];

type Held = [id: string, claimedBy: string, claimedAt: Instant];

/** One of the two is set. */
export type WaitArguments = [delayMs: Optional<number>, until: Optional<Instant>];

/** The fields of `MessageFilter`. */
export type MessagePage = [
  consumers: Optional<List>,
  messageIds: Optional<List>,
  since: Optional<Instant>,
  until: Optional<Instant>,
  after: Optional<string>,
  limit: number,
];

/** Queries of `StorageInbox`. A `message` is the five fields of `InboxMessage`. A failure is JSON text. */
export interface InboxQueries extends InboxUpkeepQueries {
  /** id, claimed at */
  holdMessage: [...WholeMessage, worker: string, leaseMs: number, maxAttempts: number, now: Now];
  /** count */
  rankMessage: [consumer: string, key: Optional<string>, rank: string, messageId: string, now: Now];
  outrankMessage: [consumer: string, messageId: string, now: Now];
  /** count */
  parkMessage: [
    ...WholeMessage,
    attempts: number,
    maxAttempts: number,
    ...WaitArguments,
    error: Optional<string>,
    now: Now,
    failure: Optional<string>,
  ];
  /** count */
  buryMessage: [
    ...WholeMessage,
    attempts: number,
    maxAttempts: number,
    reason: string,
    error: string,
    now: Now,
    failure: Optional<string>,
  ];
  /** count. A dead message's content moves to `dead_messages`. */
  settleMessage: [
    ...Held,
    status: string,
    attempts: number,
    ...WaitArguments,
    error: Optional<string>,
    reason: Optional<string>,
    now: Now,
    failure: Optional<string>,
  ];
  /** milliseconds, which may be negative or null */
  nextMessage: [consumer: string, now: Now];
}

/** Those of `InboxQueries` that operators and maintenance use. */
export interface InboxUpkeepQueries {
  /** id, message, reason, error, attempts, received at, died at */
  deadMessages: [...MessagePage, reasons: Optional<List>];
  /** body in hexadecimal, headers */
  deadContent: [id: string];
  /** count */
  replayMessages: [ids: List, now: Now];
  /** count */
  discardMessages: [ids: List, now: Now];
  /** id, message, attempts, claimed by, claimed at, lapsed at */
  gapsOfMessages: [...MessagePage, now: Now];
  /** count */
  reconcileMessages: [ids: List, now: Now];
  /** count */
  pruneMessages: [consumer: string, windowMs: number, limit: number, now: Now];
  /** Takes the JSON text of [{t: topic, v: version}]. */
  announceConsumer: [consumer: string, reads: string, now: Now];
  /** consumer, parked, dead, gaps */
  consumerHealth: [now: Now];
}

/** The scan for events to prune. Its cursor has a format of the backend's own. */
export interface PruneQueries {
  /** id, cursor, deliveries or null */
  prunable: [
    after: string,
    maxEvents: number,
    maxRows: number,
    stopping: Optional<List>,
    now: Now,
    retentionMs: number,
    arm: PruneArm,
  ];
}

/** The reads that `portableReads` writes once for all backends. */
export interface PortableQueries {
  /** receiver, deliveries */
  countFailing: [];
  /** receiver, app, release, last seen */
  announced: [];
  /** consumer, topic, version, last seen */
  seenConsumers: [];
}

/** All queries. */
export interface Queries
  extends
    OutboxQueries,
    OperationQueries,
    EventLogQueries,
    DeliveryLogQueries,
    SampleQueries,
    ErasureQueries,
    RelayQueries,
    InboxQueries,
    PruneQueries,
    PortableQueries {}
