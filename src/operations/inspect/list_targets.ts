import { coreOf, type Outbox } from "../../core.ts";
import { deliveryQueries, type TargetCounts, type TargetRecord } from "./delivery_queries.ts";
import { ERASED_TEXT } from "../../storage/contract/erased.ts";
import {
  batchesOf,
  requireChoices,
  requireKeys,
  requireLimit,
  requireTarget,
  requireValidOptions,
} from "../shared/filters.ts";
import { activeIn, type Pause } from "../pause.ts";
import { type LiveRelay, liveRelays, suspendedUntil } from "../monitor/workers.ts";
import { compareStrings } from "../../util/compare.ts";
import { unmask } from "../shared/references.ts";
import { shownError } from "../shared/shown_error.ts";
import { warnOfUnknownReceivers } from "../shared/unknown_names.ts";
import { maskTargets } from "./masks.ts";
import { pauseQueries } from "../../storage/sql/queries/pauses.ts";

/**
 * What is wrong with a fan-out target, most pressing first:
 *
 * - `paused`: an operator paused it, its receiver or its lane.
 * - `suspended`: a live relay holds it, or its whole receiver, after a deferral or an outage.
 * - `failing`: the last attempt of an unfinished delivery failed or was deferred.
 * - `behind`: a delivery has been owed for more than a minute.
 * - `undelivered`: it has dead or orphaned deliveries.
 * - `healthy`: none of these.
 */
export type TargetCondition = "paused" | "suspended" | "failing" | "behind" | "undelivered" | "healthy";

