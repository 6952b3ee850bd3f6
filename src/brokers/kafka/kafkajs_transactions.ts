/**
 * Keeps the records of aborted transactions from a `kafkajs` consumer's handlers.
 *
 * Kafka lists aborted transactions by their end, and the client takes them to be listed by their start. So it hands over
 * some of their records if transactions overlap. It drops no committed record. It does not pass the list on, but its
 * batches keep the markers that end transactions, and owed lets a record through only once it knows the outcome.
 * @module
 */
import { logger } from "../../util/log.ts";
import { checkMembers } from "../../util/lost_guards.ts";
import { timeouts } from "../shared/timeouts.ts";

const log = logger(["consuming"]);

const RECHECK_MS = 1000;
/** A marker's key is a version and a type, of two bytes each. */
const [TYPE_BYTE, ABORT] = [3, 0];

export interface FetchedRecord {
  readonly offset: string;
  readonly key: Uint8Array | null;
  readonly isControlRecord?: boolean;
  readonly batchContext?: { readonly inTransaction: boolean; readonly producerId: string };
}

/** What the client passes to `eachBatch`. */
export interface Fetched<Record extends FetchedRecord> {
  readonly batch: {
    readonly topic: string;
    readonly partition: number;
    readonly messages: readonly Record[];
    /** Also the markers, and the records that the client has dropped. */
    readonly rawMessages?: readonly FetchedRecord[];
    readonly fetchedOffset?: string;
  };
  /** Makes the next fetch start after this offset. It commits nothing. */
  resolveOffset(offset: string): void;
  /** Stops fetching the partition, and returns a function that resumes. */
  pause(): () => void;
}

/** What is known of one producer's transaction, for its records up to an offset. */
interface Outcome {
  readonly until: bigint;
  readonly isAborted: boolean;
}

/** A record whose outcome lies beyond the fetch in which it came. */
interface Search {
  readonly record: FetchedRecord;
  /** The fetch in which it came. */
  readonly fetched: Fetched<FetchedRecord>;
  /** Where the next fetch is to start. It has a producer only if that record has been seen. */
  next: FetchedRecord;
}

/** Filters the batches of one partition. */
export class TransactionFilter {
  #search: Search | undefined;
  /** By producer: what the latest search found, and the offset from which it applies. */
  readonly #found = new Map<string | undefined, Outcome & { readonly from: bigint }>();
  /** The offset that was last searched for, and since when, in monotonic milliseconds. */
  #waiting = { offset: "", since: 0 };

