import type { Core } from "../../core.ts";
import { PayloadUndecodable } from "../../declaration/codec.ts";
import type { AnyEventDefinition } from "../../declaration/event.ts";
import { encodePayload } from "../../declaration/payload.ts";
import { decodePayload, markSqlNumbers, parsePayload } from "../../declaration/stored_payload.ts";
import { PayloadRefused } from "../../errors.ts";
import type { EventRecord } from "../../storage/contract/records.ts";

/** What the intake's handler gets for each event. */
export interface IntakePayload {
  readonly definition: AnyEventDefinition;
  /** The payload's text, marked if it has long numbers. */
  readonly payload: string;
  /** The payload as receivers get it. */
  readonly decoded: unknown;
}

/**
 * Checks an event of the intake against this release's declarations and limits.
 *
 * @throws {PayloadUndecodable} if they refuse it, or else whatever its upgrade or schema throws
 */
export async function decodeForIntake({ registry, settings }: Core, event: EventRecord): Promise<IntakePayload> {
  const { name, version } = event;
  const definition = registry.events.get(name);
  if (definition === undefined) {
    throw new PayloadUndecodable(name, "", "has no declaration in this outbox; correct the name, or list the event");
  }
  if (version > definition.version) {
    const reason = `has version ${version}, and version ${definition.version} is declared`;
    throw new PayloadUndecodable(name, "", `${reason}; correct it, or deploy that version`);
  }
  const payload = markSqlNumbers(event.payload);
  try {
    // For its checks of size, depth and characters.
    encodePayload(name, parsePayload(name, payload), settings.payload);
  } catch (error) {
    if (!(error instanceof PayloadRefused)) throw error;
    throw new PayloadUndecodable(name, "", error.message.replace(`Cannot fire "${name}": the payload `, ""));
  }
  return { definition, payload, decoded: await decodePayload(definition, payload, version) };
}
