/** The loop that every claim runs: search for candidates without a lock, then lease them under the write lock. */
import type { ClaimedDelivery } from "../contract/records.ts";
import type { Now } from "../sql/backend_queries/query.ts";
import type { ClaimedReceiver } from "../contract/backend.ts";
import type { Database } from "./connection/database.ts";
import type { Row, Statement } from "./drivers/client.ts";
import { type Candidate, claimedDeliveries, type LeasedDelivery } from "./statements/fragments/claimed.ts";
import type { SqliteStatement } from "./statements/statement.ts";
import type { SqliteTransaction } from "./transaction.ts";

/** After losing this many races to other workers, a claim returns the rows it has. */
const MAX_ROUNDS = 32;

/** Runs a query, in the claim's transaction if it has one. */
type Read = <Arguments, Result>(
  query: SqliteStatement<Arguments, Result>,
  args: NoInfer<Arguments>,
) => Promise<Result[]>;
type Write = (statements: readonly Statement[]) => Promise<Row[][]>;

/** What a search has found. */
export interface Found {
  readonly candidates: readonly Omit<Candidate, "bytes">[];
}

/** How candidates are leased. */
export interface Leasing<Result extends Found> {
  /** The statements that lease some of the candidates, all for the same duration. */
  bind(ids: readonly string[], leaseMs: number, found: Result): Statement[];
  /** Decodes the rows of all those statements. */
  decode(rows: readonly Row[]): LeasedDelivery[];
}

/** The parts of a claim that differ between due, named and ordered deliveries. */
export interface ClaimStrategy<Result extends Found> {
  readonly worker: string;
  readonly receivers: readonly ClaimedReceiver[];
  /** A test's clock. When it is set, commits do not renew these leases. */
  readonly now: Now;
  /** Finds candidates. `taken` holds the rows claimed in earlier rounds. */
  readonly search: (read: Read, taken: readonly ClaimedDelivery[]) => Promise<Result>;
  readonly leasing: Leasing<Result>;
}

/**
 * Finds candidates and leases them. If another worker leased some of them first, a further round looks for
 * replacements. Searching under the write lock would avoid that race, but would hold the lock across an `await`, and on
 * empty polls.
 */
export async function claimInRounds<Tx, Result extends Found>(
  database: Database<Tx>,
  within: SqliteTransaction<unknown> | undefined,
  strategy: ClaimStrategy<Result>,
): Promise<ClaimedDelivery[]> {
  const now = strategy.now ?? null;
  if (within) await database.renewOwnClaims(within, now);
  const read: Read = async (query, args) => {
    const bound = query.bind(args);
    return query.decode(within ? (await within.run([bound]))[0]! : await database.read(bound));
  };

  let claimed: ClaimedDelivery[] = [];
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const found = await strategy.search(read, claimed);
    if (found.candidates.length === 0) break;
    const findLapsed = (): Statement =>
      database.sql.findLapsed.bind({ ids: found.candidates.map(({ id }) => id), now });
    const write: Write = (statements) =>
      within ? within.run(statements) : database.write(statements, { isClaim: true, findLapsed });
    const leased = await lease(database, { read, write }, strategy, found);
    if (now === null) trackLeases(database, leased, strategy.receivers);
    claimed = claimed.concat(leased);
    if (leased.length === found.candidates.length) break;
  }
  return claimed;
}

/** Leases candidates in one write, and returns those that it got, with their events. */
async function lease<Tx, Result extends Found>(
  { sql: { eventsById }, location }: Database<Tx>,
  { read, write }: { read: Read; write: Write },
  { worker, receivers, leasing }: ClaimStrategy<Result>,
  found: Result,
): Promise<ClaimedDelivery[]> {
  const byDuration = Map.groupBy(found.candidates, ({ receiverIndex }) => receivers[receiverIndex]!.leaseMs);
  const leases = [...byDuration].flatMap(([leaseMs, group]) => leasing.bind(group.map(({ id }) => id), leaseMs, found));
  const eventIds = [...new Set(found.candidates.map(({ eventId }) => eventId))];
  // Payloads can exceed a server's limit on replies, and only a read can be split into pages. That read comes first, so
  // that it uses none of the lease's time.
  const prefetched = location?.kind === "remote" ? await read(eventsById, { eventIds }) : undefined;
  const results = await write(prefetched ? leases : [...leases, eventsById.bind({ eventIds })]);
  const events = prefetched ?? eventsById.decode(results.pop()!);
  return claimedDeliveries(leasing.decode(results.flat()), events, worker);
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
