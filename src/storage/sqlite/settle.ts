import type { Instant } from "../../util/instant.ts";
import type { Answer, Fence, FencedSettlement } from "../contract/settlement.ts";
import { byClaim, claimKey, isForgotten } from "../sql/settle.ts";
import type { Row, Statement } from "./drivers/client.ts";
import type { Database } from "./connection/database.ts";
import { CLAIMS, outcomeOf } from "./statements/settle.ts";
import type { Statements } from "./statements/statements.ts";

/** Runs statements, in a new or an open transaction. */
type Run = (statements: readonly Statement[]) => Promise<Row[][]>;

/** Settles deliveries in a new transaction. */
export async function settleAll<Tx>(
  database: Database<Tx>,
  settlements: readonly FencedSettlement[],
  now: Instant | null,
): Promise<Answer[]> {
  const read: Run = async ([statement]) => [await database.read(statement!)];
  return await settle(database, (statements) => database.write(statements), read, settlements, now);
}

/** Settles one delivery in an open transaction. */
export async function settleIn<Tx>(
  database: Database<Tx>,
  tx: { run: Run },
  settlement: FencedSettlement,
): Promise<Answer> {
  const [result] = await settleAllIn(database, tx, [settlement], null);
  return result!;
}

/** Settles deliveries in an open transaction. */
export async function settleAllIn<Tx>(
  database: Database<Tx>,
  tx: { run: Run },
  settlements: readonly FencedSettlement[],
  now: Instant | null,
): Promise<Answer[]> {
  const run: Run = (statements) => tx.run(statements);
  return await settle(database, run, run, settlements, now);
}

/** Writes all outcomes in one batch. A second read follows only if some claim no longer held its row. */
async function settle<Tx>(
  { sql, leases }: Database<Tx>,
  write: Run,
  read: Run,
  settlements: readonly FencedSettlement[],
  now: Instant | null,
): Promise<Answer[]> {
  if (settlements.length === 0) return [];
  const results = await write(statementsOf(sql, settlements, now));
  for (const { fence } of settlements) leases.ended(fence);
  const unheldKeys = new Set(sql.unheld.decode(results[0]!)[0]!.claimKeys);
  const hasOthers = settlements.some(({ settlement }) => settlement.kind !== "succeeded");
  const others = hasOthers ? sql.settle.decode(results.at(-1)!) : [];
  const cancelledIds = new Set(others.filter(({ status }) => status === "cancelled").map(({ id }) => id));
  const answerIfHeld = ({ fence, settlement }: FencedSettlement): Answer =>
    settlement.kind !== "cancelled" && cancelledIds.has(fence.id) ? "cancelled" : "applied";
  if (unheldKeys.size === 0) return settlements.map(answerIfHeld);

  const unheld = new Set(settlements.map(fenceOf).filter((fence) => unheldKeys.has(claimKey(fence))));
  const [rows] = await read([sql.classify.bind({ ids: Array.from(unheld, ({ id }) => id) })]);
  const lastClaims = new Map(sql.classify.decode(rows!).map((row) => [row.id, row]));
  return settlements.map((one) =>
    unheld.has(one.fence) ? whyUnheld(one.fence, lastClaims.get(one.fence.id)) : answerIfHeld(one)
  );
}

/** The first statement returns the claims that are no longer held. The others write, and `settle` comes last. */
function statementsOf(sql: Statements, settlements: readonly FencedSettlement[], now: Instant | null): Statement[] {
  const succeeded = settlements.filter(({ settlement }) => settlement.kind === "succeeded");
  const forgotten = succeeded.filter(isForgotten);
  const kept = succeeded.filter((one) => !isForgotten(one));
  const others = settlements.filter(({ settlement }) => settlement.kind !== "succeeded");
  const allClaims = encodeClaims(settlements);
  // Usually all succeeded, so the list is encoded only once.
  const claimsOf = (some: readonly FencedSettlement[]): string =>
    some.length === settlements.length ? allClaims : encodeClaims(some);

  const statements = [sql.unheld.bind({ claims: allClaims })];
  if (kept.length > 0) statements.push(sql.succeed.bind({ claims: claimsOf(kept), now }));
  if (forgotten.length > 0) statements.push(sql.forgetSucceeded.bind({ claims: claimsOf(forgotten) }));
  if (others.length > 0) statements.push(sql.settle.bind({ outcomes: others.map(outcomeOf), now }));
  return statements;
}

function encodeClaims(settlements: readonly FencedSettlement[]): string {
  return String(CLAIMS.encode(byClaim(settlements.map(fenceOf))));
}

function fenceOf({ fence }: FencedSettlement): Fence {
  return fence;
}

/** A row's last claim, which stays in the row after it is settled. */
interface LastClaim {
  readonly claimedBy: string | null;
  readonly claimedAt: Instant | null;
}

/**
 * Tells whether the row was deleted ("gone"), was settled under this very claim, as when a reply was lost ("already"),
 * or was taken from this claim ("lost").
 */
function whyUnheld(fence: Fence, last: LastClaim | undefined): Answer {
  if (last === undefined) return "gone";
  return last.claimedBy === fence.claimedBy && last.claimedAt === fence.claimedAt ? "already" : "lost";
}
