import type { Address, Connection, Consumer } from "./consumer.ts";

/** Kafka's key for the request. */
const METADATA = 3;

/** The parts of Kafka's reply that owed reads. */
export interface MetadataReply {
  readonly errorCode?: number;
  /** The nodes that the controller is in touch with. */
  readonly brokers: readonly (Address & { readonly nodeId: number })[];
  readonly topics: readonly {
    readonly errorCode: number;
    readonly partitions: readonly { readonly partitionIndex: number; readonly leaderEpoch: number }[];
  }[];
}

/** A reply that the client acts on. */
export interface Answer {
  readonly node: Address;
  readonly reply: MetadataReply;
  /** Sends the same request to another node. The client does not see the reply. */
  askOther(node: Address): Promise<MetadataReply>;
}

/** A request that the client waits for. */
interface Unanswered {
  readonly node: Address;
  /** When it was sent, by `performance.now()`. */
  readonly since: number;
  /** Sends it to another node too. The client gets the first reply. */
  redirect(node: Address): void;
}

/**
 * Wraps `send` on a consumer's connections, because the client can neither ask a given node for metadata, nor accept
 * a reply in which one partition has no leader. It needs that reply for every fetch, commit and heartbeat.
 */
export class MetadataRequests {
  /** The oldest comes first. */
  readonly unanswered: Set<Unanswered> = new Set();
  #latest: Answer | undefined;

  /** @param consumer must not have connected */
  constructor(consumer: Consumer) {
    const pool = consumer.connections;
    const originals = new WeakMap<Connection, Connection["send"]>();
    pool.on("connect", ({ broker: node, connection }) => {
      const send = connection.send.bind(connection);
      originals.set(connection, send);
      connection.send = (key, ...rest): void => {
        if (key !== METADATA) return send(key, ...rest);
        const [request, callback] = [rest.slice(0, -1), rest.at(-1) as (error: unknown, reply?: unknown) => void];
        const askOther = async (other: Address): Promise<MetadataReply> => {
          const sendOther = originals.get(await pool.get(other))!;
          return await new Promise((resolve, reject) => sendOther(key, ...request, onReply(resolve, reject)));
        };
        const acceptFrom = (node: Address) => (reply: MetadataReply): void => {
          if (!this.unanswered.delete(waiting)) return;
          this.#latest = { node, reply, askOther };
          callback(null, reply);
        };
        const waiting: Unanswered = {
          node,
          since: performance.now(),
          redirect: (other) => void askOther(other).then(acceptFrom(other), () => {}),
        };
        this.unanswered.add(waiting);
        send(key, ...request, onReply(acceptFrom(node), (error) => this.unanswered.delete(waiting) && callback(error)));
      };
    });
  }

  get latest(): Answer | undefined {
    return this.#latest;
  }
}

/** A callback that ignores the errors of single partitions. */
function onReply(accept: (reply: MetadataReply) => void, reject: (error: unknown) => void): unknown {
  return (error: { readonly response?: MetadataReply } | null, reply: MetadataReply): void => {
    if (!error) return accept(reply);
    const { response } = error;
    if (response && [response, ...response.topics].every(({ errorCode }) => !errorCode)) accept(response);
    else reject(error);
  };
}
