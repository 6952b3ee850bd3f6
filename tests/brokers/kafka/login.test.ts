import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Kafka, logLevel } from "kafkajs";
import { kafkaSubscription } from "../../../src/brokers/kafka/mod.ts";
import { HANG_LIMIT_MS } from "../../support/wait_for.ts";
import { readinessAfterFailure, REJECTED } from "../readiness.ts";
import { type Login, startRejectingServer } from "./rejecting_server.ts";

async function readinessAfter(login: Login, requestTimeout = HANG_LIMIT_MS): Promise<unknown[]> {
  using server = await startRejectingServer(login);
  const kafka = new Kafka({
    brokers: [server.address],
    sasl: { mechanism: "plain", username: "reader", password: "s3cret" },
    connectionTimeout: HANG_LIMIT_MS,
    requestTimeout,
    retry: { retries: 0 },
    logLevel: logLevel.NOTHING,
  });
  return await readinessAfterFailure(kafkaSubscription((groupId) => kafka.consumer({ groupId })));
}

function outage(cause: string): unknown[] {
  return [200, { status: "ready", warnings: [`consumer "reader" cannot receive from its broker: ${cause}`] }];
}

describe("a login with kafkajs", () => {
  it("fails readiness if the password is rejected", async () => {
    assert.deepEqual(await readinessAfter("rejected"), REJECTED);
  });

  it("is an outage if its connection ends", async () => {
    assert.deepEqual(await readinessAfter("closed"), outage("connection lost"));
    assert.deepEqual(await readinessAfter("reset"), outage("connection lost"));
  });

  it("is an outage if it gets no answer", async () => {
    // If a stall makes an earlier request time out instead, the cause is the same.
    assert.deepEqual(await readinessAfter("unanswered", 1000), outage("no reply"));
  });
});
