import { type Duration, optional } from "../util/duration.ts";
import { rejectUnknownOptions, requireFlag, requireInteger } from "../util/validation.ts";
import type { Core } from "../core.ts";
import { DEFAULT_LANE } from "../declaration/lanes.ts";
import { type LaneSelection, requireLane } from "../delivery/lanes.ts";
import { workerName } from "../util/worker_name.ts";

const OPTIONS = [
  "signal",
  "grace",
  "concurrency",
  "batchSize",
  "lane",
  "passes",
  "workerId",
  "onReady",
  "signals",
  "waitForDatabase",
];

/** Options of {@linkcode runRelay}. */
export interface RunRelayOptions {
  /** Stops the relay. Running deliveries finish; other claims are released. */
  readonly signal?: AbortSignal;
  /** How long handlers may run after a stop before they are aborted and released uncounted. Default: no limit. */
  readonly grace?: Duration;
  /** Maximum concurrent deliveries. Default: the outbox's setting. */
  readonly concurrency?: number;
  /** Maximum rows per claim. Default: the outbox's setting; without one, 100 to 1000 as handlers keep up. */
  readonly batchSize?: number;
  /** The lanes to serve; null for all. Default `"default"`: every receiver that names no lane, and unknown ones. */
  readonly lane?: string | readonly string[] | null;
  /** Ends after this many claims, for tests. */
  readonly passes?: number;
  /** The worker name stored with claims. Default: host and process id. */
  readonly workerId?: string;
  /**
   * Also stops on SIGTERM and SIGINT, for a dedicated relay process. A second signal exits immediately with code 128
   * plus the signal's number. Existing handlers are removed until the relay ends. Default false.
   */
  readonly signals?: boolean;
  /**
   * Waits at startup, without a time limit, while the database is unreachable or lacks migrations. It logs the cause,
   * and fails `/readyz` but not `/livez`. A rejected login or certificate still throws. Default false.
   */
  readonly waitForDatabase?: boolean;
  /**
   * Called once the relay has checked the schema and is listening, and awaited before the first claim. An error ends
   * the relay. Shutdown does not wait for it. With several outboxes, it is called for each.
   */
  readonly onReady?: () => void | Promise<void>;
}

/** Validated options with defaults applied. */
export interface ResolvedRunRelayOptions {
  readonly signal: AbortSignal;
  readonly graceMs: number | undefined;
  readonly concurrency: number;
  readonly batchSize: number;
  readonly maxBatchSize: number;
  readonly lane: LaneSelection;
  readonly passes: number;
  readonly worker: string;
  readonly onReady: () => void | Promise<void>;
  readonly signals: boolean;
  readonly waitForDatabase: boolean;
}

/**
 * Checks the options of a relay and fills in the defaults.
 *
 * @throws {TypeError | RangeError} naming the option and what is allowed
 */
export function resolveRunRelayOptions(
  core: Pick<Core, "registry" | "settings">,
  options: RunRelayOptions,
): ResolvedRunRelayOptions {
  rejectUnknownOptions(options, OPTIONS, "run a relay");
  const { concurrency = core.settings.concurrency, batchSize = core.settings.batchSize, passes } = options;
  const { lane = DEFAULT_LANE, signals = false, waitForDatabase = false } = options;
  requireLane(core.registry, lane);
  requireInteger(concurrency, 1, 1000, "the option concurrency");
  requireInteger(batchSize, 1, 1000, "the option batchSize");
  requireFlag(signals, "run a relay", "signals");
  requireFlag(waitForDatabase, "run a relay", "waitForDatabase");
  if (passes !== undefined) requireInteger(passes, 1, Number.MAX_SAFE_INTEGER, "the option passes");
  return {
    signal: options.signal ?? new AbortController().signal,
    graceMs: optional(options.grace, "the option grace"),
    concurrency,
    batchSize,
    // The number of rows that `passes` claims must not depend on timing.
    maxBatchSize: options.batchSize === undefined && passes === undefined ? core.settings.maxBatchSize : batchSize,
    lane,
    passes: passes ?? Infinity,
    worker: workerName(options.workerId),
    onReady: options.onReady ?? (() => {}),
    signals,
    waitForDatabase,
  };
}
