import { createHealthApp, type CreateHealthAppOptions } from "../../src/http/mod.ts";
import { HANG_LIMIT_MS } from "./wait_for.ts";

/** A health app whose probes and scrapes wait for the database, since a busy machine can miss the default timeout. */
export function patientHealthApp(
  outboxes: Parameters<typeof createHealthApp>[0],
  options: CreateHealthAppOptions = {},
): ReturnType<typeof createHealthApp> {
  return createHealthApp(outboxes, { timeout: { milliseconds: HANG_LIMIT_MS }, ...options });
}
