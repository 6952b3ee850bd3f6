import { Consumer } from "@platformatic/kafka";

/** A topic for the benchmarks' event. */
export interface Topic {
  readonly brokers: string[];
  /** What owed's adapters put before the event's name. */
  readonly prefix: string;
  readonly name: string;
}

/** A new consumer group, and what it must do. It is passed to a child process as JSON. */
export interface Group {
  readonly id: string;
  readonly topic: Topic;
  /** The number of messages in the topic. */
  readonly n: number;
  readonly databaseUrl: string;
}

/** Creates a member with the client's default settings. */
export function memberOf({ id, topic }: Group): Consumer {
  return new Consumer({ clientId: "bench", bootstrapBrokers: topic.brokers, groupId: id });
}
