/**
 * Finds out which records of a `kafkajs` send were stored. This is the only file that relies on that client's internals.
 *
 * A `send()` that resolves does not confirm a batch. When the client retries, it assigns the records to partitions
 * again, but skips every broker that has already answered. Records that now belong to such a broker, because a leader
 * moved or they have no key, are never sent. A single record is safe: it goes to one broker, whose answer ends the send.
 *
 * The client reports no retries. But on each try it calls `reduce` on the array that it was given, to group the records
 * by partition, so this file watches that method. If it sees no such call, it sends records singly.
 * @module
 */
import { logger } from "../../util/log.ts";
import { warnOnce } from "../../util/once.ts";
import type { LossGuard, LossRisk } from "../shared/loss_guard.ts";
import { failureFrom, type KafkaProducer, type KafkaRecord } from "./producer.ts";

const log = logger(["publishing"]);

const UNACKNOWLEDGED: LossRisk = {
  reason: "the producer does not wait for Kafka's acknowledgement",
  remedy: "do not override acks",
};

type Producer = Pick<KafkaProducer, "send">;

/** The partition that one try chose for each record. */
type Assignment = ReadonlyMap<unknown, number>;

/** What a resolved send has shown. */
interface Observation {
  /** One for each try. Empty if the tries cannot be seen, as behind a wrapper that copies the array. */
  readonly assignments: readonly Assignment[];
  /** The partitions that stored records. Undefined if this producer's replies do not say. */
  readonly acknowledged: ReadonlySet<unknown> | undefined;
}

/** Sends records with the producers of one broker, and resends those that the client may have skipped. */
export class ConfirmingSender {
  readonly #broker: string;
  readonly #guard: LossGuard;
  /** Undefined until a send has resolved. Once false it stays so, because each unseen batch must be sent twice. */
  #seesTries: boolean | undefined;

  /** @param broker the broker's name, for the log */
  constructor(broker: string, guard: LossGuard) {
    this.#broker = broker;
    this.#guard = guard;
  }

  /** Returns one result per record: the client's error, or undefined for success. Never throws. */
  async send(producer: Producer, topic: string, records: readonly KafkaRecord[]): Promise<readonly unknown[]> {
    if (records.length === 1) return [await this.#sendOne(producer, topic, records[0]!)];
    if (this.#seesTries === undefined) {
      // One record shows whether batches can be confirmed, without the risk of having to repeat one.
      const error = await this.#sendOne(producer, topic, records[0]!);
      if (error !== undefined) return records.map(() => error);
      return [undefined, ...await this.send(producer, topic, records.slice(1))];
    }
    if (this.#seesTries) return await this.#sendBatch(producer, topic, records);
    warnOnce(this, "unseen tries", null, () => warnOfSingleSends(this.#broker));
    return await this.#sendSingly(producer, topic, records);
  }

  async #sendBatch(producer: Producer, topic: string, records: readonly KafkaRecord[]): Promise<unknown[]> {
    let observation: Observation;
    try {
      observation = await this.#observe(producer, topic, records);
    } catch (error) {
      return records.map(() => failureFrom(error));
    }
    const unconfirmed = records.filter((record) => !isStored(record, observation));
    const results = await this.#sendSingly(producer, topic, unconfirmed);
    const resent = new Map(unconfirmed.map((record, i) => [record, results[i]]));
    return records.map((record) => resent.get(record));
  }

  /** Sends different keys concurrently. A record waits for the previous one of its key, and fails if that one does. */
  #sendSingly(producer: Producer, topic: string, records: readonly KafkaRecord[]): Promise<unknown[]> {
    const latest = new Map<string | null, Promise<unknown>>();
    return Promise.all(records.map((record) => {
      const send = (): Promise<unknown> => this.#sendOne(producer, topic, record);
      const result = latest.get(record.key)?.then((error) => error ?? send()) ?? send();
      if (record.key !== null) latest.set(record.key, result);
      return result;
    }));
  }

  async #sendOne(producer: Producer, topic: string, record: KafkaRecord): Promise<unknown> {
    try {
      const { acknowledged } = await this.#observe(producer, topic, [record]);
      // The client silently drops a record whose partition is not in the topic's metadata.
      const wasDropped = acknowledged?.size === 0;
      if (!wasDropped) return undefined;
      return new Error("no partition acknowledged it; the producer's partitioner must return an existing partition");
    } catch (error) {
      return failureFrom(error);
    }
  }

  async #observe(producer: Producer, topic: string, records: readonly KafkaRecord[]): Promise<Observation> {
    const assignments: Assignment[] = [];
    let wasAddressed = false;
    const messages = [...records];
    const reduce = (...args: Parameters<typeof messages.reduce>): unknown => {
      const result = Array.prototype.reduce.apply(messages, args);
      const assignment = assignmentIn(result, records);
      if (assignment === undefined) return result;
      assignments.push(assignment);
      wasAddressed = false;
      // The client reads a partition's records only once it has found the broker to send them to.
      return new Proxy(result as object, {
        get(groups, partition): unknown {
          wasAddressed = true;
          return Reflect.get(groups, partition);
        },
      });
    };
    Object.defineProperty(messages, "reduce", { value: reduce });
    const reply: unknown = await producer.send({ topic, acks: -1, messages });
    this.#seesTries = this.#seesTries !== false && assignments.length > 0;
    // If records were sent, or may have been, and nothing answered, a wrapper has set `acks: 0`.
    const isUnanswered = Array.isArray(reply) && reply.length === 0 && (wasAddressed || assignments.length === 0);
    if (isUnanswered) this.#guard.refuse(UNACKNOWLEDGED);
    if (isUnanswered || assignments.length === 0 || !Array.isArray(reply)) {
      return { assignments, acknowledged: undefined };
    }
    return { assignments, acknowledged: new Set(reply.map((entry) => entry?.partition)) };
  }
}

function warnOfSingleSends(broker: string): void {
  log.warn(
    "{broker} sends each message in its own request, which is slower, because it cannot see whether the producer " +
      "retries, and a retry of kafkajs can drop part of a batch. Use kafkajs 2.2 or Confluent's client directly; a " +
      "wrapper around kafkajs must pass on the array of messages, not a copy",
    { broker },
  );
}

/** Reads the result of `reduce`. Undefined unless it lists the records by partition: a wrapper may call it too. */
function assignmentIn(result: unknown, records: readonly KafkaRecord[]): Assignment | undefined {
  const partitions = new Map<unknown, number>();
  for (const [partition, group] of Object.entries(result ?? {})) {
    if (Array.isArray(group)) group.forEach((record) => partitions.set(record, Number(partition)));
  }
  return records.every((record) => partitions.has(record)) ? partitions : undefined;
}

/** The reply does not say in which try a partition answered, so the record must have belonged to it in all of them. */
function isStored(record: KafkaRecord, { assignments, acknowledged }: Observation): boolean {
  if (acknowledged === undefined) return assignments.length === 1;
  const partitions = new Set(assignments.map((assignment) => assignment.get(record)));
  return partitions.size === 1 && acknowledged.has([...partitions][0]);
}
