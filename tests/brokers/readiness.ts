import assert from "node:assert/strict";
import { createClient } from "@libsql/client";
import { consumer, event, handle, runConsumer, type Subscription } from "../../mod.ts";
import { testOutbox } from "../../src/testing/mod.ts";
import { patientHealthApp } from "../support/health_app.ts";

/** The readiness of a process whose consumer ended because the broker rejected its credentials. */
export const REJECTED = [503, {
  status: "unavailable",
  problem: 'consumer "reader" cannot receive from its broker: credentials rejected',
}];

/** Runs a consumer until its subscription fails, and returns the status and body of `/readyz`. */
export async function readinessAfterFailure(subscription: Subscription, onReady = () => {}): Promise<unknown[]> {
  await using outbox = testOutbox({ client: createClient({ url: ":memory:" }), receivers: [] });
  const reader = consumer("reader", { outbox, handlers: { paid: handle(event<null>("paid"), () => {}) } });
  await assert.rejects(runConsumer(reader, subscription, { onReady }), /Cannot (subscribe|continue consuming)/);
  const health = patientHealthApp(outbox);
  const response = await health.request("/readyz");
  assert.equal((await health.request("/healthz")).status, response.status);
  return [response.status, await response.json()];
}
