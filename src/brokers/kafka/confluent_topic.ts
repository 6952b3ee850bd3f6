import { systemClock } from "../../util/clock.ts";
import { groupIdOf } from "./confluent.ts";
import { GROUP_AUTHORIZATION_FAILED, hasCode, isUnusableTopicOrGroup, TOPIC_AUTHORIZATION_FAILED } from "./errors.ts";
import type { MemberListener } from "./member.ts";
import type { OffsetLookup } from "./retention.ts";

const CHECK_EVERY_MS = 5000;
/** A request occupies one of Node's four worker threads until it ends, so a check gives up early during an outage. */
const CHECK_TIMEOUT_MS = 1000;
const LOOKUP_TIMEOUT_MS = 5000;
/** Kafka's code for the ACL operation. */
const READ = 3;

/** The methods of Confluent's consumer with which it can be asked about its topic. */
export interface TopicReader {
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
  ): Promise<readonly { readonly authorizedOperations?: readonly number[] }[]>;
  describeGroups(
    groups: string[],
    options: { timeout: number },
  ): Promise<{ readonly groups: readonly { readonly error?: unknown }[] }>;
  fetchTopicOffsets(
    topic: string,
    options: { timeout: number },
  ): Promise<readonly { readonly partition: number; readonly low: string }[]>;
}

/** The end of the latest check in this process. Checks take turns, so that together they occupy one thread. */
let latestCheck: Promise<unknown> = Promise.resolve();

/** Asks the cluster about a topic, over the connections of one of Confluent's consumers. */
export class ConfluentTopic implements OffsetLookup {
  readonly #consumer: TopicReader;
  readonly #topic: string;
  #admin: Promise<Admin> | undefined;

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
   * Reports an outage while the topic is missing, or it or the group is forbidden, which the client at most logs.
   * Never rejects. The consumer must stay connected until this resolves, which it does after the signal aborts.
   */
  async watch({ onJoined, onOutage }: MemberListener, signal: AbortSignal): Promise<void> {
    let isReported = false;
    while (true) {
      // Waiting first gives Kafka the time to create a new topic.
      await systemClock.sleep(CHECK_EVERY_MS, signal);
      if (signal.aborted) return;
      try {
        const check = latestCheck.then(() => signal.aborted ? undefined : this.#requireAccess());
        latestCheck = check.catch(() => {});
        await check;
        if (isReported && !signal.aborted) onJoined();
        isReported = false;
      } catch (error) {
        if (!isUnusableTopicOrGroup(error)) continue;
        isReported = true;
        const { message, code } = error as { message: string; code: number };
        onOutage(Object.assign(new Error(`topic "${this.#topic}": ${message}`), { code }));
      }
    }
  }

  async #requireAccess(): Promise<void> {
    const admin = await this.#connectedAdmin();
    const request = { topics: [this.#topic], includeAuthorizedOperations: true, timeout: CHECK_TIMEOUT_MS };
    const [topic] = await admin.fetchTopicMetadata(request);
    // The list is empty if the cluster does not report rights.
    const rights = topic?.authorizedOperations ?? [];
    if (rights.length > 0 && !rights.includes(READ)) {
      throw Object.assign(new Error("this user may not read the topic"), { code: TOPIC_AUTHORIZATION_FAILED });
    }
    const group = groupIdOf(this.#consumer);
    if (group === undefined) return;
    const error = await admin.describeGroups([group], { timeout: CHECK_TIMEOUT_MS })
      .then(({ groups }) => groups[0]?.error, (error) => error);
    if (!hasCode(error, GROUP_AUTHORIZATION_FAILED)) return;
    throw Object.assign(new Error(`this user may not use the group "${group}"`), { code: GROUP_AUTHORIZATION_FAILED });
  }

  /** A dependent admin owns no connection, so it needs no `disconnect()`. */
  #connectedAdmin(): Promise<Admin> {
    return this.#admin ??= (async () => {
      const admin = this.#consumer.dependentAdmin();
      await admin.connect();
      return admin;
    })();
  }
}
