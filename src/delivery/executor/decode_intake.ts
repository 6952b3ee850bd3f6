import type { Core } from "../../core.ts";
import { PayloadUndecodable } from "../../declaration/codec.ts";
import type { AnyEventDefinition } from "../../declaration/event.ts";
import { undeclaredPaths, withoutPaths } from "../../declaration/fields/declared_fields.ts";
import { encodePayload, type StoredPayload } from "../../declaration/payload.ts";
import { commonPaths, type Path } from "../../declaration/payload_paths.ts";
import type { Registry } from "../../declaration/registry.ts";
import { decodePayload, markSqlNumbers, parsePayload } from "../../declaration/stored_payload.ts";
import { PayloadRefused } from "../../errors.ts";
import type { EventRecord } from "../../storage/contract/records.ts";

/** What the intake's handler gets for each event. */
export interface IntakePayload {
  readonly definition: AnyEventDefinition;
  /** The payload's text without undeclared fields, marked if it has long numbers. */
  readonly payload: string;
  /** The payload as receivers get it. */
  readonly decoded: unknown;
}

/**
 * Checks an event of the intake against this release's declarations and limits.
 *
 * @throws {PayloadUndecodable} if they refuse it, or else whatever its upgrade or schema throws
 */
export async function decodeForIntake(
  { registry, settings }: Pick<Core, "registry" | "settings">,
  event: EventRecord,
): Promise<IntakePayload> {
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
  const decoded = await decodePayload(definition, payload, version);
  const paths = await pathsToRemove(registry, definition, { name, version, payload }, decoded);
  return { definition, payload: paths.length === 0 ? payload : markSqlNumbers(withoutPaths(payload, paths)), decoded };
}

/** An older version is published as it is stored, so it also keeps the fields that `alsoAs` declares for it. */
async function pathsToRemove(
  registry: Registry,
  definition: AnyEventDefinition,
  event: StoredPayload,
  decoded: unknown,
): Promise<Path[]> {
  const { name, version, payload } = event;
  let paths = await undeclaredPaths(definition, event, decoded);
  for (const older of registry.receiversOf(name).flatMap(({ policy }) => policy.publishes?.alsoAs ?? [])) {
    if (paths.length === 0 || older.name !== name || older.version !== version) continue;
    paths = commonPaths(paths, await undeclaredPaths(older, event, await decodePayload(older, payload, version)));
  }
  return paths;
}
