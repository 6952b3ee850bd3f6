import { createOutbox, publish, runRelay } from "../../mod.ts";
import type { Broker } from "../../src/messaging/broker.ts";
import { check, type Figures } from "../harness/benchmark.ts";
import { checkOwed, firedWith, seed, storageAt } from "./owed.ts";

/** The deliveries in one claim, which is as many as a publisher keeps in flight. */
export const CLAIM_SIZE = 500;

/** Creates a backlog of n unpublished events, which are ordered if they have keys. */
export async function seedPublishing(url: string, n: number, broker: Broker, keys?: number): Promise<void> {
  await using outbox = createOutbox({
    storage: storageAt(url),
    receivers: [publish(broker, firedWith(keys))],
    settings: { wake: "poll" },
  });
  await seed(outbox, n, firedWith(keys));
}

/** Publishes n events through a relay, timed from the first send to the last settlement. */
export async function publishOwed(url: string, n: number, broker: Broker, keys?: number): Promise<Figures> {
  let startedAt = 0;
  let confirmed = 0;
  const stop = new AbortController();
  const counted: Broker = {
    name: broker.name,
    async send(message, options) {
      startedAt ||= performance.now();
      await broker.send(message, options);
      if (++confirmed === n) stop.abort();
    },
  };
  await using outbox = createOutbox({ storage: storageAt(url), receivers: [publish(counted, firedWith(keys))] });
  const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(300_000)]);
  const counts = await runRelay(outbox, { signal, batchSize: CLAIM_SIZE });
  const seconds = (performance.now() - startedAt) / 1000;
  check(counts.succeeded === n, `owed counts ${JSON.stringify(counts)} of ${n}, ${confirmed} were confirmed`);
  await checkOwed(url, n);
  return { "per second": n / seconds };
}
