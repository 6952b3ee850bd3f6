import { logger } from "../../util/log.ts";

const log = logger(["consuming"]);

/** A transaction's end marker takes one offset. A gap of that size is too common to ask the cluster about. */
const MARKER_OFFSETS = 1n;

const MISSED = "Kafka deleted offsets {first} to {last} of partition {partition} of {topic} before {group} had read " +
  "them; raise the topic's retention";
/** Kafka forgets a stopped group after a week, by default, and then cannot tell it from a new one. */
const MAYBE_MISSED = "{group} has no offset in partition {partition} of {topic}, and Kafka has deleted the messages " +
  "up to offset {last}. Unless the group is new, its offsets have expired and it may have missed some; replay those " +
  "events, and raise offsets.retention.minutes and the topic's retention";

/** How a client asks the cluster for a partition's offsets. */
export interface OffsetLookup {
  /** The next offset that the group is to read, or undefined if it has committed none. */
  committed(partition: number): Promise<bigint | undefined>;
  /** The oldest offset that the cluster still has. */
  earliest(partition: number): Promise<bigint | undefined>;
}

/**
 * Logs the messages that Kafka deleted before a group had read them, which the clients skip in silence. Compaction and
 * transactions leave gaps in the offsets too, so a gap counts only as far as it lies before the partition's start.
 */
export class RetentionMonitor {
  readonly #names: { readonly topic: string; readonly group: string };
  readonly #lookup: OffsetLookup;
  /** The offset after the last one seen in each partition. */
  readonly #expected = new Map<number, bigint>();

  constructor(topic: string, group: string, lookup: OffsetLookup) {
    this.#names = { topic, group };
    this.#lookup = lookup;
  }

  /** Call it before processing each message, in the partition's order. Never rejects. */
  async check(partition: number, offset: bigint): Promise<void> {
    const expected = this.#expected.get(partition);
    this.#expected.set(partition, offset + 1n);
    if (expected !== undefined && offset <= expected + MARKER_OFFSETS) return;
    try {
      // Another member may have read the gap while it had the partition.
      const committed = await this.#lookup.committed(partition);
      const unread = expected === undefined || (committed !== undefined && committed > expected) ? committed : expected;
      const first = unread ?? 0n;
      if (first >= offset) return;
      const earliest = await this.#lookup.earliest(partition);
      if (earliest === undefined || earliest <= first) return;
      const gap = {
        ...this.#names,
        partition,
        first: `${first}`,
        last: `${(earliest < offset ? earliest : offset) - 1n}`,
      };
      if (unread === undefined) log.warn(MAYBE_MISSED, gap);
      else log.error(MISSED, gap);
    } catch {
      // The consumer's own requests report an outage.
    }
  }
}
