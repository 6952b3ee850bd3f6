import type { Broker } from "../../../../src/messaging/broker.ts";

export const secret = `whsec_${btoa("a secret of 24 bytes....")}`;

/** Sends a small message to a target. */
export function send(broker: Broker, target: string, signal = new AbortController().signal): Promise<void> {
  const body = new TextEncoder().encode('{"total":"49 €"}');
  const message = { id: "m1", target, topic: "paid", key: null, version: 1, headers: {}, body };
  return broker.send({ ...message, contentType: "application/json" }, { signal });
}
