/** Generated partitions, fetched as Kafka serves them, and filtered by the real batches of `kafkajs`. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { it } from "node:test";
import { type FetchedRecord, TransactionFilter } from "../../../src/brokers/kafka/kafkajs_transactions.ts";
import { kafkaSubscription } from "../../../src/brokers/kafka/mod.ts";

const Batch = createRequire(import.meta.url)("kafkajs/src/consumer/batch.js");

interface Partition {
  readonly records: FetchedRecord[];
  /** In the order of their ends, as Kafka lists them. */
  readonly aborted: { producerId: string; firstOffset: string; end: number }[];
  readonly committed: number[];
}

/** Three producers' overlapping transactions among plain records, and a plain one at the end. */
function generate(seed: number): Partition {
  const below = (limit: number) => (seed = seed * 48271 % 0x7fffffff) % limit;
  const { records, aborted, committed }: Partition = { records: [], aborted: [], committed: [] };
  const open = new Map<string, number[]>();
  const append = (producerId: string, key: Buffer | null = null) => {
    const batchContext = { producerId, inTransaction: producerId !== "0" };
    return records.push({ offset: `${records.length}`, key, isControlRecord: key !== null, batchContext }) - 1;
  };
  const finish = (producerId: string) => {
    const [offsets, type] = [open.get(producerId)!, below(2)];
    open.delete(producerId);
    const end = append(producerId, Buffer.from([0, 0, 0, type]));
    if (type === 1) committed.push(...offsets);
    else aborted.push({ producerId, firstOffset: `${offsets[0]}`, end });
  };
  while (records.length < 100) {
    const producerId = `${below(4)}`;
    if (producerId === "0") committed.push(append(producerId));
    else if (open.has(producerId) && below(6) === 0) finish(producerId);
    else open.set(producerId, [...open.get(producerId) ?? [], append(producerId)]);
  }
  for (const producerId of [...open.keys()]) finish(producerId);
  committed.push(append("0"));
  return { records, aborted, committed: committed.toSorted((a, b) => a - b) };
}

/** The offsets that get through, until the partition ends or the filter has long waited. */
function read({ records, aborted }: Partition, fetchSize: number, filter?: TransactionFilter): number[] {
  const handled: number[] = [];
  let [position, pauses] = [0, 0];
  const resolveOffset = (offset: string) => void (position = Number(offset) + 1);
  while (position < records.length && pauses < 3) {
    // Kafka also lists transactions that begin a little after the fetched records.
    const abortedTransactions = aborted
      .filter(({ firstOffset, end }) => end >= position && Number(firstOffset) < position + fetchSize + 2);
    const messages = records.slice(position, position + fetchSize);
    const batch = new Batch("topic", `${position}`, { partition: 0, messages, abortedTransactions });
    if (batch.isEmpty()) {
      resolveOffset(batch.lastOffset());
      filter?.onHidden(batch.lastOffset());
      continue;
    }
    const pause = () => (pauses++, () => {});
    for (const { offset } of filter?.committedIn({ batch, resolveOffset, pause }) ?? batch.messages) {
      handled.push(Number(offset));
      resolveOffset(offset === batch.messages.at(-1).offset ? batch.lastOffset() : offset);
    }
  }
  return handled;
}

const partitions = Array.from({ length: 200 }, (_, n) => generate(n + 1));

it("kafkajs itself hands over aborted records", () => {
  assert.ok(partitions.some((partition) => read(partition, 200).length > partition.committed.length));
});

for (const fetchSize of [200, 30]) {
  it(`exactly the committed records pass if a fetch has ${fetchSize}`, () => {
    for (const partition of partitions) {
      assert.deepEqual(read(partition, fetchSize, new TransactionFilter()), partition.committed);
    }
  });
}

it("no aborted record passes, and no committed one is skipped, if fetches are too small to show an outcome", () => {
  for (const partition of partitions) {
    for (const fetchSize of [1, 3, 8]) {
      const handled = read(partition, fetchSize, new TransactionFilter());
      assert.deepEqual(handled, partition.committed.slice(0, handled.length));
    }
  }
});

it("a partition that returns after a rebalance is not read again from an undecided record", async () => {
  const events = new EventEmitter();
  const running = Promise.withResolvers<{ eachBatch(given: object): Promise<void> }>();
  const done = () => Promise.resolve();
  const run = (config: never) => Promise.resolve(running.resolve(config));
  const consumer = { connect: done, subscribe: done, disconnect: done, run, on: events.on.bind(events) };
  const stop = new AbortController();
  const options = { concurrency: 1, signal: stop.signal, onReady() {} };
  const consuming = kafkaSubscription(() => consumer).run([{ topic: "a", name: "search.a" }], done, options);
  const { eachBatch } = await running.promise;
  const resolved: string[] = [];
  const fetch = (offset: string, inTransaction: boolean) => {
    const messages = [{ offset, key: null, value: null, batchContext: { producerId: "1", inTransaction } }];
    return eachBatch({
      batch: new Batch("a", offset, { partition: 0, messages }),
      resolveOffset: (offset: string) => resolved.push(offset),
      pause: () => () => {},
      heartbeat: done,
      commitOffsetsIfNecessary: done,
      isRunning: () => true,
      isStale: () => false,
    });
  };
  await fetch("5", true);
  events.emit("consumer.group_join");
  await fetch("1000", false);
  stop.abort();
  await consuming;
  assert.equal(resolved.at(-1), "1000");
});
