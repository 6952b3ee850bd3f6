import type { Core } from "../../core.ts";
import { isSupported } from "../../storage/contract/backend.ts";
import type { DeliverySample, ErrorCount, ErrorCounts } from "../../storage/contract/samples.ts";
import { maskTargets } from "../inspect/masks.ts";
import { fingerprintOf } from "../shared/fingerprint.ts";
import { shownError } from "../shared/shown_error.ts";
import { compareStrings } from "../../util/compare.ts";
import { ALL_ROWS } from "./samples.ts";

const MAX_GROUPS = 50;
const MAX_EXAMPLES = 20;
const MAX_TARGETS = 5;

/** Bounds the memory that grouping takes, and how long it blocks the event loop. */
const BATCH_DELIVERIES = 100_000;

type FailureRow = Pick<DeliverySample, "id" | "status" | "atMs" | "error"> & Pick<ErrorCounts, "owner">;

/** An `ErrorCount` with named fields. The released storage contract returns it as a tuple. */
interface ErrorEntry {
  readonly error: string | null;
  readonly target: string;
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly exampleId: string;
}

/** All deliveries or messages with the same owner, status and error fingerprint. */
export interface ErrorGroup extends Pick<ErrorCounts, "owner" | "status"> {
  readonly fingerprint: string;
  readonly count: number;
  /** The text of the row at `lastMs`. */
  readonly error: string | null;
  /** When its first row ended or, if it is `failed`, is retried. */
  readonly firstMs: number;
  /** The same for its last row. */
  readonly lastMs: number;
  /** Its most affected fan-out targets, each with one of its deliveries. */
  readonly targets: readonly { readonly target: string; readonly count: number; readonly deliveryId: string }[];
  /** How many targets it has in all. */
  readonly targetCount: number;
  /** Some delivery or message ids. Never empty. */
  readonly examples: readonly string[];
}

/** The largest groups in descending order, and the size of the rest. */
export interface ErrorGroups {
  readonly groups: readonly ErrorGroup[];
  readonly omitted: { readonly groups: number; readonly rows: number };
}

/** Groups the failing, dead and orphaned deliveries of one receiver or all. */
export async function deliveryErrors(core: Core, receiverKey?: string): Promise<ErrorGroups> {
  const { groups, omitted } = await groupByFingerprint(deliveryCounts(core, receiverKey));
  const targets = groups.flatMap(({ owner, targets }) => targets.map((one) => ({ ...one, receiverKey: owner })));
  const shown = await maskTargets(core, targets);
  return {
    groups: groups.map((group) => ({
      ...group,
      targets: group.targets.map((one) => ({ ...one, target: shown.shift()! })),
    })),
    omitted,
  };
}

async function* deliveryCounts(
  { storage: { operations: { deliveryLog }, samples }, clock }: Core,
  receiverKey: string | undefined,
): AsyncGenerator<ErrorCounts[]> {
  if (isSupported(deliveryLog.errorCounts)) return yield* deliveryLog.errorCounts(receiverKey, BATCH_DELIVERIES);
  const rows = await samples.failures(receiverKey ?? null, ALL_ROWS, clock.now());
  yield countRows(rows.map((row) => ({ ...row, owner: row.receiverKey })));
}

/** Groups consumers' failing and dead messages. */
export async function messageErrors(core: Core): Promise<ErrorGroups> {
  return await groupByFingerprint([await messageCounts(core)]);
}

/** Counts consumers' failing and dead messages. */
export async function countFailedMessages({ storage: { samples } }: Core): Promise<number> {
  if (isSupported(samples.countFailedMessages)) return await samples.countFailedMessages();
  return (await samples.messages(ALL_ROWS)).length;
}

async function messageCounts({ storage: { samples } }: Core): Promise<ErrorCounts[]> {
  if (isSupported(samples.messageErrors)) return await samples.messageErrors();
  const rows = await samples.messages(ALL_ROWS);
  return countRows(rows.map((row) => ({ ...row, owner: row.consumer, id: row.messageId })));
}

