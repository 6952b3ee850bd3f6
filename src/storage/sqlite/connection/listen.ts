import { realSleep } from "../../../util/clock.ts";
import { DATA_VERSION } from "../drivers/client.ts";
import type { Database } from "./database.ts";

/** How long another process's commit can go unnoticed. A poll is one cheap pragma. */
const POLL_INTERVAL_MS = 50;

/**
 * Calls `onChange` when another connection may have committed, until the signal aborts. SQLite has no notifications, so
 * this polls `data_version`. Each pooled connection has its own counter, so a call can be spurious or, rarely, missed;
 * the relay's own polling is the fallback.
 */
export async function watchChanges<Tx>(
  database: Database<Tx>,
  onChange: () => void,
  signal: AbortSignal,
): Promise<void> {
  let lastVersion = await versionOf(database);
  while (!signal.aborted) {
    await realSleep(POLL_INTERVAL_MS, signal);
    if (signal.aborted) return;
    const version = await versionOf(database);
    if (version === undefined || version === lastVersion || signal.aborted) continue;
    lastVersion = version;
    onChange();
  }
}

/** Undefined while the file is unreadable. The relay's other queries report that error. */
async function versionOf<Tx>(database: Database<Tx>): Promise<string | undefined> {
  try {
    const [row] = await database.read(DATA_VERSION);
    return String(Object.values(row ?? {})[0]);
  } catch {
    return undefined;
  }
}
