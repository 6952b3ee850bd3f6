import { systemClock } from "../../util/clock.ts";
import { completesWithin } from "../../util/timeout.ts";
import { describeClientError } from "../shared/errors.ts";
import type { LossGuard, LossRisk } from "../shared/loss_guard.ts";
import { ServerState } from "../shared/server_state.ts";
import { timeouts } from "../shared/timeouts.ts";
import {
  hasCode,
  INVALID_REPLICATION_FACTOR,
  isCreationRefused,
  LEADER_NOT_AVAILABLE,
  mayBeNewTopic,
  TOPIC_ALREADY_EXISTS,
  TOPIC_AUTHORIZATION_FAILED,
  UNKNOWN_TOPIC_OR_PARTITION,
} from "./errors.ts";
import { notConnected } from "./producer.ts";
import { CLEANUP_POLICY, MIN_IN_SYNC, type PartitionNodes, type TopicAdmin, UNCLEAN_ELECTION } from "./topic_admin.ts";

/** A message outlives the loss of a node if this many have it. */
const SAFE_COPIES = 2;
/** Only an operator changes settings, and `kafkajs` fetches the metadata of every topic to read them. */
const SETTINGS_LAST_FOR_READS = 10;
/** The cluster audits each denied request, and `kafkajs` retries for seconds if a partition is offline. */
const DENIAL_LASTS_MS = 5 * 60_000;
/** A request may go to a frozen node that the topic does not need, so a send waits only this long for a newer verdict. */
const REFRESH_WAIT_MS = 1000;
/** The nodes learn of a new topic one by one. */
const NEW_TOPIC = { tries: 25, everyMs: 200 };

const HARMLESS = "if the service is durable in its own way";

/** A setting of a topic that can lose confirmed messages. */
interface Rule {
  readonly name: string;
  /** The value to advise. */
  readonly safe: string;
  isLossy(value: string): boolean;
  /** What a lossy value does to the messages. */
  readonly effect: string;
  readonly harmless: string;
}

const SINGLE_NODE_RULES: readonly Rule[] = [{
  name: CLEANUP_POLICY,
  safe: "delete",
  isLossy: (value) => value.includes("compact"),
  effect: "Kafka keeps only the latest one of each key",
  harmless: "if consumers need no others",
}];

const CLUSTER_RULES: readonly Rule[] = [{
  name: MIN_IN_SYNC,
  safe: `${SAFE_COPIES}`,
  isLossy: (value) => Number(value) < SAFE_COPIES,
  effect: "one node confirms them alone once the others lag",
  harmless: HARMLESS,
}, {
  name: UNCLEAN_ELECTION,
  safe: "false",
  isLossy: (value) => value === "true",
  effect: "a replica that lacks them can become the leader",
  harmless: HARMLESS,
}, ...SINGLE_NODE_RULES];

/** What one look at a topic has shown. */
interface Verdict {
  readonly risk?: LossRisk;
  /** What a verdict without a risk rests on. Unlike settings, the replicas in sync can change during a send. */
  readonly basis?: "settings" | "replicasInSync" | "singleNode";
}

interface Topic {
  readonly verdict: ServerState<Verdict>;
  /** Times are monotonic milliseconds. */
  latest?: (Verdict & { readonly at: number }) | undefined;
  /** The values that were last read, by name. */
  settings?: ReadonlyMap<string, string | null> | undefined;
  /** When the settings could last not be read. */
  deniedAt?: number;
}

/**
 * Keeps messages out of compacted topics, and out of a cluster's topics that would lose them with one node: those with
 * one replica, those that confirm a write once their leader is the only replica in sync, and those that elect a leader
 * that is not in sync. It creates the topics that Kafka would otherwise create on demand, because Kafka's defaults are
 * unsafe on a cluster.
 */
export class ReplicationGuard {
  readonly #admin: TopicAdmin;
  readonly #guard: LossGuard;
  readonly #topics = new Map<string, Topic>();
  /** Stays true, because a cluster whose other nodes are down looks like a single node. */
  #isCluster = false;

  constructor(admin: TopicAdmin, guard: LossGuard) {
    this.#admin = admin;
    this.#guard = guard;
  }

  /**
   * Settles like `send`, which it calls only if the topic is safe.
   *
   * @throws {TopicUnavailable} if the topic can lose messages. Other errors are the client's
   */
  async around<T>(name: string, send: () => Promise<T>): Promise<T> {
    const { verdict } = this.#topicOf(name);
    const { risk, basis } = await verdict.get();
    this.#guard.refuseTopic(name, risk);
    const result = await send();
    // A write that waits for lagging replicas is confirmed at the moment when they are dropped.
    if (basis === "replicasInSync") this.#guard.refuseTopic(name, (await verdict.get()).risk);
    return result;
  }

