import assert from "node:assert/strict";
import { rabbitmqCluster } from "./rabbitmq_cluster.ts";
import { clusterSuite, type Scenario, SCENARIOS, untilOutageIsReported } from "./scenarios.ts";

const partition: Scenario = {
  title: "names the lost majority while the leader is cut off from the other nodes",
  async play({ cluster, running, late, leader, listed }) {
    const heal = cluster.isolate!(leader);
    await untilOutageIsReported(running);
    assert.equal(running.logOf("publisher").match(/may have lost the majority of its nodes/g)?.length, 1);

    const majorityFirst = listed.toReversed();
    late.start("publisher", majorityFirst);
    late.startFiring();
    await late.superviseConsumer(majorityFirst);
    await late.untilProgress();
    heal();
  },
};

clusterSuite(rabbitmqCluster, [...SCENARIOS, partition]);
