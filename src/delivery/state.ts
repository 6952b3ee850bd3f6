import type { Core, OutboxSetup } from "../core.ts";
import { VersionSkew } from "../retry/version_skew.ts";
import { Rotation } from "./admission/receiver_state.ts";
import { RecentDeliveries } from "./breaker/recent_deliveries.ts";
import { KeyCursor } from "./fetcher/key_cursor.ts";
import { PauseCache } from "./pauses/pause_cache.ts";
import { AmbiguousFailures } from "./breaker/ambiguous_failures.ts";
import { DurationEstimator } from "./scheduler/duration_estimator.ts";
import { OrderingKeyGuard } from "./scheduler/ordering_key_guard.ts";
import { WriteProbe } from "./attempt/write_probe.ts";
import { stateOf } from "../util/resettable_state.ts";

const createState = (core: OutboxSetup & Pick<Core, "observers">): DeliveryState => new DeliveryState(core);

/** The outboxes whose run times are measured. Their observer outlives a reset. */
const measured = new WeakSet<OutboxSetup>();

/** Returns the outbox's delivery state, which is created on first use. */
export function deliveryStateOf(core: OutboxSetup & Pick<Core, "observers">): DeliveryState {
  return stateOf(core, createState);
}

/**
 * In-memory state that all delivery pipelines of one outbox share. A pipeline lasts only as long as one relay,
 * `deliverPending` call or eager delivery, so what must carry over between them is kept here. None of it needs to
 * survive a restart.
 */
export class DeliveryState {
  /** Which receiver's turn it is. */
  readonly rotation: Rotation = new Rotation();
  /** Where the scans of ordering keys resume. */
  readonly keyCursor: KeyCursor = new KeyCursor();
  /** The ordering keys whose interrupted handler is still running. */
  readonly orderingKeys: OrderingKeyGuard = new OrderingKeyGuard();
  /** Evidence of whether a failure was an outage or one delivery's fault. */
  readonly ambiguousFailures: AmbiguousFailures = new AmbiguousFailures();
  readonly recentDeliveries: RecentDeliveries = new RecentDeliveries();
  /** Monotonic time until which eager delivery looks for a backlog of each receiver that has reached a limit. */
  readonly eagerBacklogUntil: Map<string, number> = new Map();
  /** Monotonic time until which eager delivery counts on a relay for each receiver. */
  readonly relayedUntil: Map<string, number> = new Map();
  readonly pauses: PauseCache;
  /** How long rows have been waiting for another release of the application. */
  readonly versionSkew: VersionSkew;
  readonly writeProbe: WriteProbe;
  /** Receivers whose transaction once lasted more than half their lease. */
  readonly longTransactions: Set<string> = new Set();
  /** How many attempts have been settled. Maintenance watches it to tell whether the outbox is idle. */
  settledAttempts = 0;
  readonly #core: OutboxSetup & Pick<Core, "observers">;
  readonly #durations: DurationEstimator;

  constructor(core: OutboxSetup & Pick<Core, "observers">) {
    this.#core = core;
    this.#durations = new DurationEstimator(() => core.clock.monotonic());
    this.writeProbe = new WriteProbe(core.storage);
    this.pauses = new PauseCache(core);
    this.versionSkew = new VersionSkew(core.clock, core.settings.orphanAfterMs);
  }

  /** Returns the receivers' recent run times. Measuring starts at the first call, because only deadlines need it. */
  trackDurations(): DurationEstimator {
    const core = this.#core;
    if (measured.has(core)) return this.#durations;
    measured.add(core);
    core.observers.add({
      attempted: ({ receiverKey, durationSeconds }) => {
        if (durationSeconds !== null) deliveryStateOf(core).#durations.note(receiverKey, durationSeconds * 1000);
      },
    });
    return this.#durations;
  }
}
