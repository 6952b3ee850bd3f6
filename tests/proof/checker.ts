import type { Instant } from "../../src/util/instant.ts";
import type { DeliveryRecord } from "../../src/storage/contract/records.ts";
import { ROUTER_KEY } from "../../src/storage/contract/routing.ts";
import { COUNTED, type Counts, type DatabaseState, type StoredRow } from "./database_state.ts";

/** The invariants that must survive any fault. */
export const INVARIANTS = {
  complete: "every committed event has exactly its receivers' rows",
  nothingPhantom: "rolled-back events leave no rows",
  exactlyOnce: "a transactional delivery has one effect if it succeeded, otherwise none",
  atLeastOnce: "a successful non-transactional delivery has at least one effect",
  attempts: "the attempts recorded are the attempts made",
  claimable: "no row is owed without being claimable within its lease and a poll",
  status: "status counts match the tables",
  metrics: "metrics match the tables",
} as const;

export type Invariant = keyof typeof INVARIANTS;

/** A violated invariant and the offending record. */
export interface Violation {
  readonly invariant: Invariant;
  readonly what: string;
}

/** What the checker needs to know about the application. */
export interface Expectations {
  /** Receivers that do all of their work in `ctx.transaction()`. */
  readonly transactional: readonly string[];
  /** The longest legitimate delay: the backoff cap or a deferral. */
  readonly longestWaitMs: number;
}

/** Returns all invariant violations. */
export function checkInvariants(account: DatabaseState, expectations: Expectations): Violation[] {
  return [
    ...judgeRows(account),
    ...judgeEffects(account, expectations),
    ...checkAttempts(account),
    ...judgeClaimable(account, expectations),
    ...judgeCounts(account),
  ];
}

/** Formats one line per violation. */
export function formatViolations(violations: readonly Violation[]): string[] {
  return violations.map(({ invariant, what }) => `${INVARIANTS[invariant]}: ${what}`);
}

function* judgeRows({ changes, events, rows, attempts }: DatabaseState): Iterable<Violation> {
  const there = new Set(events);
  const byEvent = Map.groupBy(rows, ({ eventId }) => eventId);
  for (const [id, owed] of changes) {
    if (!there.has(id)) yield { invariant: "complete", what: `event ${id} is gone` };
    const has = (byEvent.get(id) ?? []).map(({ receiver, target }) => `${receiver} ${target}`.trim()).sort();
    const expected = [...owed].sort();
    if (has.join() !== expected.join()) {
      yield { invariant: "complete", what: `event ${id} has rows for [${has}], and owes [${expected}]` };
    }
  }
  for (const id of events) {
    if (!changes.has(id)) yield { invariant: "nothingPhantom", what: `event ${id} exists without its change` };
  }
  const ids = new Set(rows.map(({ id }) => id));
  for (const { id, eventId } of rows) {
    if (!changes.has(eventId)) yield { invariant: "nothingPhantom", what: `delivery ${id} has no committed event` };
  }
  for (const { deliveryId, attempt } of attempts) {
    if (ids.has(deliveryId)) continue;
    yield {
      invariant: "nothingPhantom",
      what: `attempt ${attempt} was made for delivery ${deliveryId}, which does not exist`,
    };
  }
}

/** The router cannot write to the ledger. Its effect is an event's other rows, which `judgeRows` checks. */
function inLedger(rows: readonly StoredRow[]): StoredRow[] {
  return rows.filter(({ receiver }) => receiver !== ROUTER_KEY);
}

function* judgeEffects({ rows, effects }: DatabaseState, { transactional }: Expectations): Iterable<Violation> {
  const byDelivery = Map.groupBy(effects, ({ deliveryId }) => deliveryId);
  for (const { id, receiver, status, attempts } of inLedger(rows)) {
    const made = (byDelivery.get(id) ?? []).map(({ attempt }) => attempt);
    const succeeded = status === "succeeded";
    const what = `delivery ${id} (${receiver}) is ${status} at attempt ${attempts}, with effects of [${made}]`;
    if (transactional.includes(receiver)) {
      if (made.join() !== (succeeded ? `${attempts}` : "")) yield { invariant: "exactlyOnce", what };
    } else if (succeeded && !made.includes(attempts)) yield { invariant: "atLeastOnce", what };
  }
}

