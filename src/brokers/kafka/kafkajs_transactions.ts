/**
 * Keeps the records of aborted transactions from a `kafkajs` consumer's handlers.
 *
 * Kafka lists aborted transactions by their end, and the client takes them to be listed by their start. So it hands over
 * some of their records if transactions overlap. It drops no committed record. It does not pass the list on, but its
 * batches keep the markers that end transactions, and owed lets a record through only once it has seen that marker.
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

/** A transaction whose marker lies beyond the fetch in which its record came. */
interface Search {
  readonly record: FetchedRecord;
  /** Where the next fetch is to start, and since when, in monotonic milliseconds. */
  position: bigint;
  since: number;
}

/** Filters the batches of one partition. */
export class TransactionFilter {
  #search: Search | undefined;
  /** By producer: the marker that the latest search found, and the offset from which it applies. */
  readonly #found = new Map<string, { readonly from: bigint; readonly marker: FetchedRecord }>();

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
    // A rebalance returns to the committed offset.
    if (this.#search && start <= offsetOf(this.#search.record) && start !== this.#search.position) {
      this.#search = undefined;
    }
    if (this.#search) {
      this.#continueSearch(this.#search, fetched, start, rawMessages);
      return [];
    }
    const markers = markersOf(rawMessages);
    const committed: Record[] = [];
    for (const record of messages) {
      const marker = markers.get(record) ?? this.#foundMarker(record);
      if (producerOf(record) && !marker) {
        if (committed.length > 0) return committed;
        this.#search = { record, position: start, since: performance.now() };
        lookFurther(this.#search, fetched);
        return [];
      }
      if (marker?.key?.[TYPE_BYTE] !== ABORT) committed.push(record);
    }
    if (committed.length === 0) fetched.resolveOffset(messages.at(-1)!.offset);
    return committed;
  }

  #continueSearch(search: Search, fetched: Fetched<FetchedRecord>, start: bigint, all: readonly FetchedRecord[]): void {
    const [from, producer] = [offsetOf(search.record), producerOf(search.record)!];
    // If the fetch started elsewhere, the marker may have been passed, so the search begins again.
    if (start === search.position) {
      const marker = all.find((one) => one.isControlRecord && producerOf(one) === producer && offsetOf(one) > from);
      if (!marker) return lookFurther(search, fetched);
      for (const [other, found] of this.#found) if (offsetOf(found.marker) < from) this.#found.delete(other);
      this.#found.set(producer, { from, marker });
    }
    this.#search = undefined;
    fetched.resolveOffset(`${from - 1n}`);
  }

  #foundMarker(record: FetchedRecord): FetchedRecord | undefined {
    const found = this.#found.get(producerOf(record)!);
    const offset = offsetOf(record);
    return found && found.from <= offset && offset < offsetOf(found.marker) ? found.marker : undefined;
  }
}

/** Fetches on from the batch's last record, not after it, because the client hides a batch that has only markers. */
function lookFurther(search: Search, { batch, resolveOffset, pause }: Fetched<FetchedRecord>): void {
  const [last, now] = [offsetOf(batch.messages.at(-1)!), performance.now()];
  resolveOffset(`${last - 1n}`);
  if (last > search.position) return void Object.assign(search, { position: last, since: now });
  // Kafka holds a marker back while an earlier record belongs to an open transaction.
  setTimeout(pause(), RECHECK_MS);
  if (now - search.since < timeouts.stallMs) return;
  search.since = now;
  log.warn(
    "partition {partition} of {topic} waits for the outcome of the transaction at offset {offset}; unless another " +
      "transaction is still open, raise maxBytesPerPartition of kafkajs, or use @platformatic/kafka",
    { topic: batch.topic, partition: batch.partition, offset: search.record.offset },
  );
}

/** The marker that ends each record's transaction, if it is among the records. */
function markersOf(records: readonly FetchedRecord[]): Map<FetchedRecord, FetchedRecord | undefined> {
  const nextByProducer = new Map<string | undefined, FetchedRecord>();
  return new Map(
    records.toReversed().map((record) => {
      if (record.isControlRecord && producerOf(record)) nextByProducer.set(producerOf(record), record);
      return [record, nextByProducer.get(producerOf(record))];
    }),
  );
}

/** Undefined for a record outside a transaction. */
function producerOf({ batchContext }: FetchedRecord): string | undefined {
  return batchContext?.inTransaction ? batchContext.producerId : undefined;
}

function offsetOf({ offset }: FetchedRecord): bigint {
  return BigInt(offset);
}
