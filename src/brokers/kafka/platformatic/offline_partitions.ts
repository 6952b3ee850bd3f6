import { NO_LEADER } from "../member.ts";
import { type Consumer, EARLIEST } from "./consumer.ts";

/** How often a stream looks whether a partition has a leader again. */
const RECHECK_MS = 500;

/**
 * Lets a consumer's streams read on while a partition is offline. A stream fails as a whole if it cannot list the
 * offsets of every partition, or fetch from one of its own, so this wraps the two methods that it calls for that.
 */
export function skipOfflinePartitions(consumer: Consumer, topic: string): void {
  const [fetch, listOffsets] = [consumer.fetch.bind(consumer), consumer.listOffsets.bind(consumer)];
  consumer.fetch = (options, callback): void => {
    if (options.node === NO_LEADER) setTimeout(() => callback(null, { responses: [] }), RECHECK_MS);
    else fetch(options, callback);
  };
  // A new stream asks where to start without a committed offset. If 0 is deleted, it asks again for that partition.
  consumer.listOffsets = ((options, callback) => {
    if (options.timestamp !== EARLIEST || options.partitions || !callback) return listOffsets(options, callback);
    consumer.metadata({ topics: [topic] }).then(
      ({ topics }) => callback(null, new Map([[topic, topics.get(topic)!.partitions.map(() => 0n)]])),
      callback,
    );
  }) as typeof listOffsets;
}
