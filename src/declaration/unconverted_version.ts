import { logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";
import type { AnyEventDefinition } from "./event.ts";

const log = logger(["declaration"]);

/**
 * Warns once per declaration if application code is about to get an older payload that nothing converts or validates.
 * A renamed field would then be `undefined` in a handler that succeeds, so no error would ever show the mistake.
 */
export function warnIfUnconverted(definition: AnyEventDefinition, payloadVersion: number): void {
  const { name, version, schema, upgrade } = definition;
  if (payloadVersion >= version || schema !== undefined || upgrade !== undefined) return;
  warnOnce(definition, "unconverted version", null, () => {
    log.warn(
      "event {event} is declared as version {version} with neither a schema nor an upgrade, so a payload of version " +
        "{payloadVersion} was passed on unchanged and may lack fields. Add an upgrade, which can return the payload " +
        "as it is if it still fits. This is logged once per event",
      { event: name, version, payloadVersion },
    );
  });
}