// A running, crashed or deferred attempt has started without being counted, and restarts under the same number. The
// ledger can therefore be one attempt ahead of the row, but not once the row has succeeded.
function* checkAttempts({ rows, attempts }: DatabaseState): Iterable<Violation> {
  const byDelivery = Map.groupBy(attempts, ({ deliveryId }) => deliveryId);
  for (const { id, receiver, status, attempts: recorded } of inLedger(rows)) {
    const made = new Set((byDelivery.get(id) ?? []).map(({ attempt }) => attempt));
    const ahead = status === "succeeded" ? recorded : recorded + 1;
    const missing = Array.from({ length: recorded }, (_, i) => i + 1).filter((number) => !made.has(number));
    const extra = [...made].filter((number) => number > ahead);
    if (missing.length === 0 && extra.length === 0) continue;
    const what = `delivery ${id} (${receiver}) is ${status} with ${recorded} recorded, and made [${[...made]}]`;
    yield { invariant: "attempts", what };
  }
}

function* judgeClaimable(
  { records, claimable, now }: DatabaseState,
  { longestWaitMs }: Expectations,
): Iterable<Violation> {
  const horizon = now + BigInt(longestWaitMs) * 1000n;
  for (const { id, receiverKey, status, completedAt, availableAt, dueAt, leasedUntil } of records) {
    if (completedAt !== null || claimable.has(id)) continue;
    const isScheduled = dueAt !== null && availableAt === dueAt;
    // A failed or deferred row waits without a lease. Any other unclaimable row is stuck.
    if (leasedUntil === null && (isScheduled || (availableAt > now && availableAt <= horizon))) continue;
    const until = leasedUntil === null ? `available at ${availableAt}` : `leased until ${leasedUntil}`;
    yield { invariant: "claimable", what: `delivery ${id} (${receiverKey}) is ${status}, ${until}, at ${now}` };
  }
}

function* judgeCounts({ rows, records, status, metrics, listed, now }: DatabaseState): Iterable<Violation> {
  const byId = new Map(records.map((record) => [record.id, record]));
  const expected = new Map<string, Counts>();
  for (const row of rows) {
    const counts = expected.get(row.receiver) ?? NONE;
    expected.set(row.receiver, add(counts, countOf(row, byId.get(row.id), now)));
  }
  const label = (receiver: string) => listed.has(receiver) || receiver === ROUTER_KEY ? receiver : "(unlisted)";
  const labelled = new Map<string, Counts>();
  for (const [receiver, counts] of expected) {
    labelled.set(label(receiver), add(labelled.get(label(receiver)) ?? NONE, counts));
  }
  yield* differences("status", expected, status);
  yield* differences("metrics", labelled, metrics);
}

function countOf({ status }: StoredRow, record: DeliveryRecord | undefined, now: Instant): Counts {
  if (status === "dead" || status === "orphaned") return { ...NONE, [status]: 1 };
  if ((status !== "pending" && status !== "failed") || record === undefined) return NONE;
  const isLater = record.dueAt !== null && record.dueAt > now;
  const isClaimed = record.status === "claimed";
  return {
    ...NONE,
    owed: isLater ? 0 : 1,
    scheduled: isLater ? 1 : 0,
    claimed: isClaimed ? 1 : 0,
    lapsed: !isClaimed && record.leasedUntil !== null ? 1 : 0,
  };
}

const NONE: Counts = { owed: 0, scheduled: 0, claimed: 0, lapsed: 0, dead: 0, orphaned: 0 };

function add(one: Counts, other: Counts): Counts {
  return Object.fromEntries(COUNTED.map((name) => [name, one[name] + other[name]])) as Counts;
}

function* differences(
  invariant: "status" | "metrics",
  expected: ReadonlyMap<string, Counts>,
  shown: ReadonlyMap<string, Counts>,
): Iterable<Violation> {
  for (const receiver of new Set([...expected.keys(), ...shown.keys()])) {
    for (const name of COUNTED) {
      const [should, does] = [expected.get(receiver)?.[name] ?? 0, shown.get(receiver)?.[name] ?? 0];
      if (should !== does) yield { invariant, what: `${receiver} has ${should} ${name}, and ${does} are shown` };
    }
  }
}