  /** The committed records, up to the first whose outcome is unknown. If there are none, it sets the next fetch. */
  committedIn<Record extends FetchedRecord>(fetched: Fetched<Record>): readonly Record[] {
    const { messages, rawMessages, fetchedOffset } = fetched.batch;
    if (!this.#search && !messages.some(producerOf)) return messages;
    checkMembers("kafkajs", "records of aborted transactions can be handled", {
      "Batch.rawMessages": rawMessages !== undefined,
      "Batch.fetchedOffset": fetchedOffset !== undefined,
    });
    if (rawMessages === undefined || fetchedOffset === undefined) return messages;
    const start = BigInt(fetchedOffset);
    const outcomes = outcomesIn(rawMessages.filter((record) => offsetOf(record) >= start), new Set(messages));
    if (this.#search) {
      this.#continueSearch(this.#search, fetched, start, outcomes.firstByProducer);
      return [];
    }
    const committed: Record[] = [];
    for (const record of messages) {
      const outcome = outcomes.byRecord.get(record) ?? this.#foundOutcome(record);
      if (producerOf(record) && !outcome) {
        if (committed.length > 0) return committed;
        this.#lookFurther(this.#search = { record, fetched, next: record }, fetched, start);
        return [];
      }
      if (!outcome?.isAborted) committed.push(record);
    }
    if (committed.length === 0) fetched.resolveOffset(messages.at(-1)!.offset);
    return committed;
  }

  /** Call it when the client has moved past a batch without handing it over, because it dropped all its records. */
  onHidden(lastOffset: string): void {
    if (this.#search) this.#continueSearch(this.#search, this.#search.fetched, BigInt(lastOffset) + 1n, new Map());
  }

  #continueSearch(
    search: Search,
    fetched: Fetched<FetchedRecord>,
    start: bigint,
    outcomes: ReadonlyMap<string | undefined, Outcome>,
  ): void {
    const [from, next, producer] = [offsetOf(search.record), offsetOf(search.next), producerOf(search.record)];
    let outcome: Outcome | undefined;
    if (start === next) {
      outcome = outcomes.get(producer);
      if (!outcome) return this.#lookFurther(search, fetched, start);
    } else if (start > next && producerOf(search.next) === producer) {
      // The client has dropped that record this time.
      outcome = { until: next, isAborted: true };
    } else setTimeout(fetched.pause(), RECHECK_MS);
    for (const [other, { until }] of this.#found) if (until < from) this.#found.delete(other);
    if (outcome) this.#found.set(producer, { ...outcome, from });
    this.#search = undefined;
    // The client can return to an earlier offset, which must not be skipped.
    fetched.resolveOffset(`${(start < from ? start : from) - 1n}`);
  }

  /**
   * Fetches on from the batch's last record, because the client hides a batch that has only markers. If that record
   * leads no further, as when the next of Kafka's batches does not fit beside it, the search goes on after the batch.
   */
  #lookFurther(search: Search, fetched: Fetched<FetchedRecord>, start: bigint): void {
    const { topic, partition, messages, rawMessages } = fetched.batch;
    const last = messages.at(-1)!;
    search.next = offsetOf(last) > start ? last : { offset: `${offsetOf(rawMessages!.at(-1)!) + 1n}`, key: null };
    fetched.resolveOffset(`${offsetOf(search.next) - 1n}`);
    const [{ offset }, now] = [search.record, performance.now()];
    if (this.#waiting.offset !== offset) this.#waiting = { offset, since: now };
    if (now - this.#waiting.since < timeouts.stallMs) return;
    this.#waiting.since = now;
    log.warn(
      "partition {partition} of {topic} waits for the outcome of the transaction at offset {offset}; if this " +
        "persists, raise maxBytesPerPartition of kafkajs, or use @platformatic/kafka",
      { topic, partition, offset },
    );
  }

  #foundOutcome(record: FetchedRecord): Outcome | undefined {
    const [found, offset] = [this.#found.get(producerOf(record)), offsetOf(record)];
    return found && found.from <= offset && offset <= found.until ? found : undefined;
  }
}

/** The outcomes that one fetch shows, by a transaction's marker or by a later record that the client has dropped. */
function outcomesIn(all: readonly FetchedRecord[], handedOver: ReadonlySet<FetchedRecord>): {
  readonly byRecord: ReadonlyMap<FetchedRecord, Outcome | undefined>;
  readonly firstByProducer: ReadonlyMap<string | undefined, Outcome>;
} {
  const firstByProducer = new Map<string | undefined, Outcome>();
  const byRecord = new Map<FetchedRecord, Outcome | undefined>();
  for (const record of all.filter(producerOf).reverse()) {
    if (handedOver.has(record)) byRecord.set(record, firstByProducer.get(producerOf(record)));
    else {
      const isAborted = !record.isControlRecord || record.key?.[TYPE_BYTE] === ABORT;
      firstByProducer.set(producerOf(record), { until: offsetOf(record), isAborted });
    }
  }
  return { byRecord, firstByProducer };
}

/** Undefined for a record outside a transaction. */
function producerOf({ batchContext }: FetchedRecord): string | undefined {
  return batchContext?.inTransaction ? batchContext.producerId : undefined;
}

function offsetOf({ offset }: FetchedRecord): bigint {
  return BigInt(offset);
}
