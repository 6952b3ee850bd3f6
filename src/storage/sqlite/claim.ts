import type { Instant } from "../../util/instant.ts";
import type { ClaimedDelivery } from "../records.ts";
import { remainingAfter } from "../shared/claimed.ts";
import { isDeliveryId, targetDigest } from "../shared/keys.ts";
import type { ClaimedReceiver, ClaimOnlyRequest, ClaimRequest, TakeRequest } from "../storage.ts";
import type { ClaimTargetsRequest, TargetQuota } from "../targets.ts";
import type { Row, Statement } from "./drivers/client.ts";
import type { Database } from "./connection/database.ts";
import { type Candidates, candidatesOf, claimedOf } from "./rows.ts";
import type { Lease } from "./statements/claim.ts";
import type { SqliteTransaction } from "./transaction.ts";
import { idsText, microseconds, receiversText } from "./values.ts";

/** Above this many receivers, one UNION branch each takes longer to prepare than to run. */
const MAX_UNION_BRANCHES = 8;

/** After losing this many races to other workers, a claim returns the rows it has. */
const MAX_ROUNDS = 32;

/** Claims due deliveries, oldest first. */
export async function claimDue<Tx>(
  database: Database<Tx>,
  { worker, receivers, limit, maxBytes = Infinity, ignoreBackoff = false, dueForMs = 0, now: at }: ClaimRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<ClaimedDelivery[]> {
  const { sql } = database;
  const now = at ?? null;
  if (receivers.length === 0 || limit <= 0) return [];
  const dueFor = microseconds(dueForMs);
  const [claimOfMany, claim, lease] = ignoreBackoff
    ? [sql.claimOfManyIgnoringBackoff, sql.claimIgnoringBackoff, sql.leaseIgnoringBackoff]
    : [sql.claimOfMany, sql.claim, sql.leaseDue];
  const query = receivers.length > MAX_UNION_BRANCHES ? claimOfMany : claim(receivers.length);
  return await claimWith(database, within, {
    findCandidates: async (run, taken) => {
      const left = remainingAfter({ limit, maxBytes }, taken);
      const args = [receiversText(receivers), now, BigInt(left.limit), dueFor];
      const { at, rows } = candidatesOf(await run({ sql: query, args }));
      return withLeases({ at, rows: withinBytes(rows, left.maxBytes) }, receivers);
    },
    lease: (ids, leaseMs, at) => leaseStatements(lease, [ids, now, worker, microseconds(leaseMs), dueFor, at]),
    worker,
    receivers,
    now,
  });
}

/** Claims the oldest due deliveries of each target. */
export async function claimTargets<Tx>(
  database: Database<Tx>,
  { worker, receiver: { key }, leaseMs, quotas, maxBytes = Infinity, ignoreBackoff, now: at }: ClaimTargetsRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<ClaimedDelivery[]> {
  const { sql } = database;
  const now = at ?? null;
  const receivers = [{ key, leaseMs }];
  const [query, lease] = ignoreBackoff
    ? [sql.claimTargetsIgnoringBackoff, sql.leaseIgnoringBackoff]
    : [sql.claimTargets, sql.leaseDue];
  return await claimWith(database, within, {
    findCandidates: async (read, taken) => {
      const { at, rows } = candidatesOf(
        await read({ sql: query, args: [now, key, quotasText(quotasAfter(quotas, taken))] }),
      );
      const bytesLeft = remainingAfter({ limit: Infinity, maxBytes }, taken).maxBytes;
      return withLeases({ at, rows: withinBytes(rows, bytesLeft) }, receivers);
    },
    lease: (ids, _, at) => leaseStatements(lease, [ids, now, worker, microseconds(leaseMs), 0n, at]),
    worker,
    receivers,
    now,
  });
}

/** What is left of the quotas after the rows of earlier rounds. */
export function quotasAfter(quotas: readonly TargetQuota[], taken: readonly ClaimedDelivery[]): TargetQuota[] {
  const byTarget = Map.groupBy(taken, ({ target }) => target);
  return quotas.map((quota) => ({ ...quota, limit: quota.limit - (byTarget.get(quota.target)?.length ?? 0) }));
}

/** Encodes quotas for both claims by target. */
export function quotasText(quotas: readonly TargetQuota[]): string {
  return JSON.stringify(
    quotas.map(({ target, limit, from, after = "", keys = [] }) => ({
      t: targetDigest(target),
      n: limit,
      at: from?.toString(),
      f: after,
      h: keys,
    })),
  );
}

/** Claims deliveries by event id or delivery id. */
export async function claimNamed<Tx>(
  database: Database<Tx>,
  { worker, receivers, only, now: at }: ClaimOnlyRequest,
  within: SqliteTransaction<unknown> | undefined,
): Promise<ClaimedDelivery[]> {
  const { sql } = database;
  const now = at ?? null;
  const byEvent = "eventIds" in only;
  const named = byEvent ? JSON.stringify(only.eventIds) : idsText(only.deliveryIds);
  if (receivers.length === 0 || named === "[]") return [];
  const [query, lease] = byEvent ? [sql.claimEvents, sql.leaseDue] : [sql.claimDeliveries, sql.leaseNamed];
  return await claimWith(database, within, {
    findCandidates: async (run) =>
      withLeases(
        candidatesOf(await run({ sql: query, args: [receiversText(receivers), now, named] })),
        receivers,
      ),
    lease: (ids, leaseMs, at) => leaseStatements(lease, [ids, now, worker, microseconds(leaseMs), 0n, at]),
    worker,
    receivers,
    now,
  });
}

/** Transfers a claim to another worker. Returns null if the fence no longer matches. */
export async function takeOver<Tx>(
  database: Database<Tx>,
  { fence, worker, leaseMs, now }: TakeRequest,
): Promise<ClaimedDelivery | null> {
  if (!isDeliveryId(fence.id)) return null;
  const { take, eventOfDelivery } = database.sql;
  const id = BigInt(fence.id);
  const args = [id, fence.claimedBy, fence.claimedAt, worker, microseconds(leaseMs), now ?? null];
  const [rows, events] = await database.write([{ sql: take, args }, { sql: eventOfDelivery, args: [id] }]);
  const [taken] = claimedOf(rows!, events!, worker);
  if (taken === undefined) return null;
  if (now === undefined) database.leases.claimed(taken.fence, leaseMs);
  return taken;
}

/** Rows that were claimable when they were read. */
export interface Claimable {
  /** When they were read; null if the lease statement uses its own clock. */
  readonly at: Instant | null;
  readonly rows: readonly ClaimableRow[];
}

/** A claimable row and the lease it would get. */
export interface ClaimableRow {
  readonly id: string;
  readonly eventId: string;
  readonly leaseMs: number;
}

/** The candidates up to the one that brings their payloads to `maxBytes`. */
export function withinBytes<T extends { readonly bytes: number }>(rows: readonly T[], maxBytes: number): T[] {
  let count = 0;
  for (let total = 0; count < rows.length && total < maxBytes; count++) total += rows[count]!.bytes;
  return rows.slice(0, count);
}

/** Adds each receiver's lease duration to its candidates. */
export function withLeases({ at, rows }: Candidates, receivers: readonly ClaimedReceiver[]): Claimable {
  return {
    at,
    rows: rows.map(({ id, eventId, receiver }) => ({ id, eventId, leaseMs: receivers[receiver]!.leaseMs })),
  };
}

function leaseStatements({ select, take }: Lease, args: Statement["args"]): Statement[] {
  return [{ sql: select, args }, { sql: take, args }];
}

/** The parts of a claim that differ between due, named and ordered deliveries. */
export interface ClaimStrategy {
  /** Finds candidates. `taken` holds the rows claimed in earlier rounds. */
  readonly findCandidates: (
    read: (statement: Statement) => Promise<readonly Row[]>,
    taken: readonly ClaimedDelivery[],
  ) => Promise<Claimable>;
  /** Builds the statements that lease the candidates and return the rows they got. */
  readonly lease: (ids: string, leaseMs: number, seenAt: Instant | null) => readonly Statement[];
  readonly worker: string;
  readonly receivers: readonly ClaimedReceiver[];
  /** A test's clock. When set, commits do not renew these leases. */
  readonly now: Instant | null;
}

/**
 * Finds candidates and leases them. Finding is a read, so an empty poll never takes the write lock. Candidates lost to
 * another worker are replaced in a further round: searching under the lock would hold it across an `await`.
 */
export async function claimWith<Tx>(
  database: Database<Tx>,
  within: SqliteTransaction<unknown> | undefined,
  request: ClaimStrategy,
): Promise<ClaimedDelivery[]> {
  if (within) await database.renewOwnClaims(within, request.now);
  const read: Read = within ? async (query) => (await within.run([query]))[0]! : (query) => database.read(query);
  const write: Write = (statements) => within ? within.run(statements) : database.write(statements, { isClaim: true });
  let claimed: ClaimedDelivery[] = [];
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const claimable = await request.findCandidates(read, claimed);
    if (claimable.rows.length === 0) break;
    const leased = await lease(database, read, write, request, claimable);
    claimed = claimed.concat(leased);
    if (leased.length === claimable.rows.length) break;
  }
  return claimed;
}

type Read = (statement: Statement) => Promise<Row[]>;
type Write = (statements: readonly Statement[]) => Promise<Row[][]>;

async function lease<Tx>(
  database: Database<Tx>,
  read: Read,
  write: Write,
  request: ClaimStrategy,
  { at, rows }: Claimable,
): Promise<ClaimedDelivery[]> {
  const byLease = Map.groupBy(rows, ({ leaseMs }) => leaseMs);
  const leases = [...byLease].flatMap(([leaseMs, group]) => request.lease(idsText(group.map(idOf)), leaseMs, at));
  const eventIds = JSON.stringify([...new Set(rows.map(({ eventId }) => eventId))]);
  const eventsQuery = { sql: database.sql.eventsById, args: [eventIds] };
  // Payloads can exceed a server's reply cap, and only a read can be paged. Reading first spends no lease time on it.
  const prefetched = database.location?.kind === "remote" ? await read(eventsQuery) : undefined;
  const results = await write(prefetched ? leases : [...leases, eventsQuery]);
  const events = prefetched ?? results.pop()!;
  const claimed = claimedOf(results.flat(), events, request.worker);
  if (request.now === null) trackLeases(database, claimed, request.receivers);
  return claimed;
}

function idOf({ id }: ClaimableRow): string {
  return id;
}

/** Registers the leases, so that this process's commits renew them. */
function trackLeases<Tx>(
  { leases }: Database<Tx>,
  claimed: readonly ClaimedDelivery[],
  receivers: readonly ClaimedReceiver[],
): void {
  const leaseMs = new Map(receivers.map((receiver) => [receiver.key, receiver.leaseMs]));
  for (const { fence, receiverKey } of claimed) leases.claimed(fence, leaseMs.get(receiverKey)!);
}
