import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { it } from "node:test";
import { message, send, worker } from "../../brokers/suite.ts";
import { writeExample } from "../../support/doc_module.ts";
import { waitFor } from "../../support/wait_for.ts";
import { range, startKafkaCluster } from "./cluster.ts";

it("the guide's example for kafkajs carries every message across a leader change", async () => {
  await using cluster = await startKafkaCluster("order.placed");
  using example = writeExample("docs/messaging/brokers.md", "Kafka cluster with kafkajs");
  const code = readFileSync(example.path, "utf8");
  writeFileSync(example.path, code.replace(/kafka(\d):9092/g, (_, position) => cluster.brokers[position - 1]!));
  const clients = await import(example.path);
  await using broker = clients.broker;
  const sendAll = (numbers: number[]) => send(broker, ...numbers.map((n) => message(n, { key: `order-${n}` })));

  await using billing = await worker({ subscription: () => clients.subscription }, "billing");
  await sendAll(range(0, 60));
  await cluster.moveLeader("order.placed", 0, 2);
  await sendAll(range(60, 60));
  await waitFor(() => new Set(billing.bodies).size === 120, { what: "every message" });
  assert.deepEqual(new Set(billing.bodies), new Set(range(0, 120)));
});
