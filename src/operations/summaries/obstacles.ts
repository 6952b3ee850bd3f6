import type { OutboxSetup } from "../../core.ts";
import { describeUnhandled } from "../../retry/version_skew.ts";
import { OVERDUE_MS } from "../checks/finding.ts";
import { describeHeldSlot, heldSlotHint, type LiveRelay, liveRelays, outagesOf } from "../monitor/workers.ts";
import { type DeferredBacklog, deferredBacklogs } from "./deferrals.ts";
import type { ReceiverSummary } from "./receivers.ts";
import { pauseQueries } from "../../storage/sql/queries/pauses.ts";

/** Something that a receiver's deliveries wait for. */
export interface Obstacle {
  readonly receiverKey: string;
  /** Completes "The receiver waits for ...". */
  readonly what: string;
}

/** What holds up the receivers that have a backlog. */
export interface Obstacles {
  /** What the running relays report: at most one for each receiver. */
  readonly reported: readonly Obstacle[];
  readonly deferred: readonly DeferredBacklog[];
}

/** Sends no query if none of the receivers has a backlog. */
export async function obstaclesOf(core: OutboxSetup, receivers: readonly ReceiverSummary[]): Promise<Obstacles> {
  const withOwed = receivers.filter(({ owed }) => owed > 0);
  if (withOwed.length === 0) return { reported: [], deferred: [] };
  const now = core.clock.now();
  const relays = await liveRelays(core.storage, now);
  const failing = withOwed.flatMap(({ receiverKey, failing, oldest }) =>
    failing > 0 && oldest !== null ? [{ receiverKey, sinceMs: oldest.sinceMs }] : []
  );
  const deferred = failing.length > 0
    ? await deferredBacklogs(core, failing, relays, await core.storage.queries(pauseQueries).read(now))
    : [];
  return { reported: reportedObstacles(withOwed, relays), deferred };
}

function reportedObstacles(withOwed: readonly ReceiverSummary[], relays: readonly LiveRelay[]): Obstacle[] {
  const reported = new Map<string, string>();
  for (const relay of relays) {
    const { worker, untakenTasks = [], unhandled = [] } = relay;
    for (const wait of relay.waits) {
      if (!wait.holders || wait.forMs < OVERDUE_MS) continue;
      reported.set(wait.receiverKey, `${describeHeldSlot(wait.holders)}. ${heldSlotHint(wait)}`);
    }
    for (const { receiverKey } of untakenTasks) reported.set(receiverKey, "a task worker to take its deliveries");
    for (const { name, cause, targets } of outagesOf(relay)) {
      reported.set(
        name,
        `${targets === undefined ? "its destination" : `${targets} of its targets`} to recover: ${cause}`,
      );
    }
    for (const one of unhandled) {
      reported.set(one.owner, `another release: ${describeUnhandled(one, `relay ${worker}`)}`);
    }
  }
  return withOwed.flatMap(({ receiverKey }) => {
    const what = reported.get(receiverKey);
    return what === undefined ? [] : [{ receiverKey, what }];
  });
}
