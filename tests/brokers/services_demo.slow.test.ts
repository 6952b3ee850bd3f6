import assert from "node:assert/strict";
import { it } from "node:test";
import { brokerUrl } from "../support/brokers.ts";
import { freePort } from "../support/free_port.ts";
import { startProcess } from "../support/processes.ts";

const demo = new URL("../../examples/services/demo.ts", import.meta.url);
const unusedPort = await freePort();
const unreachable = {
  AMQP_URL: `amqp://127.0.0.1:${unusedPort}`,
  NATS_URL: `nats://127.0.0.1:${unusedPort}`,
  REDIS_URL: `redis://127.0.0.1:${unusedPort}`,
  KAFKA_URL: `kafka://127.0.0.1:${unusedPort}`,
};
const real = Object.fromEntries(
  (["AMQP_URL", "NATS_URL", "REDIS_URL"] as const).map((name) => [name, brokerUrl(name)]),
);

it("the services demo survives a crash and duplicate, reordered and malformed messages on every broker", async () => {
  // This suite's Kafka is a mock. tests/clusters/kafka runs the demo on a real one.
  await using run = startProcess(demo, { env: { ...unreachable, ...real } });
  const { code } = await run.exited;
  const output = [...run.stdout, ...run.stderr].join("\n");
  assert.equal(code, 0, output);
  assert.match(output, /^ 1\. Over RabbitMQ: [^]*^ 3\. Over NATS JetStream: [^]*^ 5\. Over Redis Streams: /m);
  assert.match(output, /^36 checks passed, 0 failed /m);
});

it("the services demo runs in process when no broker is reachable", async () => {
  await using run = startProcess(demo, { env: unreachable });
  const { code } = await run.exited;
  const output = [...run.stdout, ...run.stderr].join("\n");
  assert.equal(code, 0, output);
  assert.match(output, /^ 1\. Over the in-process broker: /m);
  assert.match(output, /^12 checks passed, 0 failed /m);
});
