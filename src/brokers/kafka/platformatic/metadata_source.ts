import { systemClock } from "../../../util/clock.ts";
import { logger } from "../../../util/log.ts";
import { type Setback, StallWatch } from "../../shared/stall_watch.ts";
import { replyWithin, timeouts } from "../../shared/timeouts.ts";
import type { Address, Consumer } from "./consumer.ts";
import type { MetadataReply, MetadataRequests } from "./metadata_requests.ts";

/**
 * Chooses the node that tells a queue's consumers who leads each partition and their group.
 *
 * The client always asks its first host. If that node is cut off from its cluster, it keeps naming the old leaders,
 * and answers fetches as for an idle topic. Only another node can tell the difference, so the others are asked in turn.
 * They also stand in for a host that falls silent, because a consumer without metadata cannot even leave its group.
 */
export class MetadataSource {
  readonly #stalls = new StallWatch("Kafka", logger(["consuming"]));
  readonly #work: string;
  /** Undefined while the client's own choice serves. */
  #chosen: Address | undefined;

  constructor(topic: string) {
    this.#work = `consuming topic "${topic}"`;
  }

  /** Makes the consumer ask the chosen node first. It stays in its group when the choice changes. */
  steer({ connections: pool }: Consumer): void {
    const [get, getFirstAvailable] = [pool.get.bind(pool), pool.getFirstAvailable.bind(pool)];
    pool.getFirstAvailable = (nodes, callback) =>
      getFirstAvailable(this.#chosen ? [this.#chosen, ...nodes] : nodes, callback);
    // If the metadata lacks its coordinator, the client would only reload the metadata, and never look for another.
    pool.get = (node, callback) => {
      if (node || !callback) return get(node, callback);
      return get(node, (error) => callback(Object.create(error as Error, { hasStaleMetadata: { value: false } })));
    };
  }

  /** Returns the choice to the client, whose replacement may list another host first. */
  reset(): void {
    this.#chosen = undefined;
  }

  /** Compares the consumer's metadata with another node's at intervals, until the signal aborts. Never rejects. */
  async watch(consumer: Consumer, requests: MetadataRequests, signal: AbortSignal): Promise<void> {
    // The turn passes on unless the witness knows better.
    for (let turn = 0;; turn++) {
      await systemClock.sleep(timeouts.pingMs, signal);
      if (signal.aborted) return;
      if (!requests.latest) continue;
      const { node, reply, askOther } = requests.latest;
      const witnesses = reply.brokers.filter((other) =>
        // During a rebalance, a request to the coordinator would wait behind the one to rejoin.
        nameOf(other) !== nameOf(node) && (consumer.isActive() || other.nodeId !== consumer.coordinatorId)
      );
      const witness = witnesses[turn % witnesses.length];
      if (!witness) continue;
      const other = await replyWithin(timeouts.pingMs, "Metadata", askOther(witness)).catch(() => undefined);
      if (!other || signal.aborted) continue;
      const setback = silenceIn(requests, consumer) ?? ignoranceOf(node, newsIn(other, reply), witness);
      if (setback === undefined) {
        this.#stalls.onProgress(this.#work);
        continue;
      }
      turn--;
      if (!this.#stalls.onSetback(this.#work, setback)) continue;
      this.#chosen = witness;
      for (const request of requests.unanswered) request.redirect(witness);
    }
  }
}

/** During a rebalance, a request may rightly wait behind the one to rejoin. */
function silenceIn({ unanswered }: MetadataRequests, consumer: Consumer): Setback | undefined {
  const [oldest] = unanswered;
  if (!oldest || !consumer.isActive() || performance.now() - oldest.since < timeouts.pingMs) return undefined;
  return { reason: `${nameOf(oldest.node)} does not answer`, since: oldest.since };
}

function ignoranceOf(node: Address, news: string | undefined, witness: Address): Setback | undefined {
  if (news === undefined) return undefined;
  return { reason: `${nameOf(node)} does not know that ${news}, as ${nameOf(witness)} says` };
}

/** What `other` knows and `own` does not. A node is listed only while it is in touch with the controller. */
function newsIn(other: MetadataReply, own: MetadataReply): string | undefined {
  const partitionsOf = ({ topics }: MetadataReply) => topics[0]?.partitions ?? [];
  const epochs = new Map(partitionsOf(own).map(({ partitionIndex, leaderEpoch }) => [partitionIndex, leaderEpoch]));
  const moved = partitionsOf(other).find((one) => one.leaderEpoch > (epochs.get(one.partitionIndex) ?? Infinity));
  if (moved) return `partition ${moved.partitionIndex} has a new leader`;
  const gone = own.brokers.find(({ nodeId }) => !other.brokers.some((listed) => listed.nodeId === nodeId));
  return gone && `node ${gone.nodeId} is out of the cluster`;
}

function nameOf({ host, port }: Address): string {
  return `${host}:${port}`;
}
