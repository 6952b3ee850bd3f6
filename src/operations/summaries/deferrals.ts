/**
 * Finds destinations that keep deferring deliveries, such as a throttled endpoint or an unavailable topic. Nothing else
 * shows them: a deferral uses no attempt, relays report no outage, and the receiver keeps starting deliveries.
 */
import type { Core } from "../../core.ts";
import type { PauseSnapshot } from "../../storage/sql/queries/pauses.ts";
import { ERASED_TEXT } from "../../storage/contract/erased.ts";
import { type DeferringDestination, summaryQueries } from "./queries.ts";
import { compareStrings } from "../../util/compare.ts";
import { indexByTarget } from "../../delivery/pauses/periods.ts";
import { BEHIND_AFTER_MS } from "../inspect/list_targets.ts";
import { type LiveRelay, outagesOf } from "../monitor/workers.ts";
import { pausedUntilMs } from "../pause.ts";

/**
 * A deferral counts until its retry has been due for this long. That spans the time between scheduled passes, but does
 * not blame a destination that has recovered for as long as its backlog takes to drain.
 */
const CURRENT_FOR_MS = 5 * 60_000;

/** The errors that defer a delivery although its destination is up. */
const REFUSALS: ReadonlyMap<string, string> = new Map([
  ["RetryAfter", "throttled or asked to wait (RetryAfter)"],
  ["TopicUnavailable", "a topic is unavailable (TopicUnavailable)"],
  ["PayloadUndecodable", "a payload waits for a release that accepts it (PayloadUndecodable)"],
]);

/** A receiver whose destination, or some of whose targets, defer deliveries and are behind. */
export interface DeferredBacklog {
  readonly receiverKey: string;
  /** Those targets, the furthest behind first. Empty if the deliveries have none. */
  readonly targets: readonly string[];
  /** How long their oldest deferred delivery has been owed, in milliseconds. */
  readonly waitedMs: number;
  /** Names the errors' classes, but not their messages, which may quote a payload. */
  readonly cause: string;
}

/** A receiver, and since when its oldest delivery has been owed. */
export interface OldestOwed {
  readonly receiverKey: string;
  /** In milliseconds since 1970. */
  readonly sinceMs: number;
}

/** Sends queries only for the receivers that are behind. Omits what a pause or a relay's report explains. */
export async function deferredBacklogs(
  core: Pick<Core, "storage" | "registry">,
  receivers: readonly OldestOwed[],
  relays: readonly LiveRelay[],
  pauses: PauseSnapshot,
): Promise<DeferredBacklog[]> {
  const { nowMs } = pauses;
  const pausesOf = indexByTarget(pauses.records);
  const isPaused = (receiverKey: string, target: string): boolean =>
    pausedUntilMs(core.registry, { records: pausesOf(target), nowMs }, receiverKey, target) > nowMs;
  const limits = {
    owedBefore: BigInt(Math.floor(nowMs - BEHIND_AFTER_MS)) * 1000n,
    retryAfter: BigInt(Math.floor(nowMs - CURRENT_FOR_MS)) * 1000n,
  };
  const backlogs: DeferredBacklog[] = [];
  for (const { receiverKey, sinceMs } of receivers) {
    if (nowMs - sinceMs < BEHIND_AFTER_MS || isPaused(receiverKey, "")) continue;
    // An outage of some targets must not hide that others are throttled.
    const onlyRefusals = relays.some((relay) => reportsOutage(relay, receiverKey));
    const destinations = (await core.storage.queries(summaryQueries).deferringDestinations(receiverKey, limits))
      .filter(({ target }) => target !== ERASED_TEXT && !isPaused(receiverKey, target))
      .filter(({ errorName }) => !onlyRefusals || REFUSALS.has(errorName));
    if (destinations.length > 0) backlogs.push(summarize(receiverKey, destinations, nowMs));
  }
  return backlogs;
}

/** Whether the relay names another reason for deferring the receiver's deliveries. */
export function reportsOutage(relay: LiveRelay, receiverKey: string): boolean {
  return outagesOf(relay).some(({ name }) => name === receiverKey) ||
    (relay.staleStatements ?? []).includes(receiverKey);
}

function summarize(receiverKey: string, destinations: readonly DeferringDestination[], nowMs: number): DeferredBacklog {
  const oldestFirst = destinations.toSorted((a, b) => a.oldestMs - b.oldestMs || compareStrings(a.target, b.target));
  const causes = new Set(
    oldestFirst.map(({ errorName }) => REFUSALS.get(errorName) ?? `the last error was ${errorName}`),
  );
  return {
    receiverKey,
    targets: oldestFirst.map(({ target }) => target).filter((target) => target !== ""),
    waitedMs: nowMs - oldestFirst[0]!.oldestMs,
    cause: [...causes].sort().join("; "),
  };
}
