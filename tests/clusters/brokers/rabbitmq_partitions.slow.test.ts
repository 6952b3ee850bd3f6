import assert from "node:assert/strict";
import { it } from "node:test";
import { type ChannelModel, connect } from "amqplib";
import { rabbitmqTasks, workRabbitmqTasks } from "../../../src/brokers/rabbitmq/tasks.ts";
import { recordLogs } from "../../suite/outbox/logs.ts";
import { PartitionableNetwork, WITHOUT_NAMESPACES } from "../network.ts";
import { addressOf, type Host, waitForCluster } from "./cluster.ts";
import { partitionSuite } from "./partitions.ts";
import { rabbitmqCluster } from "./rabbitmq_cluster.ts";
import { SCENARIO_LIMIT } from "./scenarios.ts";

partitionSuite(rabbitmqCluster);

it("RabbitMQ cluster: tasks go on while the node that created their queue is cut off", {
  ...SCENARIO_LIMIT,
  skip: WITHOUT_NAMESPACES,
}, async () => {
  using network = await PartitionableNetwork.create();
  await using cluster = await rabbitmqCluster.start({ network });
  await using cleanup = new AsyncDisposableStack();
  const logs = await recordLogs();
  const inTurn = () => {
    let turn = 0;
    return async (): Promise<ChannelModel> => {
      const connection = await connect(`amqp://shop:secret@${addressOf(cluster.hosts[turn++ % 3]!)}`);
      cleanup.defer(() => void connection.close().catch(() => {}));
      return connection.on("error", () => {});
    };
  };
  const [forRelay, forWorker] = [inTurn(), inTurn()];
  // The cluster finds a queue by a topic of the consumer "billing".
  const queue = "billing.tasks";
  const ran = new Set<string>();
  const work = ({ deliveryId }: { deliveryId: string }) => Promise.resolve(ran.add(deliveryId));
  const stop = await workRabbitmqTasks(async () => (await forWorker()).createChannel(), queue, work);
  await using _worker = { [Symbol.asyncDispose]: stop };
  const tasks = rabbitmqTasks(async () => (await forRelay()).createConfirmChannel(), queue);
  const run = async (deliveryId: string) => {
    const message = { v: 1, deliveryId, claimedBy: "box-1#ab", claimedAt: "1700000000000000" } as const;
    const { signal } = new AbortController();
    await waitForCluster("a task to be enqueued", () => tasks.enqueue(message, { signal }).then(() => true));
    await waitForCluster("a task to run", () => Promise.resolve(ran.has(deliveryId)));
  };

  await run("1");
  const [first, ...others] = cluster.hosts as [Host, ...Host[]];
  assert.equal(await cluster.leaderOf("tasks"), first);
  network.cut([first.machine], others.map(({ machine }) => machine));
  await run("2");
  const warnings = logs.lines("warning", "tasks").join("\n");
  assert.match(warnings, /enqueueing tasks in "billing.tasks" has made no progress .* cut off from the majority/);
  assert.match(warnings, /consuming queue "billing.tasks" has made no progress .* cut off from the majority/);
});
