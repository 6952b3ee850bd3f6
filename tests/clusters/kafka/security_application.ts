/** A publishing and a consuming service, with what an operator can see of each. */
import { inspect } from "node:util";
import { createClient } from "@libsql/client";
import { consumer, createOutbox, event, fire, handle, publish, runConsumer, type Subscription } from "../../../mod.ts";
import type { KafkaBroker } from "../../../src/brokers/kafka/mod.ts";
import { libsqlStorage } from "../../../src/storage/sqlite/mod.ts";
import { patientHealthApp } from "../../support/health_app.ts";
import { startRelay } from "../../support/relay.ts";
import { takeTime } from "../../support/wait_for.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

export const OrderPlaced = event<number>("order.placed");
export const OrderShipped = event<number>("order.shipped");

const RESTART_MS = 500;

/** Runs a relay. With one attempt, a failure that counts makes its delivery dead. Disposal closes the broker. */
export async function startShop(broker: KafkaBroker) {
  const client = createClient({ url: ":memory:" });
  const outbox = createOutbox({
    storage: libsqlStorage(client),
    receivers: [publish(broker, [OrderPlaced, OrderShipped], { maxAttempts: 1 })],
    settings: { backoff: { base: { milliseconds: 50 }, cap: { milliseconds: 200 } } },
  });
  await outbox.storage.migrate();
  const relay = await startRelay(outbox);
  return {
    outbox,
    fire: (...events: ReturnType<typeof OrderPlaced>[]) =>
      outbox.transaction(async (tx) => {
        for (const one of events) await fire(tx, one);
      }),
    deliveries: () => backendOf(outbox.storage).findDeliveries({}),
    async [Symbol.asyncDispose]() {
      await relay.stop();
      await broker.close();
      await outbox.close();
      client.close();
    },
  };
}

/** Runs the consumer `reader` of `order.placed`, and restarts it when it ends, as a supervisor would. */
export async function startReader(subscription: Subscription) {
  const client = createClient({ url: ":memory:" });
  const outbox = createOutbox({ storage: libsqlStorage(client), receivers: [] });
  await outbox.storage.migrate();
  const handled: number[] = [];
  const errors: string[] = [];
  let starts = 0;
  const handlers = { "order.placed": handle(OrderPlaced, (n) => void handled.push(n)) };
  const reader = consumer("reader", { outbox, handlers });
  const stop = new AbortController();
  const running = (async () => {
    while (!stop.signal.aborted) {
      await runConsumer(reader, subscription, { signal: stop.signal, onReady: () => starts++ }).catch((error) => {
        errors.push(inspect(error, { depth: Infinity }));
        return takeTime(RESTART_MS);
      });
    }
  })();
  const health = patientHealthApp(outbox);
  return {
    handled,
    /** The errors with which it has ended, with all their properties and causes. */
    errors,
    /** How often it has called `onReady`. */
    get starts() {
      return starts;
    },
    /** The status and body of `/readyz`. */
    async readiness(): Promise<[number, unknown]> {
      const response = await health.request("/readyz");
      return [response.status, await response.json()];
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
      await outbox.close();
      client.close();
    },
  };
}
