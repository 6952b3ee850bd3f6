// What operators may see of payloads and message bodies: nothing, unless a declaration says which fields are private.
import type { AppSetup, Core } from "../../core.ts";
import { applyUpgrade } from "../../declaration/codec.ts";
import type { DecodedPayload } from "../../declaration/consumer_list.ts";
import { type AnyEventDefinition, publishedTopic } from "../../declaration/event.ts";
import type { Json } from "../../declaration/json.ts";
import { redact } from "../../declaration/redact.ts";
import { markForeignNumbers, storedPayload } from "../../declaration/stored_payload.ts";
import { decodeEnvelope, isUnreadable } from "../../messaging/decode_envelope.ts";
import { isErased } from "../../storage/contract/erased.ts";
import type { KeptMessage } from "../../storage/contract/inbox.ts";
import type { EventRecord } from "../../storage/contract/records.ts";
import { isError, isInstance } from "../../util/realm.ts";
import type { Registry } from "../../declaration/registry.ts";

/** A payload with `[private]` at its event's private paths, or the reason it is withheld. */
export type ShownPayload = { readonly value: unknown } | { readonly withheld: string };

/** Withholds the payload unless a declaration says which fields are private. */
export function payloadOf(registry: Registry, event: EventRecord): ShownPayload {
  if (isErased(event)) return { withheld: "the event was erased" };
  const definition = registry.events.get(event.name);
  if (definition === undefined) {
    return { withheld: `event "${event.name}" is not declared here, so its private fields are unknown` };
  }
  const text = markForeignNumbers(event.payload);
  return redactedPayload(definition, event.version, () => storedPayload(definition, text, event.version));
}

/** Redacts a payload that was written under `version`. `read` returns it, upgraded to the declared version. */
function redactedPayload(definition: AnyEventDefinition, version: number, read: () => unknown): ShownPayload {
  if (version > definition.version) {
    return { withheld: `it is of version ${version}, and version ${definition.version} is declared here` };
  }
  try {
    const value = redact(definition, read());
    // Typically JSON that was encoded twice.
    if (typeof value === "string" && definition.private.length > 0) {
      return { withheld: "it is a string, so its private fields cannot be found" };
    }
    return { value };
  } catch (error) {
    // Omits the message, since an upgrade's error may quote the payload.
    return { withheld: `it cannot be read by its declaration (${isError(error) ? error.name : "an error"})` };
  }
}

/**
 * Redacts a stored message's payload. If it has no envelope, returns its text, unless its event has private fields.
 *
 * @param hasUnknownFields from `PrivateEvents`
 */
export function messagePayload(core: AppSetup, message: KeptMessage, hasUnknownFields?: boolean): ShownPayload {
  const { topic, body } = message;
  const events = eventsOfTopic(core, topic);
  if (!events[0]) {
    return { withheld: `no event declared here has the topic "${topic}", so its private fields are unknown` };
  }
  if (hasUnknownFields) {
    return {
      withheld: `another process, or an earlier release, has declared private fields for the topic "${topic}" that ` +
        "are unknown here. To see the payload, list its consumer with all of those fields as private",
    };
  }
  if (decodesForeignFields(core, message)) {
    return { withheld: "its consumer's decode may have moved private fields that the consumer does not declare" };
  }
  const paths = events.flatMap((event) => event.private ?? []);
  const envelope = decodedPayloadOf(core, message);
  if (envelope === undefined || typeof envelope.payload === "string" || isInstance(envelope.payload, Uint8Array)) {
    if (paths.length === 0) return { value: new TextDecoder().decode(body) };
    return { withheld: "it has no readable JSON payload, so its private fields cannot be found" };
  }
  const { payload, version } = envelope;
  // An upgrade may move a private field, and the topic does not tell which event's upgrade applies.
  if (paths.length > 0 && events.length > 1 && events.some((event) => event.version !== version)) {
    return { withheld: `events of other versions share the topic "${topic}", so its private fields are unknown` };
  }
  const event = events.find((one) => one.version === version) ?? events[0];
  return redactedPayload(
    event,
    version,
    () => redact({ private: atAnyDepth(paths) }, applyUpgrade(event, payload as Json, version)),
  );
}

/** The sender chose a message's shape, so a private field may be at any depth. */
function atAnyDepth(paths: readonly string[]): string[] {
  return [...paths, ...paths.map((path) => `..${path}`)];
}

/** A stored message's payload as its handler gets it, before any upgrade. Undefined if it is unreadable. */
export function decodedPayloadOf(core: AppSetup, message: KeptMessage): DecodedPayload | undefined {
  const decodeStored = core.consumers.get(message.consumer)?.decodeStored;
  try {
    // A consumer's `decode` may rename a private field.
    if (decodeStored) return decodeStored(message);
  } catch {
    return undefined;
  }
  const { topic, messageId: id, key, headers, body } = message;
  const envelope = decodeEnvelope({ topic, id, key, headers, body }, core.settings.payload, undefined, id);
  return isUnreadable(envelope) ? undefined : envelope;
}

/** Whether a message's consumer has its own `decode`, and lacks a private path that another event of the topic has. */
function decodesForeignFields(core: AppSetup, { consumer, topic }: KeptMessage): boolean {
  const listed = core.consumers.get(consumer);
  if (listed?.decodeStored === undefined) return false;
  const own = listed.events.get(topic)?.private ?? [];
  return eventsOfTopic(core, topic).some((event) => event.private.some((path) => !own.includes(path)));
}

/** The events that the outbox's consumers read from a topic, and its own with that name or published topic. */
export function eventsOfTopic(
  { registry, consumers }: Pick<Core, "registry" | "consumers">,
  topic: string,
): AnyEventDefinition[] {
  const own = [...registry.events.values()].filter((event) =>
    event.name === topic || publishedTopic(event) === topic ||
    registry.receiversOf(event.name).some(({ policy }) => policy.publishes?.topic === topic)
  );
  return [...new Set([...consumers.eventsOf(topic), ...own])];
}
