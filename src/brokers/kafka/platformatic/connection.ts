import { Buffer } from "node:buffer";
import { checkMembers } from "../../../util/lost_guards.ts";
import { ClientsInUse } from "../clients_in_use.ts";
import type { KafkaRecord, ProducerConnection } from "../producer.ts";
import { memberOf, OPTIONS, PlatformaticAdmin } from "./admin.ts";
import { rootError } from "./errors.ts";
import { requireReply } from "./silence.ts";

/** The client takes the same hash of a key as Java's, but keeps its sign bit, and so may choose another partition. */
const WITHOUT_SIGN_BIT = 0x7fffffff;

/** The required part of a `Producer` of `@platformatic/kafka`. Create it without serializers. */
export interface PlatformaticProducer {
  /** Sends messages. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  send(options: any): Promise<unknown>;
  /** Runs the partitioner. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  getSendTopicPartitions(options: any): Map<string, Set<number>>;
  /** Disconnects. */
  close(): Promise<void>;
}

export function isPlatformaticProducer(value: unknown): value is PlatformaticProducer {
  return typeof (value as Partial<PlatformaticProducer> | null)?.getSendTopicPartitions === "function";
}

/** Sends with a producer of `@platformatic/kafka`, which connects and reconnects by itself. */
export class PlatformaticConnection implements ProducerConnection {
  readonly admin: PlatformaticAdmin | undefined;
  readonly #factory: (() => PlatformaticProducer) | undefined;
  /** Closing a producer also ends the retries of a send that got no reply. */
  readonly #inUse = new ClientsInUse<PlatformaticProducer>((producer) => producer.close());
  #producer: PlatformaticProducer;

  /** @param factory what created the producer, unless the application owns it */
  constructor(producer: PlatformaticProducer, factory: (() => PlatformaticProducer) | undefined) {
    refuseSerializers(producer);
    this.#producer = producer;
    this.#factory = factory;
    this.admin = PlatformaticAdmin.of(producer, (request) => this.#withProducer(request));
  }

  async send(topic: string, records: readonly KafkaRecord[]): Promise<readonly unknown[]> {
    await this.#withProducer((producer) => {
      const messages = records.map((record) => messageOf(producer, topic, record));
      // By default only the leader acknowledges. Idempotence adds nothing, because consumers skip duplicates.
      return producer.send({ messages, acks: -1, idempotent: false });
    });
    return records.map(() => undefined);
  }

  replaceProducer(): void {
    const previous = this.#producer;
    this.#producer = this.#factory!();
    // A factory may return the same producer each time.
    if (this.#producer !== previous) this.#inUse.retire(previous);
  }

  async close(): Promise<void> {
    if (this.#factory) await Promise.all([this.#producer.close(), this.#inUse.closeRetired()]);
  }

  async #withProducer<T>(request: (producer: PlatformaticProducer) => Promise<T>): Promise<T> {
    const producer = this.#producer;
    try {
      return await this.#inUse.use(producer, () => this.#factory ? requireReply(request(producer)) : request(producer));
    } catch (error) {
      throw rootError(error);
    }
  }
}

function messageOf(producer: PlatformaticProducer, topic: string, { key, value, headers }: KafkaRecord): object {
  const message = {
    topic,
    key: key === null ? undefined : Buffer.from(key),
    value,
    headers: new Map(Object.entries(headers).map(([name, text]) => [Buffer.from(name), Buffer.from(text)])),
  };
  // The client reduces this number to the topic's partitions. The mask leaves a custom partitioner's choice alone.
  const [unreduced] = producer.getSendTopicPartitions({ messages: [message] }).get(topic)!;
  return { ...message, partition: unreduced! & WITHOUT_SIGN_BIT };
}

/** The client's `stringSerializers` turn bytes into nothing. */
function refuseSerializers(producer: PlatformaticProducer): void {
  if (!serializesKeys(producer) && !hasSerializerOptions(producer)) return;
  throw new TypeError(
    "Cannot publish to Kafka: owed sends bytes, so create the producer without serializers or a registry",
  );
}

/** A partitioner is shown the key after it is serialized. This works behind a wrapper too. */
function serializesKeys(producer: PlatformaticProducer): boolean {
  const key = Buffer.from("key");
  let serialized: unknown;
  const partitioner = (_message: unknown, given: unknown): number => {
    serialized = given;
    return 0;
  };
  producer.getSendTopicPartitions({ messages: [{ topic: "", key }], partitioner });
  return serialized !== key;
}

/** Serializers for values and headers show only in the client's private options. */
function hasSerializerOptions(producer: PlatformaticProducer): boolean {
  const options = memberOf(producer, OPTIONS) as { serializers?: object; registry?: unknown } | undefined;
  // A wrapper with only the methods that owed calls has no options.
  if ("initIdempotentProducer" in producer) {
    checkMembers("@platformatic/kafka", "a serializer that damages every message is not refused", {
      [`Symbol(${OPTIONS})`]: options !== undefined,
    });
  }
  const { serializers, registry } = options ?? {};
  return registry !== undefined || Object.values(serializers ?? {}).some((one) => one !== undefined);
}
