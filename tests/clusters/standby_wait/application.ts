/** The events and the consumer that these tests share. */
import { type Consumer, event, type IncomingMessage, runConsumer, type Subscription } from "../../../mod.ts";
import { inProcessBroker } from "../../../src/testing/mod.ts";
import type { Logs } from "../../suite/outbox/logs.ts";
import { waitFor } from "../../support/wait_for.ts";

export const Placed = event<{ id: number }>("orders.placed", { key: ({ id }) => String(id) });
export const Booked = event<{ id: number }>("orders.booked");

/** A message of `Placed`. Those with the same id are copies. */
export function messageOf(id: number): IncomingMessage & { readonly id: string } {
  const eventId = `01900000-0000-7000-8000-${String(id).padStart(12, "0")}`;
  const body = new TextEncoder().encode(JSON.stringify({ event_id: eventId, version: 1, payload: { id } }));
  return { id: `message-${id}`, topic: Placed.name, key: null, headers: {}, body };
}

/** Disposal stops the consumer. */
export interface RunningConsumer extends AsyncDisposable {
  /** Sends a message of `Placed`. */
  send(id: number): Promise<void>;
  /** The ids of the messages that the broker may forget. */
  readonly acknowledged: readonly IncomingMessage["id"][];
}

/** Runs a consumer on a broker that delivers a rejected message again. */
export async function startConsumer(consumer: Consumer): Promise<RunningConsumer> {
  const broker = inProcessBroker();
  const acknowledged: IncomingMessage["id"][] = [];
  const subscription: Subscription = {
    name: broker.name,
    run: (queues, receive, options) =>
      broker.run(queues, (message) => receive(message).then(() => void acknowledged.push(message.id)), options),
  };
  const stop = new AbortController();
  const ready = Promise.withResolvers<void>();
  const running = runConsumer(consumer, subscription, { signal: stop.signal, onReady: ready.resolve });
  await Promise.race([running, ready.promise]);
  return {
    acknowledged,
    send: (id) =>
      broker.send({ ...messageOf(id), version: 1, contentType: "application/json" }, { signal: stop.signal }),
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}

/** The warnings that match. */
export function warnings(logs: Logs, pattern: RegExp): string[] {
  return logs.lines("warning").filter((line) => pattern.test(line));
}

export async function untilWarned(logs: Logs, pattern: RegExp): Promise<void> {
  await waitFor(() => warnings(logs, pattern).length, { what: `a warning that matches ${pattern}` });
}
