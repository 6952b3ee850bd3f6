import { ServerState } from "../shared/server_state.ts";
import type { RedisClient } from "./client.ts";
import type { StreamLocation } from "./cluster.ts";
import type { DurabilityCheck } from "./durability.ts";
import type { DurableWriter } from "./durable_writer.ts";
import { trimStream } from "./trim.ts";

/** What the streams of one broker share. */
export interface WriterContext {
  readonly client: RedisClient;
  readonly durability: DurabilityCheck;
  /** Set if writes must bypass the client, and go straight to the stream's server. */
  readonly locate: ((client: RedisClient, stream: string) => Promise<StreamLocation>) | undefined;
  /** Returns the same writer for all streams of a server, so that they share its waits. */
  readonly writerOf: (server: RedisClient) => DurableWriter;
  readonly maxLength: number;
}

interface Destination extends StreamLocation {
  readonly writer: DurableWriter;
  /** How many replicas must have each message. */
  readonly replicas: number;
}

/** Writes to one stream, provided that it has room and its server keeps messages. */
export class StreamWriter {
  readonly #state: ServerState<[Destination, whyFull: string | null]>;
  /** Limits how far a burst can take the stream past `maxLength`. */
  readonly #writesPerTrim: number;
  #writes = 0;

  constructor(stream: string, context: WriterContext) {
    const { client, maxLength } = context;
    this.#state = new ServerState(() =>
      Promise.all([findDestination(stream, context), trimStream(client, stream, maxLength)])
    );
    this.#writesPerTrim = Math.ceil(maxLength / 10);
  }

  /**
   * Calls `add` in call order, and waits until its message is durable.
   *
   * @returns null, or else why the stream is full, in which case `add` was not called
   */
  async write(add: (location: StreamLocation) => Promise<unknown>): Promise<string | null> {
    if (++this.#writes % this.#writesPerTrim === 0) this.#state.expire();
    const [destination, whyFull] = await this.#state.get();
    if (whyFull !== null) {
      this.#state.expire();
      return whyFull;
    }
    try {
      await destination.writer.write(() => add(destination), destination.replicas);
    } catch (error) {
      this.#state.expire();
      throw error;
    }
    // The client may have held the write through a restart or failover, and then given it to a different server.
    await this.#state.get();
    return null;
  }
}

async function findDestination(stream: string, context: WriterContext): Promise<Destination> {
  const { client, durability, locate, writerOf } = context;
  const { server, key } = locate ? await locate(client, stream) : { server: client, key: stream };
  return { server, key, writer: writerOf(server), replicas: await durability.run(server) };
}
