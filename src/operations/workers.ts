/** The reports that workers store with their heartbeats. Other releases read them, so fields may only be added. */
import type { Core } from "../core.ts";
import type { Hold } from "../delivery/admission/hold.ts";
import type { Instant } from "../util/instant.ts";

/** A worker is lost after missing four heartbeats. */
export const LOST_AFTER_MS = 20_000;

/** Why a relay starts none of a receiver's due deliveries. `stalled` means that no rule explains it. */
export type WaitReason = Hold | "rateLimit" | "globalConcurrency" | "stalled";

/** A receiver whose due deliveries do not start. */
export interface ReceiverWait {
  readonly receiverKey: string;
  readonly reason: WaitReason;
  /** The target of the delivery that was examined; empty if it has none. */
  readonly target: string;
  /** How long the relay has seen no progress, in milliseconds. */
  readonly forMs: number;
}

/** What relays and consumers both report. */
export interface WorkerReport {
  readonly kind: "relay" | "consumer";
  readonly host: string;
  readonly app: string;
  readonly release: string;
  /** The library's version. */
  readonly version: string;
  readonly slots: number;
  readonly busySlots: number;
}

/** A relay's report. */
export interface RelayReport extends WorkerReport {
  readonly kind: "relay";
  readonly lanes: readonly string[];
  readonly receivers: readonly string[];
  /** The receivers whose handlers are running. */
  readonly running: readonly string[];
  /** False while the relay drains or cannot read the deliveries. Empty `waits` then prove nothing. */
  readonly isMonitoring: boolean;
  readonly waits: readonly ReceiverWait[];
  /** The receivers that are suspended as a whole. */
  readonly suspended: readonly string[];
  /** Targets that are suspended or at a limit. */
  readonly heldTargets: readonly { readonly receiverKey: string; readonly target: string; readonly hold: Hold }[];
  /** Whether a list was cut to bound the report's size. */
  readonly isPartial: boolean;
}

/** A relay with a recent heartbeat. */
export interface LiveRelay extends RelayReport {
  readonly worker: string;
}

/** Lists the live relays. There may be others: older releases and roles without privileges write no heartbeat. */
export async function liveRelays({ storage }: Core, now: Instant | undefined): Promise<LiveRelay[]> {
  return (await storage.heartbeats?.read(now) ?? [])
    .filter(({ ageMs }) => ageMs < LOST_AFTER_MS)
    .map(({ worker, report }) => ({ ...JSON.parse(report), worker }))
    .filter(({ kind }) => kind === "relay");
}

/** Explains a reason, such as `limited by rateLimit`. */
export function describeWait(reason: WaitReason, { slots, running }: RelayReport): string {
  const holders = running.map((key) => `"${key}"`).join(", ");
  switch (reason) {
    case "stalled":
      return "stalled, although slots are free and no limit or pause applies";
    case "paused":
      return "paused";
    case "suspended":
      return "suspended after a deferral or an outage of the destination";
    case "slots":
      return `waiting for a slot (concurrency ${slots}), held by ${holders}`;
    case "reserved":
      return `waiting for handlers of ${holders}; the free slots are reserved for others`;
    case "crashSuspect":
      return "waiting while a delivery that may crash the process runs alone";
    default:
      return `limited by ${reason === "targetLimit" ? "perTarget" : reason}`;
  }
}