/** The fallback for a storage wrapper written for 0.2.0, which lacks the counting queries. It reports no targets. */
function countRows(rows: readonly FailureRow[]): ErrorCounts[] {
  return Array.from(Map.groupBy(rows, ({ owner, status }) => `${status} ${owner}`).values(), (own) => ({
    owner: own[0]!.owner,
    status: own[0]!.status as ErrorCounts["status"],
    errors: own.map(({ error, atMs, id }) => [error, "", 1, atMs, atMs, id]),
  }));
}

function entryOf([error, target, count, firstMs, lastMs, exampleId]: ErrorCount): ErrorEntry {
  return { error, target, count, firstMs, lastMs, exampleId };
}

async function groupByFingerprint(
  batches: AsyncIterable<readonly ErrorCounts[]> | Iterable<readonly ErrorCounts[]>,
): Promise<ErrorGroups> {
  const tallies = new Map<string, Tally>();
  for await (const batch of batches) {
    // One text recurs for every target, and fingerprinting takes most of the time.
    const known = new Map<string | null, string>();
    const fingerprintOnce = ({ error }: ErrorEntry): string =>
      known.get(error) ?? known.set(error, fingerprintOf(error)).get(error)!;
    for (const { owner, status, errors } of batch) {
      const byFingerprint = Map.groupBy(errors.map(entryOf), fingerprintOnce);
      for (const [fingerprint, entries] of byFingerprint) {
        const key = `${status} ${fingerprint} ${owner}`;
        if (!tallies.has(key)) tallies.set(key, new Tally(owner, status, fingerprint));
        tallies.get(key)!.add(entries);
      }
    }
  }
  const all = [...tallies.values()];
  // Ties have a fixed order, so that a refresh does not move buttons under the pointer.
  all.sort((a, b) =>
    b.count - a.count || compareStrings(a.owner, b.owner) || compareStrings(a.status, b.status) ||
    compareStrings(a.fingerprint, b.fingerprint)
  );
  const rest = all.splice(MAX_GROUPS);
  return {
    groups: all.map((tally) => tally.toGroup()),
    omitted: { groups: rest.length, rows: rest.reduce((sum, { count }) => sum + count, 0) },
  };
}

/** What is kept of a group's entries: their totals, and only the latest ones. */
class Tally {
  readonly owner: string;
  readonly status: ErrorCounts["status"];
  readonly fingerprint: string;
  count = 0;
  #firstMs = Infinity;
  #latestFirst: ErrorEntry[] = [];
  readonly #targets = new Map<string, ErrorGroup["targets"][number]>();

  constructor(owner: string, status: ErrorCounts["status"], fingerprint: string) {
    this.owner = owner;
    this.status = status;
    this.fingerprint = fingerprint;
  }

  add(entries: readonly ErrorEntry[]): void {
    for (const { target, count, firstMs, exampleId } of entries) {
      this.count += count;
      this.#firstMs = Math.min(this.#firstMs, firstMs);
      if (target === "") continue;
      const { count: earlier = 0, deliveryId = exampleId } = this.#targets.get(target) ?? {};
      this.#targets.set(target, { target, count: earlier + count, deliveryId });
    }
    this.#latestFirst = this.#latestFirst.concat(entries).sort((a, b) => b.lastMs - a.lastMs).slice(0, MAX_EXAMPLES);
  }

  toGroup(): ErrorGroup {
    const { owner, status, fingerprint, count } = this;
    const { error, lastMs } = this.#latestFirst[0]!;
    return {
      owner,
      status,
      fingerprint,
      count,
      error: shownError(error),
      firstMs: this.#firstMs,
      lastMs,
      targets: [...this.#targets.values()].sort((a, b) => b.count - a.count || compareStrings(a.target, b.target))
        .slice(0, MAX_TARGETS),
      targetCount: this.#targets.size,
      examples: this.#latestFirst.map(({ exampleId }) => exampleId),
    };
  }
}
