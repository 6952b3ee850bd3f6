/** The nodes of one partition, by their ids. */
export interface PartitionNodes {
  readonly replicas: readonly number[];
  /** The replicas that are in sync. */
  readonly isr: readonly number[];
}

export const MIN_IN_SYNC = "min.insync.replicas";
export const UNCLEAN_ELECTION = "unclean.leader.election.enable";
export const CLEANUP_POLICY = "cleanup.policy";
/** Kafka's code for a topic, in a request about settings. */
export const TOPIC_RESOURCE = 2;

/** One of a topic's settings. */
export interface Setting {
  readonly name: string;
  readonly value: string | null;
}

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
  /** Leaves out what the client or the service cannot tell. Redpanda, for one, replicates in another way. */
  settingsOf(topic: string, names: readonly string[]): Promise<readonly Setting[]>;
  /** Whether a send would make Kafka create a missing topic, with its own defaults. */
  createsTopics(): boolean;
  create(topic: NewTopic): Promise<void>;
}

/** Both `kafkajs` and Confluent's client report a topic that was not created in an aggregate error. */
export function throwFirst(error: unknown): never {
  throw (error as { errors?: unknown[] } | null)?.errors?.[0] ?? error;
}
