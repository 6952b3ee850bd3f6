/** The nodes of one partition, by their ids. */
export interface PartitionNodes {
  readonly replicas: readonly number[];
  /** The replicas that are in sync. */
  readonly isr: readonly number[];
}

export const MIN_IN_SYNC = "min.insync.replicas";
/** Kafka's code for a topic, in a request about settings. */
export const TOPIC_RESOURCE = 2;

/** A topic to create, with the cluster's default number of partitions. */
export interface NewTopic {
  readonly topic: string;
  readonly replicationFactor: number;
  readonly configEntries: { readonly name: string; readonly value: string }[];
}

/** How a publisher's client asks about topics. Each method rejects with an error that `errors.ts` can read. */
export interface TopicAdmin {
  /** Rejects if the topic is missing, and never makes Kafka create it. */
  partitionsOf(topic: string): Promise<readonly PartitionNodes[]>;
  /** Counts only the nodes that are up. */
  countNodes(): Promise<number>;
  /** The topic's `min.insync.replicas`. Undefined if the client or the service cannot tell. */
  minInSyncOf(topic: string): Promise<number | undefined>;
  /** Whether a send would make Kafka create a missing topic, with its own defaults. */
  createsTopics(): boolean;
  create(topic: NewTopic): Promise<void>;
}

/** Finds `min.insync.replicas` in a reply. Services that replicate in another way, such as Redpanda, leave it out. */
export function minInSyncIn(settings: readonly { name: string; value: string | null }[]): number | undefined {
  const value = settings.find(({ name }) => name === MIN_IN_SYNC)?.value;
  return value ? Number(value) : undefined;
}

/** Both `kafkajs` and Confluent's client report a topic that was not created in an aggregate error. */
export function throwFirst(error: unknown): never {
  throw (error as { errors?: unknown[] } | null)?.errors?.[0] ?? error;
}
