import type { Core } from "../../core.ts";
import type { DeliverySample, MessageSample } from "../../storage/samples.ts";
import { fingerprintOf } from "../fingerprint.ts";
import { summarizeReceivers } from "./receivers.ts";
import { type Count, requireSamples, SAMPLE_SIZE } from "./samples.ts";

/** Deliveries or messages with the same owner, status and error fingerprint. */
export interface ErrorGroup<Row> {
  readonly fingerprint: string;
  readonly count: Count;
  /** The sampled rows, latest first. Never empty. */
  readonly rows: readonly Row[];
}

/** Groups the failing, dead and orphaned deliveries of one receiver or all, largest group first. */
export async function deliveryErrors(
  core: Core,
  nowMs: number,
  receiverKey?: string,
): Promise<ErrorGroup<DeliverySample>[]> {
  const rows = await requireSamples(core).failures(receiverKey ?? null, SAMPLE_SIZE, core.clock.now());
  if (rows.length === 0) return [];
  const receivers = new Map((await summarizeReceivers(core, nowMs)).map((one) => [one.key, one]));
  const isPartial = ({ receiverKey, status }: DeliverySample): boolean =>
    receivers.get(receiverKey)?.[status === "dead" || status === "orphaned" ? status : "failing"].isPartial ?? false;
  return groupByError(rows, (row) => row.receiverKey, isPartial);
}

/** Groups consumers' failing and dead messages, largest group first. */
export async function messageErrors(core: Core): Promise<ErrorGroup<MessageSample>[]> {
  const rows = await requireSamples(core).messages(SAMPLE_SIZE);
  const byStatus = Map.groupBy(rows, ({ status }) => status);
  return groupByError(rows, (row) => row.consumer, ({ status }) => byStatus.get(status)!.length >= SAMPLE_SIZE);
}

function groupByError<Row extends DeliverySample | MessageSample>(
  sample: readonly Row[],
  ownerOf: (row: Row) => string,
  isPartial: (row: Row) => boolean,
): ErrorGroup<Row>[] {
  const latestFirst = sample.toSorted((a, b) => b.atMs - a.atMs);
  const groups = Map.groupBy(latestFirst, (row) => `${row.status} ${fingerprintOf(row.error)} ${ownerOf(row)}`);
  return [...groups.values()].sort((a, b) => b.length - a.length).map((rows) => ({
    fingerprint: fingerprintOf(rows[0]!.error),
    count: { value: rows.length, isPartial: isPartial(rows[0]!) },
    rows,
  }));
}
