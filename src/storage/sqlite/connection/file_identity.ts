import { statSync } from "node:fs";
import { realTimers } from "../../../util/clock.ts";

const CHECK_INTERVAL_MS = 250;

interface Stats {
  readonly dev: number;
  readonly ino: number | null;
}

/** Prefers `Deno.statSync`: Deno's `node:fs` builds a large result, which measurably slows every fire. */
const stat: (path: string) => Stats = (globalThis as { Deno?: { statSync(path: string): Stats } }).Deno?.statSync ??
  statSync;

/** The state of a path relative to the file that was opened. */
export type FileStatus = "same" | "replaced" | "gone";

/**
 * Detects that a file was moved, deleted or replaced. A connection keeps writing to the file it opened, so those writes
 * would be lost.
 */
export class FileIdentity {
  readonly #path: string;
  #original: string | undefined;
  #checkedAt = realTimers.now();
  #status: FileStatus = "same";

  constructor(path: string) {
    this.#path = path;
    this.#original = identityOf(path);
  }

  /** Whether the last check is stale or found a problem. */
  get needsCheck(): boolean {
    return this.#status !== "same" || realTimers.now() - this.#checkedAt >= CHECK_INTERVAL_MS;
  }

  /** Compares the path's current device and inode with the original ones. */
  check(): FileStatus {
    this.#checkedAt = realTimers.now();
    const current = identityOf(this.#path);
    if (current === GONE) return this.#status = "gone";
    // If the path could not be inspected when it was opened, the first identity that we see is the original.
    this.#original ??= current;
    this.#status = current === this.#original ? "same" : "replaced";
    return this.#status;
  }
}

const GONE = "gone";

/** Undefined if the path cannot be inspected, for example without permission. */
function identityOf(path: string): string | undefined {
  try {
    const { dev, ino } = stat(path);
    return `${dev}:${ino}`;
  } catch (error) {
    return (error as { code?: unknown }).code === "ENOENT" ? GONE : undefined;
  }
}
