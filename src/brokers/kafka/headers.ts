import { decodeHeader, encodeHeader } from "../../messaging/cloud_event.ts";
import { isInstance } from "../../util/realm.ts";

/** The header that carries the message id in every format. */
export const ID_HEADER = "message-id";

// Internally, binary-mode CloudEvents use the HTTP binding (`ce-`, percent-encoded). The Kafka binding uses `ce_` and
// plain UTF-8.

/** Converts headers to the Kafka binding. */
export function toKafkaHeaders(headers: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) =>
      name.startsWith("ce-") ? [`ce_${name.slice(3)}`, decodeHeader(value)] : [name, value]
    ),
  );
}

/** Converts headers from the Kafka binding, keeping the first value of a repeated header. */
export function fromKafkaHeaders(headers: Readonly<Record<string, unknown>> = {}): Record<string, string> {
  const ours: Record<string, string> = {};
  for (const [given, values] of Object.entries(headers)) {
    const value = Array.isArray(values) ? values[0] : values;
    const name = given.toLowerCase();
    if (!(typeof value === "string" || isInstance(value, Uint8Array))) continue;
    const text = typeof value === "string" ? value : new TextDecoder().decode(value);
    if (name.startsWith("ce_")) ours[`ce-${name.slice(3)}`] = encodeHeader(text);
    else ours[name] = text;
  }
  return ours;
}
