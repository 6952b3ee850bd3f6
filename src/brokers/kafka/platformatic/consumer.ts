/**
 * The parts of a `Consumer` of `@platformatic/kafka` that owed uses.
 * @module
 */

/** The timestamp that asks for a partition's oldest offset. */
export const EARLIEST = -2n;

/** The required part of a `Consumer` of `@platformatic/kafka`. Create it without deserializers. */
export interface PlatformaticConsumer {
  /** Joins the group, and opens a stream of messages. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  consume(options: any): Promise<unknown>;
  /** Commits offsets. */
  // deno-lint-ignore no-explicit-any -- typed by the client library
  commit(options: any): Promise<void>;
  /** Leaves the group and disconnects. */
  close(force?: boolean): Promise<void>;
}

/** The rest of that class's public members. They are not exported, so that they do not become part of owed's API. */
export interface Consumer extends Omit<PlatformaticConsumer, "consume"> {
  readonly groupId: string;
  /** The subscribed topics. A topic stays subscribed while a stream reads it, or once it is tracked. */
  readonly topics: { track(topic: string): unknown };
  readonly assignments: readonly { readonly topic: string; readonly partitions: readonly number[] }[] | null;
  readonly coordinatorId: number | null;
  /** For all requests but fetches. */
  readonly connections: ConnectionPool;
  /** False while it rejoins its group. */
  isActive(): boolean;
  consume(options: object, callback: (error: unknown, stream?: MessageStream) => void): void;
  joinGroup(): Promise<unknown>;
  metadata(options: object): Promise<{ readonly topics: ReadonlyMap<string, TopicMetadata> }>;
  fetch(options: { readonly node: number }, callback: Callback<object>): void;
  listOffsets(
    options: { readonly partitions?: object; readonly timestamp?: bigint },
    callback?: Callback<Offsets>,
  ): Promise<Offsets>;
  listCommittedOffsets(options: object): Promise<Offsets>;
  on(event: string, listener: (payload: unknown) => void): unknown;
  off(event: string, listener: (payload: unknown) => void): unknown;
}

type Callback<T> = (error: unknown, result?: T) => void;

export interface TopicMetadata {
  /** By number. */
  readonly partitions: readonly { readonly leader: number }[];
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Connection {
  /** The last argument is a callback for the reply. */
  send(apiKey: number, ...rest: unknown[]): void;
}

interface ConnectionPool {
  get(node: Address | undefined, callback?: Callback<Connection>): Promise<Connection>;
  getFirstAvailable(nodes: readonly Address[], callback: Callback<Connection>): unknown;
  on(
    event: "connect",
    listener: (event: { readonly broker: Address; readonly connection: Connection }) => void,
  ): unknown;
  close(): Promise<void>;
}

/** By topic and partition. */
type Offsets = ReadonlyMap<string, readonly bigint[]>;

/** The messages of all assigned partitions. */
export interface MessageStream extends AsyncIterable<Message> {
  readonly destroyed: boolean;
  destroy(): unknown;
  /** Stops fetching. What has been fetched can still be read. */
  pause(): unknown;
  resume(): unknown;
  on(event: "error" | "offsets" | "fetch", listener: (error?: unknown) => void): unknown;
}

export interface Message {
  readonly partition: number;
  readonly offset: bigint;
  readonly leaderEpoch: number;
  readonly key: Uint8Array | undefined;
  readonly value: Uint8Array | undefined;
  readonly headerEntries: readonly (readonly [name: Uint8Array, value: Uint8Array | undefined])[];
}

export function isPlatformaticConsumer(consumer: object): consumer is PlatformaticConsumer {
  const { consume, joinGroup } = consumer as Partial<Consumer>;
  return typeof consume === "function" && typeof joinGroup === "function";
}

export function assignedPartitions({ assignments }: Consumer): number[] {
  return assignments?.flatMap(({ partitions }) => partitions) ?? [];
}
