import { coreOf, type Outbox, type OutboxSetup } from "../../core.ts";
import { requireCallable } from "../../util/validation.ts";
import { dateOf } from "../../util/instant.ts";
import type { Progress } from "../../util/progress.ts";
import type { EndedRecord } from "../../storage/sql/queries/delivery_pages.ts";
import { endedPages } from "../shared/ended.ts";
import { requireKeys, requireStatus, requireTarget, requireValidOptions } from "../shared/filters.ts";
import { fingerprintOf, requireFingerprint } from "../shared/fingerprint.ts";
import { Groups } from "../shared/groups.ts";
import { shownError } from "../shared/shown_error.ts";
import { warnOfUnknownReceivers } from "../shared/unknown_names.ts";
import { maskDeliveries } from "./masks.ts";

/** Options of {@linkcode deadDeliveries}. */
export interface DeadDeliveriesOptions {
  /** The status to list. Default `"dead"`. */
  readonly status?: "dead" | "orphaned" | "cancelled";
  /** Only deliveries to these receivers, registered or not. Default: all. */
  readonly receivers?: readonly string[];
  /** Only deliveries to this fan-out target. */
  readonly target?: string;
  /** Only this group. */
  readonly fingerprint?: string;
  /** Aborts between pages; the call rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Called after each page with the number of matching rows so far. */
  readonly onProgress?: (progress: Progress) => void;
}

/** Deliveries with the same receiver and error fingerprint. */
export interface DeadGroup {
  /** The receiver's key. */
  readonly receiverKey: string;
  /** Eight hexadecimal digits identifying the error. Pass it to `requeueDead` or `dismissDeliveries`. */
  readonly fingerprint: string;
  /** How many there are. */
  readonly count: number;
  /** When the first of them ended. */
  readonly firstAt: Date;
  /** When the last of them ended. */
  readonly lastAt: Date;
  /** The one that ended last. */
  readonly example: DeliveryExample;
}

/** One delivery of a group. */
export interface DeliveryExample {
  /** Its id, in digits. */
  readonly deliveryId: string;
  /** UUID of its event. */
  readonly eventId: string;
  /** The event's name; null when the event was deleted by hand. */
  readonly eventName: string | null;
  /** The target of a fan-out; empty without one. */
  readonly target: string;
  /** Attempts recorded. */
  readonly attempts: number;
  /** `Type: message` of its last failure (the reason of one that was cancelled), or null. */
  readonly error: string | null;
}

const OPERATION = "list dead deliveries";

/**
 * Groups dead deliveries by receiver and error, ignoring numbers, ids, quoted strings, addresses and paths: "timeout
 * after 31 ms for order 17" and "timeout after 29 ms for order 18" are one group. HTTP status codes are kept. Reads
 * only rows of the given status, in pages.
 *
 * @returns the groups, the largest first
 * @throws {TypeError} for an unknown option or status, or an invalid fingerprint
 * @throws the signal's reason when it aborts
 * @throws the database's error if a query fails
 *
 * @example Summarize dead deliveries
 * ```ts
 * import { deadDeliveries, type Outbox } from "@owed/outbox";
 *
 * export async function report(outbox: Outbox) {
 *   for (const { receiverKey, count, example, fingerprint } of await deadDeliveries(outbox)) {
 *     console.log(receiverKey, count, example.error, fingerprint);
 *   }
 * }
 * ```
 */
export async function deadDeliveries(outbox: Outbox, options: DeadDeliveriesOptions = {}): Promise<DeadGroup[]> {
  const core = coreOf(outbox, OPERATION);
  requireValidOptions(options, ["status", "receivers", "target", "fingerprint", "signal", "onProgress"], OPERATION);
  const { status = "dead", receivers, target, fingerprint, signal, onProgress } = options;
  requireStatus(status, ["dead", "orphaned", "cancelled"], OPERATION);
  requireKeys(receivers, OPERATION);
  requireFingerprint(fingerprint, OPERATION);
  requireTarget(target, OPERATION);
  requireCallable(onProgress, OPERATION, "onProgress");
  const groups = new Groups<EndedRecord>(groupKeyOf, ({ completedAt }) => completedAt);
  let done = 0;
  for await (const page of endedPages(core, { status, receivers, target, fingerprint }, signal)) {
    page.forEach((row) => groups.add(row));
    onProgress?.({ done: done += page.length });
  }
  const found = groups.largestFirst();
  await warnOfUnknownReceivers(core, OPERATION, receivers, found.map(({ last }) => last));
  const examples = await examplesOf(core, found.map(({ last }) => last));
  return found.map(({ count, first, last }, index) => ({
    receiverKey: last.receiverKey,
    fingerprint: fingerprintOf(last.lastError),
    count,
    firstAt: dateOf(first.completedAt),
    lastAt: dateOf(last.completedAt),
    example: examples[index]!,
  }));
}

/** The grouping key: receiver and error fingerprint. */
export function groupKeyOf({ receiverKey, lastError }: Pick<EndedRecord, "receiverKey" | "lastError">): string[] {
  return [receiverKey, fingerprintOf(lastError)];
}

/** Converts rows to the examples of their groups. */
export async function examplesOf(
  core: OutboxSetup,
  rows: readonly Omit<EndedRecord, "completedAt">[],
): Promise<DeliveryExample[]> {
  return (await maskDeliveries(core, rows)).map((
    { id: deliveryId, eventId, eventName, target, attempts, lastError },
  ) => (
    { deliveryId, eventId, eventName, target, attempts, error: shownError(lastError) }
  ));
}
