import { systemClock } from "../../util/clock.ts";
import { hasCode, isUnusableTopicOrGroup, TOPIC_AUTHORIZATION_FAILED, UNKNOWN_TOPIC_OR_PARTITION } from "./errors.ts";
import { type MemberListener, NO_LEADER, offlineError } from "./member.ts";
import type { OffsetLookup } from "./retention.ts";

const CHECK_EVERY_MS = 5000;
/** A request occupies one of Node's four worker threads until it ends, so a check gives up early during an outage. */
const CHECK_TIMEOUT_MS = 1000;
/** A rebalance leaves checks unanswered too, by default for up to 45 seconds while it waits for a dead member. */
const OUTAGE_AFTER_MS = 60_000;
const LOOKUP_TIMEOUT_MS = 5000;
/** Kafka's code for the ACL operation. */
const READ = 3;

/** The methods of Confluent's consumer with which it can be asked about its topic. */
export interface TopicReader {
  assignment(): readonly { readonly partition: number }[];
  committed(
    partitions: { topic: string; partition: number }[],
    timeout: number,
  ): Promise<readonly { readonly offset: string | null }[]>;
  dependentAdmin(): Admin;
}

interface Admin {
  connect(): Promise<void>;
  fetchTopicMetadata(
    options: { topics: string[]; includeAuthorizedOperations: boolean; timeout: number },
  ): Promise<readonly TopicMetadata[]>;
  fetchTopicOffsets(
    topic: string,
    options: { timeout: number },
  ): Promise<readonly { readonly partition: number; readonly low: string }[]>;
}

interface TopicMetadata {
  readonly authorizedOperations?: readonly number[];
  readonly partitions?: readonly { readonly partitionId: number; readonly leader: number }[];
}

/** The end of the latest check in this process. Checks take turns, so that together they occupy one thread. */
let latestCheck: Promise<unknown> = Promise.resolve();

/** Asks the cluster about a topic, over the connections of one of Confluent's consumers. */
export class ConfluentTopic implements OffsetLookup {
  readonly #consumer: TopicReader;
  readonly #topic: string;
  #admin: Admin | undefined;

  constructor(consumer: TopicReader, topic: string) {
    this.#consumer = consumer;
    this.#topic = topic;
  }

  async committed(partition: number): Promise<bigint | undefined> {
    const [found] = await this.#consumer.committed([{ topic: this.#topic, partition }], LOOKUP_TIMEOUT_MS);
    const offset = BigInt(found?.offset ?? -1);
    return offset < 0n ? undefined : offset;
  }

  async earliest(partition: number): Promise<bigint | undefined> {
    const admin = await this.#connectedAdmin();
    const offsets = await admin.fetchTopicOffsets(this.#topic, { timeout: LOOKUP_TIMEOUT_MS });
    const low = offsets.find((entry) => entry.partition === partition)?.low;
    return low === undefined ? undefined : BigInt(low);
  }

  /**
   * Reports an outage while the topic is missing or forbidden, a partition is offline, or the group is forbidden or out
   * of reach. The client at most logs those. The requests also make it leave a node that is cut off from its cluster.
   * Resolves after the signal aborts, and rejects if the consumer must be replaced. The consumer must stay connected
   * until then.
   */
  async watch({ onJoined, onOutage }: MemberListener, signal: AbortSignal): Promise<void> {
    let isReported = false;
    let failingSince: number | undefined;
    while (true) {
      // Waiting first gives Kafka the time to create a new topic.
      await systemClock.sleep(CHECK_EVERY_MS, signal);
      if (signal.aborted) return;
      try {
        const check = latestCheck.then(() => signal.aborted ? undefined : this.#requireAccess());
        latestCheck = check.catch(() => {});
        const offline = this.#offlineIn(await check);
        if (offline.length > 0) onOutage(offlineError(this.#topic, offline));
        else if (isReported && !signal.aborted) onJoined();
        isReported = offline.length > 0;
        failingSince = undefined;
      } catch (error) {
        const { message, code } = error as { message: string; code?: unknown };
        // A stand-in for the client may lack the methods that the check calls.
        if (typeof code !== "number") continue;
        failingSince ??= performance.now();
        if (!isUnusableTopicOrGroup(error) && performance.now() - failingSince < OUTAGE_AFTER_MS) continue;
        isReported = true;
        const outage = Object.assign(new Error(`topic "${this.#topic}": ${message}`), { code });
        // The client keeps its positions in a deleted topic, and would skip the start of a new one with that name.
        if (hasCode(error, UNKNOWN_TOPIC_OR_PARTITION) && this.#consumer.assignment().length > 0) throw outage;
        onOutage(outage);
      }
    }
  }

  /** The consumer's own partitions that have no leader. */
  #offlineIn(topic: TopicMetadata | undefined): number[] {
    return (topic?.partitions ?? [])
      .filter(({ leader }) => leader === NO_LEADER)
      .map(({ partitionId }) => partitionId)
      .filter((id) => this.#consumer.assignment().some(({ partition }) => partition === id));
  }

  /** Returns the topic's metadata, if it came in time. */
  async #requireAccess(): Promise<TopicMetadata | undefined> {
    const admin = await this.#connectedAdmin();
    const request = { topics: [this.#topic], includeAuthorizedOperations: true, timeout: CHECK_TIMEOUT_MS };
    const [topic] = await admin.fetchTopicMetadata(request).catch((error) => {
      if (isUnusableTopicOrGroup(error)) throw error;
      // On a healthy cluster, this request can time out behind a fetch. The group has a connection of its own.
      return [];
    });
    // The list is empty if the cluster does not report rights.
    const rights = topic?.authorizedOperations ?? [];
    if (rights.length > 0 && !rights.includes(READ)) {
      throw Object.assign(new Error("this user may not read the topic"), { code: TOPIC_AUTHORIZATION_FAILED });
    }
    // Fails if the user has lost its right to the group, and times out if it never had one. The admin's
    // describeGroups() is no alternative: it crashes the process for a forbidden group.
    await this.#consumer.committed([{ topic: this.#topic, partition: 0 }], CHECK_TIMEOUT_MS);
    return topic;
  }

  /** A dependent admin owns no connection, so it needs no `disconnect()`. */
  async #connectedAdmin(): Promise<Admin> {
    if (this.#admin) return this.#admin;
    const admin = this.#consumer.dependentAdmin();
    await admin.connect();
    return this.#admin = admin;
  }
}