  #topicOf(name: string): Topic {
    const topic: Topic = this.#topics.get(name) ?? { verdict: new ServerState(() => this.#refresh(name, topic)) };
    this.#topics.set(name, topic);
    return topic;
  }

  /** The previous verdict stands while there is no newer one. The send itself then shows whether the topic works. */
  async #refresh(name: string, topic: Topic): Promise<Verdict> {
    const { latest } = topic;
    const settingsLastMs = SETTINGS_LAST_FOR_READS * timeouts.serverStateMs;
    if (latest?.basis === "settings" && performance.now() - latest.at < settingsLastMs) return latest;
    const judging = this.#judge(name, topic).then(
      (verdict) => topic.latest = { ...verdict, at: performance.now() },
      (error) => {
        if (hasCode(error, UNKNOWN_TOPIC_OR_PARTITION)) topic.latest = undefined;
        throw notConnected(error);
      },
    );
    if (latest) await completesWithin(judging.catch(() => {}), REFRESH_WAIT_MS);
    return topic.latest ?? await judging;
  }

  async #judge(name: string, topic: Topic): Promise<Verdict> {
    let partitions: readonly PartitionNodes[];
    try {
      partitions = await this.#admin.partitionsOf(name);
    } catch (error) {
      if (!hasCode(error, UNKNOWN_TOPIC_OR_PARTITION)) throw error;
      if (await this.#isSingleNode()) return { basis: "singleNode" };
      if (!this.#admin.createsTopics() || !await this.#create(name)) throw error;
      partitions = await this.#partitionsOfNew(name);
    }
    if (partitions.some(({ replicas }) => replicas.length < SAFE_COPIES)) {
      if (await this.#isSingleNode()) {
        const risk = await this.#riskInSettings(name, topic, SINGLE_NODE_RULES);
        return risk ? { risk } : { basis: "singleNode" };
      }
      const remedy = `raise its replication factor to 3 with kafka-reassign-partitions.sh, and set ${MIN_IN_SYNC}=2`;
      return { risk: { reason: "a partition has only one replica", remedy, harmless: HARMLESS } };
    }
    this.#isCluster = true;
    const risk = await this.#riskInSettings(name, topic, CLUSTER_RULES);
    if (risk) return { risk };
    if (topic.settings?.get(MIN_IN_SYNC)) return { basis: "settings" };
    if (partitions.every(({ isr }) => isr.length >= SAFE_COPIES)) return { basis: "replicasInSync" };
    const remedy = `bring the others back, and check that the topic has ${MIN_IN_SYNC}=2`;
    return { risk: { reason: "a partition has fewer than two replicas in sync", remedy } };
  }

  async #isSingleNode(): Promise<boolean> {
    if (!this.#isCluster && await this.#admin.countNodes() > 1) this.#isCluster = true;
    return !this.#isCluster;
  }

  async #riskInSettings(name: string, topic: Topic, rules: readonly Rule[]): Promise<LossRisk | undefined> {
    const isDenied = performance.now() - (topic.deniedAt ?? -Infinity) < DENIAL_LASTS_MS;
    if (!isDenied) await this.#readSettings(name, topic, rules);
    for (const rule of rules) {
      const value = topic.settings?.get(rule.name);
      if (!value || !rule.isLossy(value)) continue;
      const reason = `with ${rule.name}=${value}, ${rule.effect}`;
      return { reason, remedy: `set ${adviceOf(rule)} on the topic`, harmless: rule.harmless };
    }
    return undefined;
  }

  async #readSettings(name: string, topic: Topic, rules: readonly Rule[]): Promise<void> {
    let reason = "the client or the service does not report it";
    try {
      const settings = await this.#admin.settingsOf(name, rules.map((rule) => rule.name));
      topic.settings = new Map(settings.map(({ name, value }) => [name, value]));
    } catch (error) {
      if (hasCode(error, TOPIC_AUTHORIZATION_FAILED)) {
        topic.settings = undefined;
        reason = `${describeClientError(error)}; grant DESCRIBE_CONFIGS on the topics`;
      } else if (hasCode(error, LEADER_NOT_AVAILABLE)) {
        reason = "kafkajs reads no settings while a partition of any topic is offline";
      } else if (!this.#isCluster) {
        // A gateway or an emulator looks like a single node, and may not implement the request.
        reason = describeClientError(error);
      } else throw error;
      topic.deniedAt = performance.now();
    }
    const unknown = rules.filter((rule) => !topic.settings?.get(rule.name));
    if (unknown.length > 0) this.#guard.skip(`check that topics have ${unknown.map(adviceOf).join(", ")}`, reason);
  }

  /** Returns false if the cluster does not allow it. Nodes that are down can be given replicas, so three come first. */
  async #create(topic: string): Promise<boolean> {
    const configEntries = [{ name: MIN_IN_SYNC, value: `${SAFE_COPIES}` }];
    for (const replicationFactor of [SAFE_COPIES + 1, SAFE_COPIES]) {
      try {
        await this.#admin.create({ topic, replicationFactor, configEntries });
        return true;
      } catch (error) {
        if (hasCode(error, TOPIC_ALREADY_EXISTS)) return true;
        if (isCreationRefused(error)) return false;
        if (!hasCode(error, INVALID_REPLICATION_FACTOR)) throw error;
      }
    }
    return false;
  }

  async #partitionsOfNew(topic: string): Promise<readonly PartitionNodes[]> {
    for (let tries = 1;; tries++) {
      try {
        return await this.#admin.partitionsOf(topic);
      } catch (error) {
        if (!mayBeNewTopic(error) || tries === NEW_TOPIC.tries) throw error;
      }
      await systemClock.sleep(NEW_TOPIC.everyMs);
    }
  }
}

function adviceOf({ name, safe }: Rule): string {
  return `${name}=${safe}`;
}