/** Options of {@linkcode listTargets}. All filters must match, and an empty list matches nothing. */
export interface ListTargetsOptions {
  /** Only targets of these receivers, registered or not. */
  readonly receivers?: readonly string[];
  /** Only the target with this name, once for each of its receivers. */
  readonly target?: string;
  /** Only targets to which one of these conditions applies, even if it is not their most pressing one. */
  readonly conditions?: readonly TargetCondition[];
  /** The most targets to return. Default 100. */
  readonly limit?: number | undefined;
  /** Aborts between queries; the call rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The state of one receiver's target. Its counts are exact. */
export interface TargetSummary extends TargetCounts {
  /** Its most pressing condition. */
  readonly condition: TargetCondition;
  /** Since when its oldest owed delivery has been due, or null if none is. */
  readonly oldestOwedSince: Date | null;
  /** The error of its newest failing delivery, or else of its newest dead or orphaned one; null if it has none. */
  readonly lastError: string | null;
  /** Its own pause, or else that of its receiver or lane, which has no `target`; null if it is not paused. */
  readonly pause: Pause | null;
  /** When the relays try it again, if it is suspended and they know. It resumes only if that attempt succeeds. */
  readonly suspendedUntil?: Date;
}

/** The result of {@linkcode listTargets}. */
export interface TargetList {
  /** Up to `limit` targets, worst first. */
  readonly targets: readonly TargetSummary[];
  /** How many targets match. */
  readonly total: number;
  /**
   * Whether suspensions may be missing. Only relays know them, so this is true if a relay's report was cut short, or if
   * no live relay reports on a receiver that has owed deliveries.
   */
  readonly areSuspensionsPartial: boolean;
}

/** Every condition, most pressing first. */
export const TARGET_CONDITIONS: readonly TargetCondition[] = [
  "paused",
  "suspended",
  "failing",
  "behind",
  "undelivered",
  "healthy",
];

/** A receiver or target is behind once a delivery has been owed for this long. */
export const BEHIND_AFTER_MS = 60_000;

const OPERATION = "list targets";

const NO_DELIVERIES = {
  owed: 0,
  failing: 0,
  scheduled: 0,
  dead: 0,
  orphaned: 0,
  cancelled: 0,
  oldestMs: null,
  failureId: null,
  newestId: null,
};

/** A target, with what pauses and relays say about it. */
interface TargetState {
  readonly record: TargetRecord;
  pause?: Pause | undefined;
  isSuspended?: boolean;
}

/**
 * Lists the fan-out targets that are paused or suspended, or have deliveries that are unfinished, dead, orphaned or
 * cancelled. A target whose deliveries all succeeded is not listed, nor are deliveries whose target was erased.
 *
 * The worst come first. A pause or suspension of a whole receiver does not raise its targets' rank, so that they do not
 * bury another receiver's failing target.
 *
 * @throws {TypeError} for an unknown option or an invalid filter
 * @throws {RangeError} for a limit out of range
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example Find the customers whose webhooks fail
 * ```ts
 * import { listTargets, type Outbox } from "@owed/outbox";
 *
 * export async function printFailing(outbox: Outbox) {
 *   const { targets } = await listTargets(outbox, { receivers: ["webhooks"], conditions: ["failing"] });
 *   for (const { target, failing, lastError } of targets) console.log(target, failing, lastError);
 * }
 * ```
 */
export async function listTargets(outbox: Outbox, options: ListTargetsOptions = {}): Promise<TargetList> {
  const core = coreOf(outbox, OPERATION);
  requireValidOptions(options, ["receivers", "target", "conditions", "limit", "signal"], OPERATION);
  const { receivers, target, conditions = TARGET_CONDITIONS, limit = 100, signal } = await unmask(
    core,
    options,
    OPERATION,
  );
  requireKeys(receivers, OPERATION);
  requireTarget(target, OPERATION);
  requireChoices(conditions, TARGET_CONDITIONS, OPERATION, "conditions");
  requireLimit(limit);
  signal?.throwIfAborted();
  const now = core.clock.now();
  const records = (await core.storage.queries(deliveryQueries).targets({ receiverKeys: receivers, target }, now))
    .filter((record) => record.target !== ERASED_TEXT);
  await warnOfUnknownReceivers(core, OPERATION, receivers, records);
  const snapshot = await core.storage.queries(pauseQueries).read(now);
  const pauses = activeIn(core.registry, snapshot);
  const relays = await liveRelays(core.storage, now);

  const pauseOfReceiver = new Map(pauses.flatMap((pause) => pause.receivers.map((key) => [key, pause] as const)));
  const suspendedReceivers = new Set(relays.flatMap(({ suspended }) => suspended));
  const assessed = statesOf(records, pauses, relays)
    .filter(({ record }) =>
      (receivers?.includes(record.receiverKey) ?? true) && (target ?? record.target) === record.target
    )
    .map((own) => {
      const { record } = own;
      const pause = own.pause ?? pauseOfReceiver.get(record.receiverKey);
      const isSuspended = own.isSuspended ?? suspendedReceivers.has(record.receiverKey);
      const rank = TARGET_CONDITIONS.indexOf(conditionsOf(own, snapshot.nowMs)[0]!);
      return { record, pause, rank, applying: conditionsOf({ record, pause, isSuspended }, snapshot.nowMs) };
    })
    .filter(({ applying }) => applying.some((condition) => conditions.includes(condition)))
    .sort((a, b) => a.rank - b.rank || byCounts(a.record, b.record));

  const shown = assessed.slice(0, limit);
  const errors = new Map<string | null, string | null>();
  for (const ids of batchesOf(shown.flatMap(({ record }) => record.failureId ?? []))) {
    signal?.throwIfAborted();
    for (const { id, lastError } of await core.storage.queries(deliveryQueries).list({ ids }, ids.length, now)) {
      errors.set(id, lastError);
    }
  }
  const names = await maskTargets(core, shown.map(({ record }) => ({ ...record, deliveryId: record.newestId })));
  const served = new Set(relays.flatMap((relay) => relay.receivers));
  return {
    targets: shown.map(({ record: { oldestMs, failureId, newestId: _, ...counts }, applying, pause = null }, index) => {
      const until = suspendedUntil(relays, counts, snapshot.nowMs);
      return {
        ...counts,
        target: names[index]!,
        condition: applying[0]!,
        oldestOwedSince: oldestMs === null ? null : new Date(oldestMs),
        lastError: shownError(errors.get(failureId) ?? null),
        pause: pause?.target ? { ...pause, target: names[index]! } : pause,
        ...until && { suspendedUntil: until },
      };
    }),
    total: assessed.length,
    areSuspensionsPartial: relays.some(({ isPartial }) => isPartial) ||
      records.some(({ receiverKey, owed }) => owed > 0 && !served.has(receiverKey)),
  };
}

/** Joins the counts with the pauses and suspensions of single targets, which need not have any deliveries. */
function statesOf(
  records: readonly TargetRecord[],
  pauses: readonly Pause[],
  relays: readonly LiveRelay[],
): TargetState[] {
  const states = new Map<string, TargetState>(
    records.map((record) => [`${record.receiverKey}\0${record.target}`, { record }]),
  );
  function stateOf(receiverKey: string, target: string): TargetState {
    const key = `${receiverKey}\0${target}`;
    if (!states.has(key)) {
      states.set(key, { record: { receiverKey, target, ...NO_DELIVERIES } });
    }
    return states.get(key)!;
  }
  for (const pause of pauses) if (pause.target !== undefined) stateOf(pause.name, pause.target).pause = pause;
  for (const { receiverKey, target, hold } of relays.flatMap(({ heldTargets }) => heldTargets)) {
    if (hold === "suspended" && target !== "") stateOf(receiverKey, target).isSuspended = true;
  }
  return [...states.values()];
}

/** The conditions that apply, most pressing first. */
function conditionsOf({ record, pause, isSuspended }: TargetState, nowMs: number): TargetCondition[] {
  const conditions: TargetCondition[] = [];
  if (pause !== undefined) conditions.push("paused");
  if (isSuspended) conditions.push("suspended");
  if (record.failing > 0) conditions.push("failing");
  if (record.oldestMs !== null && nowMs - record.oldestMs > BEHIND_AFTER_MS) conditions.push("behind");
  if (record.dead + record.orphaned > 0) conditions.push("undelivered");
  return conditions.length > 0 ? conditions : ["healthy"];
}

function byCounts(a: TargetRecord, b: TargetRecord): number {
  return b.failing - a.failing || b.dead + b.orphaned - a.dead - a.orphaned || b.owed - a.owed ||
    compareStrings(a.receiverKey, b.receiverKey) || compareStrings(a.target, b.target);
}
