/** The rules for a Kafka topic's replicas. `tests/clusters/kafka/lossy_topics_suite.ts` has them on real nodes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { kafkaBroker, type KafkaBrokerOptions } from "../../../src/brokers/kafka/mod.ts";
import { timeouts } from "../../../src/brokers/shared/timeouts.ts";
import { assertWaitsForRepair } from "../../brokers/waiting.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { followSource, moveClock } from "../../support/monotonic_clock.ts";

const [MISSING, OFFLINE, FORBIDDEN, EXISTS, TOO_FEW_NODES] = [3, 5, 29, 36, 38];
const errorOf = (code: number) => Object.assign(new Error(`error ${code}`), { code });
const SAFE_SETTINGS = { "cleanup.policy": "delete", "unclean.leader.election.enable": "false" };

interface Topic {
  replicas: number;
  inSync?: number;
  minInSync?: number | "forbidden" | "hidden by an offline partition" | "not implemented";
  settings?: Record<string, string>;
}

/** A cluster with one topic, as a producer and an admin of `kafkajs` see it. */
class Cluster {
  nodes = 3;
  topic: Topic | undefined;
  isDown = false;
  stored = 0;
  readonly requests: string[] = [];
  onSend = () => {};
  onCreate = (_replicas: number) => {};

  constructor(topic?: Topic) {
    this.topic = topic;
  }

  #answer<T>(request: string, reply: () => T): Promise<T> {
    this.requests.push(request);
    return this.isDown ? Promise.reject(new Error("connect ECONNREFUSED")) : Promise.try(reply);
  }

  readonly admin = () => ({
    connect: () => Promise.resolve(),
    disconnect: () => Promise.resolve(),
    describeCluster: () => this.#answer("nodes", () => ({ brokers: Array(this.nodes) })),
    fetchTopicMetadata: () =>
      this.#answer("partitions", () => {
        if (!this.topic) throw errorOf(MISSING);
        const { replicas, inSync = replicas } = this.topic;
        return { topics: [{ partitions: [{ replicas: Array(replicas), isr: Array(inSync) }] }] };
      }),
    describeConfigs: () =>
      this.#answer("settings", () => {
        const { minInSync, settings } = this.topic!;
        if (minInSync === "not implemented") throw new Error("the server does not support the request");
        if (minInSync === "forbidden") throw errorOf(FORBIDDEN);
        if (typeof minInSync === "string") throw errorOf(OFFLINE);
        const all = { ...minInSync && { ...SAFE_SETTINGS, "min.insync.replicas": `${minInSync}` }, ...settings };
        const configEntries = Object.entries(all).map(([configName, configValue]) => ({ configName, configValue }));
        return { resources: [{ configEntries }] };
      }),
    createTopics: ({ topics }: { topics: [{ replicationFactor: number; configEntries: [{ value: string }] }] }) =>
      this.#answer("create", () => {
        const [{ replicationFactor: replicas, configEntries }] = topics;
        if (replicas > this.nodes) throw new AggregateError([errorOf(TOO_FEW_NODES)]);
        this.onCreate(replicas);
        this.topic = { replicas, minInSync: Number(configEntries[0].value) };
      }),
  });

  /** Returns a function that publishes one message. */
  publisher(options: KafkaBrokerOptions = { admin: this.admin }): () => Promise<void> {
    const send = () => Promise.try(() => (this.stored++, this.onSend()));
    const broker = kafkaBroker({ connect: () => Promise.resolve(), send }, options);
    const message = { id: "1", topic: "a", key: null, version: 1, contentType: "text/plain", headers: {} };
    return () => broker.send({ ...message, body: new Uint8Array() }, { signal: new AbortController().signal });
  }
}

const stopClock = () => followSource(() => 0);
const outliveSettings = () => moveClock(10 * timeouts.serverStateMs);

