import assert from "node:assert/strict";
import { it } from "node:test";
import { freePort } from "../../support/free_port.ts";
import { startProcess } from "../../support/processes.ts";
import { waitForCluster } from "../brokers/cluster.ts";
import { startKraft } from "./kraft.ts";

const demo = new URL("../../../examples/services/demo.ts", import.meta.url);

it("the services demo passes on a Kafka cluster without a warning, and removes its topics and groups", async () => {
  await using kraft = await startKraft({ settings: { "auto.create.topics.enable": false } });
  const closed = `127.0.0.1:${await freePort()}`;
  const others = { AMQP_URL: `amqp://${closed}`, NATS_URL: `nats://${closed}`, REDIS_URL: `redis://${closed}` };
  await using run = startProcess(demo, { env: { ...others, KAFKA_URL: `kafka://${kraft.brokers[0]}` } });
  const { code } = await run.exited;
  const output = [...run.stdout, ...run.stderr].join("\n");
  assert.equal(code, 0, output);
  assert.match(output, /^ 1\. Over Kafka: /m);
  assert.match(output, /^12 checks passed, 0 failed /m);
  assert.deepEqual(run.stderr, []);
  await waitForCluster("the demo's topics and groups to go", () =>
    kraft.administer(async (admin) => {
      const [topics, { groups }] = [await admin.listTopics(), await admin.listGroups()];
      return groups.length === 0 && topics.join() === "__consumer_offsets";
    }));
});
