import assert from "node:assert/strict";
import { it } from "node:test";
import { worker } from "../../brokers/suite.ts";
import { waitFor } from "../../support/wait_for.ts";
import { clusterSuite, MAJORITY_SCENARIOS, SCENARIO_LIMIT, SCENARIOS } from "../brokers/scenarios.ts";
import { confluent } from "./clients.ts";
import { confluentCluster } from "./confluent_cluster.ts";
import { startKraft } from "./kraft.ts";
import { expectReceived, placeWithTopic, publishNumbers, withOutages } from "./workload.ts";

// majority_confluent.slow.node.test.ts has the remaining ones.
clusterSuite(confluentCluster, SCENARIOS.filter((scenario) => !MAJORITY_SCENARIOS.includes(scenario)));

it(
  "a consumer of Confluent's client reports that its group is out of reach, and recovers",
  SCENARIO_LIMIT,
  async () => {
    await using kafka = await startKraft({ size: 1 });
    await using place = await placeWithTopic(confluent, kafka);
    const watched = withOutages(place);
    await using one = await worker(watched, "search");
    await publishNumbers(place, [0]);
    await expectReceived([0], one);
    const [server] = kafka.hosts[0]!.servers;
    await server!.kill();
    await waitFor(() => watched.outages.length > 0, { what: "the outage", extraMs: 60_000 });
    assert.match(watched.outages[0]!, /no reply|no connection/);
    server!.start();
    await waitFor(() => watched.outages.at(-1) === null, { what: "the end of the outage" });
    await publishNumbers(place, [1]);
    await expectReceived([0, 1], one);
  },
);
