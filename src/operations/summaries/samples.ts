import type { Core } from "../../core.ts";

/** Passed as the row limit of a dashboard query to get every row. */
export const ALL_ROWS = 2 ** 31 - 1;

/** The database's time in milliseconds since 1970. */
export function currentTime(core: Core): Promise<number> {
  return core.storage.samples.clock(core.clock.now());
}