describe("a Kafka topic", () => {
  it("is refused on a cluster if one node can have a message alone, unless loss is accepted", async () => {
    for (const topic of [{ replicas: 1, minInSync: 2 }, { replicas: 3, minInSync: 1 }]) {
      const cluster = new Cluster(topic);
      await assert.rejects(cluster.publisher()(), /^TopicUnavailable: .*confirmed messages can be lost/);
      assert.equal(cluster.stored, 0);
      cluster.requests.length = 0;
      await cluster.publisher({ admin: cluster.admin, acceptLoss: true })();
      assert.deepEqual([cluster.stored, cluster.requests], [1, []]);
    }
  });

  it("is refused with unclean leader election, which a single node never holds", async () => {
    const settings = { "unclean.leader.election.enable": "true" };
    const cluster = new Cluster({ replicas: 3, minInSync: 2, settings });
    await assert.rejects(cluster.publisher()(), /^TopicUnavailable: .*set unclean\.leader\.election\.enable=false/);
    await Object.assign(new Cluster({ replicas: 1, minInSync: 1, settings }), { nodes: 1 }).publisher()();
  });

  it("is refused if it is compacted, also on a single node or a service that reports nothing else", async () => {
    const settings = { "cleanup.policy": "compact" };
    for (const topic of [{ replicas: 3, minInSync: 2 }, { replicas: 3 }, { replicas: 1, minInSync: 1 }]) {
      const cluster = Object.assign(new Cluster({ ...topic, settings }), { nodes: topic.replicas });
      await assert.rejects(cluster.publisher()(), /^TopicUnavailable: .*set cleanup\.policy=delete/);
      assert.equal(cluster.stored, 0);
    }
  });

  it("is used on a single node that cannot report its settings, which a warning says", async () => {
    for (const minInSync of ["forbidden", "not implemented"] as const) {
      const logs = await recordLogs();
      await Object.assign(new Cluster({ replicas: 1, minInSync }), { nodes: 1 }).publisher()();
      assert.match(logs.lines("warning").join("\n"), /cannot check that topics have cleanup\.policy=delete on kafka/);
    }
  });

  it("makes its deliveries wait until it is repaired, and the log and check give the remedy", async () => {
    const cluster = new Cluster({ replicas: 3, minInSync: 1 });
    const producer = { connect: () => Promise.resolve(), send: () => Promise.resolve() };
    await assertWaitsForRepair(kafkaBroker(producer, { admin: cluster.admin }), {
      stored: /set min\.insync\.replicas=2/,
      logged: /set min\.insync\.replicas=2/,
      checked: /^topic "order\.placed" of receiver "publish\.kafka" is refused/,
      repair: () => Promise.resolve(cluster.topic!.minInSync = 2),
    });
  });

  it("needs no replicas on a single node, until that has been seen in a cluster", async () => {
    const cluster = Object.assign(new Cluster({ replicas: 1, minInSync: 1 }), { nodes: 1 });
    const publish = cluster.publisher();
    await publish();
    for (cluster.nodes of [3, 1]) {
      moveClock(timeouts.serverStateMs);
      await assert.rejects(publish(), /only one replica/);
    }
  });

  it("is looked up again after a while, and not for each message", async () => {
    using _stopped = stopClock();
    const cluster = new Cluster({ replicas: 3, minInSync: 2 });
    const publish = cluster.publisher();
    for (let n = 0; n < 5; n++) await publish();
    assert.deepEqual(cluster.requests, ["partitions", "settings"]);
    cluster.topic!.minInSync = 1;
    outliveSettings();
    await assert.rejects(publish(), /min\.insync\.replicas=1/);
    cluster.topic!.minInSync = 2;
    moveClock(timeouts.serverStateMs);
    await publish();
  });

  it("waits for its first lookup, and keeps its verdict if a later one fails", async () => {
    const cluster = Object.assign(new Cluster({ replicas: 3, minInSync: 2 }), { isDown: true });
    const publish = cluster.publisher();
    await assert.rejects(publish(), /^BrokerUnavailable: .*ECONNREFUSED/);
    for (cluster.isDown of [false, true]) {
      outliveSettings();
      await publish();
    }
    assert.equal(cluster.stored, 2);
  });

  for (const minInSync of [undefined, "forbidden", "hidden by an offline partition"] as const) {
    it(`whose settings are ${minInSync ?? "not reported"} is judged by its replicas in sync`, async () => {
      const logs = await recordLogs();
      const cluster = new Cluster({ replicas: 3, ...minInSync && { minInSync } });
      const publish = cluster.publisher();
      await publish();
      // Kafka confirms a waiting write when it drops the lagging replicas.
      cluster.onSend = () => {
        cluster.topic!.inSync = 1;
        moveClock(timeouts.serverStateMs);
      };
      await assert.rejects(publish(), /fewer than two replicas in sync/);
      await assert.rejects(publish(), /fewer than two replicas in sync/);
      assert.equal(cluster.stored, 2);
      assert.equal(logs.lines("warning").filter((line) => line.includes("cannot check that topics have")).length, 1);
      if (minInSync) assert.equal(cluster.requests.filter((request) => request === "settings").length, 1);
    });
  }

  it("stays refused while an offline partition hides its settings", async () => {
    const cluster = new Cluster({ replicas: 3, minInSync: 1 });
    const publish = cluster.publisher();
    await assert.rejects(publish(), /min\.insync\.replicas=1/);
    cluster.topic!.minInSync = "hidden by an offline partition";
    outliveSettings();
    await assert.rejects(publish(), /min\.insync\.replicas=1/);
  });

  it("is created with up to three replicas on a cluster, and is left to a single node", async () => {
    for (const [nodes, replicas] of [[5, 3], [2, 2], [1, undefined]] as const) {
      const cluster = Object.assign(new Cluster(), { nodes });
      await cluster.publisher()();
      assert.deepEqual(cluster.topic, replicas && { replicas, minInSync: 2 });
    }
  });

  it("is checked if someone else created it first", async () => {
    const cluster = new Cluster();
    cluster.onCreate = () => {
      cluster.topic = { replicas: 1 };
      throw errorOf(EXISTS);
    };
    await assert.rejects(cluster.publisher()(), /only one replica/);
  });

  it("is reported as missing if it may not be created", async () => {
    const cluster = new Cluster();
    cluster.onCreate = () => {
      throw new AggregateError([errorOf(FORBIDDEN)]);
    };
    await assert.rejects(cluster.publisher()(), /^Error: .*it is not there; create it/);
    assert.equal(cluster.stored, 0);
  });

  it("cannot be checked by a producer of kafkajs alone, which a warning says", async () => {
    const logs = await recordLogs();
    await new Cluster().publisher({})();
    assert.match(logs.lines("warning").join("\n"), /cannot check how topics are replicated .*admin: \(\) => kafka/);
    for (const admin of [new Cluster().admin(), () => ({})]) {
      assert.throws(() => new Cluster().publisher({ admin: admin as never }), /admin must create an admin of kafkajs/);
    }
  });
});
