import type { Core } from "../../core.ts";
import { describeUnhandled } from "../../retry/version_skew.ts";
import { liveRelays, outagesOf } from "../monitor/workers.ts";
import type { ReceiverSummary } from "./receivers.ts";

/** Something outside the relays that a receiver's deliveries wait for. */
export interface Obstacle {
  readonly receiverKey: string;
  /** Completes "The receiver waits for ...". */
  readonly what: string;
}

/** What the running relays report for those of the receivers that have a backlog: at most one obstacle each. */
export async function obstaclesOf(core: Core, receivers: readonly ReceiverSummary[]): Promise<Obstacle[]> {
  const owing = receivers.filter(({ owed }) => owed > 0);
  if (owing.length === 0) return [];
  const reported = new Map<string, string>();
  for (const relay of await liveRelays(core, core.clock.now())) {
    const { worker, untakenTasks = [], unhandled = [] } = relay;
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
  return owing.flatMap(({ receiverKey }) => {
    const what = reported.get(receiverKey);
    return what === undefined ? [] : [{ receiverKey, what }];
  });
}
