/** Runs partitions of a Patroni cluster. Each must assert progress, or the reported cause, while it lasts. */
import { WITHOUT_NAMESPACES } from "../network.ts";
import { PatroniCluster, type PatroniClusterOptions } from "./patroni_cluster.ts";
import { runScenarios, type Scenario } from "./scenarios.ts";

/** Declares a test for each partition. Afterwards the network heals, and every server must rejoin. */
export function runPartitions(
  options: PatroniClusterOptions,
  partitions: Record<string, Scenario<PatroniCluster>>,
): void {
  for (const [title, partition] of Object.entries(partitions)) {
    const scenario: Scenario<PatroniCluster> = async (cluster, shops) => {
      await partition(cluster, shops);
      cluster.network.heal();
      await cluster.untilHealthy();
      await shops.progress();
      await shops.assertGuarantees();
    };
    runScenarios(() => PatroniCluster.start(options), { [title]: scenario }, { skip: WITHOUT_NAMESPACES });
  }
}
