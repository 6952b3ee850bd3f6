import type { Core } from "../../core.ts";
import { sharedQueries } from "../shared/queries.ts";

/** Passed as the row limit of a dashboard query to get every row. */
export const ALL_ROWS = 2 ** 31 - 1;

/** The database's time in milliseconds since 1970. */
export function currentTime(core: Pick<Core, "storage" | "clock">): Promise<number> {
  return core.storage.queries(sharedQueries).clock(core.clock.now());
}
