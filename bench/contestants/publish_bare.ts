import type { OutgoingMessage } from "../../src/messaging/broker.ts";
import { type Job, jobOf } from "../harness/job.ts";

/** Matches the number of messages that owed's publisher keeps in flight. */
export const MAX_IN_FLIGHT = 500;

const encoder = new TextEncoder();

/**
 * Sends n messages with the client alone, starting the next whenever one is confirmed.
 *
 * @returns seconds from the first message to the last confirm
 */
export async function publishBare(n: number, send: (message: OutgoingMessage) => Promise<unknown>): Promise<number> {
  let next = 0;
  const sendLoop = async () => {
    while (next < n) await send(messageOf(jobOf(next++)));
  };
  const startedAt = performance.now();
  await Promise.all(Array.from({ length: Math.min(MAX_IN_FLIGHT, n) }, sendLoop));
  return (performance.now() - startedAt) / 1000;
}

/** Builds the message that owed would send for this job. */
export function messageOf(job: Job, key: string | null = null): OutgoingMessage {
  const message = { id: crypto.randomUUID(), topic: "bench.fired", key, version: 1 };
  const envelope = {
    event_id: message.id,
    topic: message.topic,
    version: message.version,
    aggregate_id: key,
    occurred_at: new Date().toISOString(),
    correlation_id: message.id,
    causation_id: null,
    payload: job,
  };
  return { ...message, contentType: "application/json", headers: {}, body: encoder.encode(JSON.stringify(envelope)) };
}
