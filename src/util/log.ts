import { getConfig, getLogger, type Logger } from "@logtape/logtape";
import { isError } from "./realm.ts";

export type { Logger } from "@logtape/logtape";

/**
 * Returns the LogTape logger for `["owed", ...category]`. The library never configures LogTape, so nothing is printed
 * until the application adds a sink.
 */
export function logger(category: readonly string[]): Logger {
  return getLogger(["owed", ...category]);
}

/** Whether the application has configured logging. Earlier records are dropped. */
export function isLoggingSetUp(): boolean {
  // A CommonJS or bundled application loads another copy of LogTape, which shares its loggers but not `getConfig()`.
  return getConfig() !== null || [["owed"], ["logtape", "meta"]].some((name) => getLogger(name).isEnabledFor("fatal"));
}

/** Caps error names and codes, which user code controls. */
const MAX_LENGTH = 200;

/** Describes an error for logs by class and code. Omits the message, which may contain a payload or password. */
export function errorType(error: unknown): string {
  try {
    if (!isError(error)) return error === null ? "null" : `a thrown ${typeof error}`;
    const { code, errno } = error as { code?: unknown; errno?: unknown };
    const name = String(error.name || error.constructor.name).slice(0, MAX_LENGTH);
    // Bun.sql uses one `code` for many server errors and puts the SQLSTATE in `errno`.
    const detail = typeof errno === "string" && /^[0-9A-Z]{5}$/.test(errno) ? errno : code;
    return typeof detail === "string" ? `${name} (${detail.slice(0, MAX_LENGTH)})` : name;
  } catch {
    // Whatever a receiver throws, logging it must not throw.
    return "an unreadable error";
  }
}

const monotonic = performance.now.bind(performance);

const THROTTLE_INTERVAL_MS = 1000;

/** Allows one log line per cause per second, so an outage does not log once per delivery. */
export class LogThrottle {
  readonly #lastAt = new Map<string, number>();

  /** Returns `level`, or "debug" for a throttled repeat. */
  level<Level extends "warn" | "error">(cause: string, level: Level): Level | "debug" {
    const now = monotonic();
    if (now - (this.#lastAt.get(cause) ?? -Infinity) < THROTTLE_INTERVAL_MS) return "debug";
    this.#lastAt.set(cause, now);
    return level;
  }
}
