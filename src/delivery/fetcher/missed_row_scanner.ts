import type { OutboxSetup } from "../../core.ts";
import type { ClaimCursors } from "./claim_cursors.ts";
import { errorType, logger, LogThrottle } from "../../util/log.ts";

const log = logger(["relay"]);

/**
 * Finds due rows that a relay's claims are skipping. When claims are slow, they resume from a cursor instead of the
 * start of the queue (see `ClaimCursors`), and so miss an older row that commits late or whose lease lapses. This scans
 * from the start, and moves the cursor back to such a row.
 *
 * It runs in the background, because with an old Postgres snapshot open the scan can take a second, during which no
 * delivery would start.
 */
export class MissedRowScanner {
  readonly #core: OutboxSetup;
  readonly #cursors: ClaimCursors;
  readonly #signal: AbortSignal;
  readonly #onFound: () => void;
  readonly #logThrottle = new LogThrottle();

  /** `onFound` is called when a missed row is claimable. */
  constructor(core: OutboxSetup, cursors: ClaimCursors, signal: AbortSignal, onFound: () => void) {
    this.#core = core;
    this.#cursors = cursors;
    this.#signal = signal;
    this.#onFound = onFound;
  }

  /** Starts a scan if one is due. It takes no locks or leases, so it need not be awaited. */
  scanIfDue(keys: readonly string[]): void {
    const { clock, registry } = this.#core;
    const began = clock.monotonic();
    if (!this.#cursors.beginBackgroundScan(began)) return;
    // Ordered receivers use `KeyCursor` instead.
    void this.#scan(keys.filter((key) => !registry.receivers.get(key)!.policy.ordered), began);
  }

  async #scan(keys: readonly string[], began: number): Promise<void> {
    const { clock, storage } = this.#core;
    let hasFailed = false;
    try {
      const first = await storage.firstDue(keys, clock.now());
      const late = [...first].filter(([key, { availableAt }]) => this.#cursors.rewind(key, availableAt));
      if (late.length > 0) this.#onFound();
    } catch (error) {
      hasFailed = true;
      // Closing the outbox after the relay stops can fail a running scan.
      if (this.#signal.aborted) return;
      const level = this.#logThrottle.level("look", "warn");
      log[level]("could not scan for missed deliveries ({error}); trying again", { error: errorType(error) });
    } finally {
      this.#cursors.endBackgroundScan(began, clock.monotonic(), hasFailed);
    }
  }
}
