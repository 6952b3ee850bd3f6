/** The required part of a `kafkajs` consumer. */
export interface KafkaConsumer {
  /** Connects to the cluster. */
  connect(): Promise<void>;
  /** Subscribes to a topic. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  subscribe(subscription: any): Promise<void>;
  /** Joins the group and consumes until disconnected. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  run(config: any): Promise<void>;
  /** Waits for running batches, leaves the group and disconnects. */
  disconnect(): Promise<void>;
  /** Listens for the client's events, such as a crash. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  on(event: any, listener: (event: any) => void): unknown;
}

/** The required part of a `@confluentinc/kafka-javascript` consumer. Create it with `fromBeginning: true`. */
export interface ConfluentConsumer extends Omit<KafkaConsumer, "on"> {
  /** Commits the next offset to read in each partition. */
  commitOffsets(offsets: { topic: string; partition: number; offset: string }[]): Promise<void>;
}
