/** The partitions that every broker's cluster is put through. Unlike a frozen node, a cut-off one keeps answering. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { type Machine, PartitionableNetwork, WITHOUT_NAMESPACES } from "../network.ts";
import type { ClusterKind } from "./cluster.ts";
import { NO_MAJORITY, REFUSED_TOPIC, runScenario, SCENARIO_LIMIT, type Scene, untilBothProgress } from "./scenarios.ts";

/** A fault of the network around the first host in the clients' list. */
export interface Partition {
  readonly title: string;
  /** The first host is the leader, unless this is set. */
  readonly listsFollowerFirst?: boolean;
  /** Whether the fault always interrupts publishing, which the publisher must then explain. */
  readonly interrupts: boolean;
  cut(network: PartitionableNetwork, first: readonly Machine[], others: readonly Machine[]): void;
}

/** The ways in which a publisher names a node without a majority. Which one it meets depends on the broker. */
const NAMED_CAUSE = new RegExp(
  `is unavailable .*: ${NO_MAJORITY}|${REFUSED_TOPIC.source}|its node may be cut off from the majority`,
);

export const PARTITIONS: readonly Partition[] = [{
  title: "works on while the leader is cut off from the other nodes",
  interrupts: true,
  cut: (network, first, others) => network.cut(first, others),
}, {
  title: "works on while the first host in the clients' list is cut off from the other nodes",
  listsFollowerFirst: true,
  interrupts: false,
  cut: (network, first, others) => network.cut(first, others),
}, {
  title: "works on while the leader is cut off from the other nodes and from the clients",
  interrupts: true,
  cut: (network, first, others) => network.cut(first, [...others, network.clients]),
}, {
  title: "works on while the leader is cut off in one direction",
  interrupts: false,
  cut: (network, first, others) => network.cutOneWay(first, others),
}];

/** Declares a test for each partition. */
export function partitionSuite(kind: ClusterKind, partitions: readonly Partition[] = PARTITIONS): void {
  for (const partition of partitions) {
    it(`${kind.name}: ${partition.title}`, { ...SCENARIO_LIMIT, skip: WITHOUT_NAMESPACES }, async () => {
      using network = await PartitionableNetwork.create();
      const play = (scene: Scene) => playPartition(partition, network, scene);
      await runScenario(kind, { ...partition, play }, network);
    });
  }
}

async function playPartition(partition: Partition, network: PartitionableNetwork, scene: Scene): Promise<void> {
  const { kind, cluster, running, late, listed } = scene;
  const machines = listed.map(({ machine }) => machine);
  await cluster.untilHealthy(running.topic);
  partition.cut(network, machines.slice(0, 1), machines.slice(1));
  await untilBothProgress(scene);
  // A follower may pass work on until it notices the cut, so the first progress could have come before that.
  await running.untilProgress();
  if (partition.interrupts && !kind.resendsByItself) assert.match(running.logOf("publisher"), NAMED_CAUSE);
  for (const application of [running, late]) {
    assert.doesNotMatch(`${application.logOf("publisher")}\n${application.logOf("consumer")}`, /unknown cause/);
  }
  network.heal();
}
