import { waitForCluster } from "../../tests/clusters/brokers/cluster.ts";
import { platformatic } from "../../tests/clusters/kafka/clients.ts";
import { type Kraft, startKraft } from "../../tests/clusters/kafka/kraft.ts";
import { CONCURRENCY } from "../contestants/consumer.ts";
import { Fired } from "../contestants/owed.ts";
import { MAX_IN_FLIGHT, messageOf } from "../contestants/publish_bare.ts";
import { check } from "../harness/benchmark.ts";
import { jobOf, keyOf } from "../harness/job.ts";
import { inParallel } from "../harness/parallel.ts";
import type { Group, Topic } from "./group.ts";
import { checkKeyOrder, KEYS } from "./keys.ts";

/** A private cluster of three nodes, of which a write needs two, started on first use. */
export class BenchCluster implements AsyncDisposable {
  readonly #backlogs = new Map<string, Topic>();
  #starting: Promise<Kraft> | undefined;

  /** Creates a topic with a partition for each message that a consumer handles at once. */
  async emptyTopic(): Promise<Topic> {
    const kraft = await this.#kraft();
    const prefix = `${crypto.randomUUID().slice(0, 8)}.`;
    const name = prefix + Fired.name;
    await kraft.createTopic(name, { partitions: CONCURRENCY });
    // Metadata names a leader before it takes writes. A request that meets one is sent again whole, with duplicates.
    await waitForCluster("the topic's leaders", () => kraft.administer((admin) => admin.fetchTopicOffsets(name)));
    return { brokers: kraft.brokers, prefix, name };
  }

  /** Returns a topic with n keyed jobs. It is written once, so that every group reads the same messages. */
  async backlog(n: number, paddingBytes: number): Promise<Topic> {
    const size = `${n} with ${paddingBytes}`;
    if (!this.#backlogs.has(size)) {
      const topic = await this.emptyTopic();
      await fill(topic, n, paddingBytes);
      this.#backlogs.set(size, topic);
    }
    return this.#backlogs.get(size)!;
  }

  /** Verifies that the topic holds each of n jobs once, in its key's order. */
  async checkPublished(topic: Topic, n: number): Promise<void> {
    const bodies = await (await this.#kraft()).read(topic.name);
    checkKeyOrder(bodies.map((body) => JSON.parse(body).payload.id), n);
  }

  /** Verifies that the group has committed the offsets of all messages. */
  async checkCommitted({ id, topic, n }: Group): Promise<void> {
    const kraft = await this.#kraft();
    const [offsets] = await kraft.administer((admin) => admin.fetchOffsets({ groupId: id, topics: [topic.name] }));
    // A partition without a commit has the offset -1.
    const committed = offsets!.partitions.reduce((sum, { offset }) => sum + Math.max(0, Number(offset)), 0);
    check(committed === n, `the group committed ${committed} of ${n} messages`);
  }

  #kraft(): Promise<Kraft> {
    // The tests' flags would turn Java's optimising compiler off.
    return this.#starting ??= startKraft({ javaFlags: [] });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#starting)?.[Symbol.asyncDispose]();
  }
}

async function fill({ brokers, prefix }: Topic, n: number, paddingBytes: number): Promise<void> {
  await using broker = platformatic.broker(brokers, { prefix });
  const extra = paddingBytes > 0 ? { padding: "x".repeat(paddingBytes) } : {};
  await inParallel(MAX_IN_FLIGHT, n, (id) => {
    const message = messageOf({ ...jobOf(id), ...extra }, keyOf(id, KEYS));
    return broker.send(message, { signal: new AbortController().signal });
  });
}
