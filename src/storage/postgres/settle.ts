import { realSleep } from "../../util/clock.ts";
import type { Instant } from "../../util/instant.ts";
import type { Answer, Fence, FencedSettlement } from "../settlement.ts";
import { byClaim, columnsOf, delayStartOf, isForgotten, oncePerRow } from "../shared/settle.ts";
import type { Renewal } from "../storage.ts";
import type { Parameter, Row, Run, Statement } from "./drivers/client.ts";
import { storable } from "./connection/encoding.ts";
import { isStatementError } from "./drivers/errors.ts";
import { stamp, stampOrNull } from "./rows.ts";
import type { Statements } from "./statements/statements.ts";

/** Delays between retries of locked rows; a concurrent claim locks rows briefly while checking them. */
const RESEND_MS: readonly number[] = [1, 5, 20];

/** Records settlements, retrying those whose rows are locked. */
export async function settle(
  run: Run,
  statements: Statements,
  settlements: readonly FencedSettlement[],
  now: Instant | undefined,
): Promise<Answer[]> {
  const results = await settleOnce(run, statements, settlements, now);
  for (const pause of RESEND_MS) {
    const busy = [...results.keys()].filter((index) => results[index] === "busy");
    if (busy.length === 0) break;
    await realSleep(pause);
    const again = await settleOnce(run, statements, busy.map((index) => settlements[index]!), now);
    busy.forEach((index, position) => results[index] = again[position]!);
  }
  return results;
}

/** Uses one statement. If the server rejects it, writes one by one so that a bad settlement cannot block the rest. */
async function settleOnce(
  run: Run,
  statements: Statements,
  settlements: readonly FencedSettlement[],
  now: Instant | undefined,
): Promise<Answer[]> {
  const together = (batch: readonly FencedSettlement[]): Promise<Answer[]> => {
    return areUniformSuccesses(batch)
      ? succeedTogether(run, statements, batch, now)
      : settleTogether(run, statements, statements.settle, batch, now);
  };
  try {
    return await together(settlements);
  } catch (error) {
    if (!isStatementError(error)) throw error;
  }
  const results: Answer[] = [];
  const rejections: unknown[] = [];
  for (const settlement of settlements) {
    try {
      results.push(...await together([settlement]));
    } catch (error) {
      if (!isStatementError(error)) throw error;
      rejections.push(error);
    }
  }
  // Throw last, so that the valid settlements are already recorded when the caller retries.
  if (rejections.length > 0) throw rejections[0];
  return results;
}

/** Whether all settlements are successes, and either all or none go to `history`. */
function areUniformSuccesses(settlements: readonly FencedSettlement[]): boolean {
  const forgotten = settlements.filter(isForgotten).length;
  return (forgotten === 0 || forgotten === settlements.length) &&
    settlements.every(({ settlement }) => settlement.kind === "succeeded");
}

/**
 * Records settlements, at least one of them a success, whose rows this transaction has locked. Sends the statement
 * synchronously, so that COMMIT can be pipelined behind it. Raises 22012 unless every row still matches its fence.
 */
export function settleLocked(
  run: Run,
  statements: Statements,
  settlements: readonly FencedSettlement[],
): ReturnType<Run> {
  if (!areUniformSuccesses(settlements)) {
    return run(statements.settleBatch, settlementParameters(settlements, delayStartOf(settlements)));
  }
  const fences = settlements.map(({ fence }) => fence);
  const isKept = !isForgotten(settlements[0]!);
  return fences.length === 1
    ? run(isKept ? statements.succeedWithin : statements.forgetWithin, fenceParameters(fences[0]!))
    : run(isKept ? statements.succeedBatch : statements.forgetBatch, batchParameters(fences));
}

/** Adapts the settlements' error texts to the database's encoding. */
export async function storableSettlements(
  run: Run,
  statements: Statements,
  fenced: readonly FencedSettlement[],
): Promise<readonly FencedSettlement[]> {
  const settlements = await storable(run, statements, fenced.map(({ settlement }) => settlement));
  return fenced.map(({ fence }, index) => ({ fence, settlement: settlements[index]! }));
}

/** Records settlements with the given statement and returns the result of each. */
export async function settleTogether(
  run: Run,
  statements: Statements,
  statement: Statement,
  settlements: readonly FencedSettlement[],
  now: Instant | undefined,
): Promise<Answer[]> {
  return await inRounds(await storableSettlements(run, statements, settlements), async (round) => {
    const missed = await run(statement, settlementParameters(round, now));
    return await resultsOf(run, statements.classify, round, missed);
  });
}

/** Records successes. Either all or none of them must be destined for `history`. */
async function succeedTogether(
  run: Run,
  { succeed, forgetSucceeded, classify }: Statements,
  settlements: readonly FencedSettlement[],
  now: Instant | undefined,
): Promise<Answer[]> {
  return await inRounds(settlements, async (round) => {
    const claims = claimsOf(round.map(({ fence }) => fence));
    const missed = round.some(isForgotten)
      ? await run(forgetSucceeded, [claims])
      : await run(succeed, [claims, stampOrNull(now)]);
    return await resultsOf(run, classify, round, missed);
  });
}

async function inRounds(
  settlements: readonly FencedSettlement[],
  record: (round: readonly FencedSettlement[]) => Promise<Answer[]>,
): Promise<Answer[]> {
  const rounds = oncePerRow(settlements);
  if (rounds.length === 1) return await record(settlements);
  const results = new Map<FencedSettlement, Answer>();
  for (const round of rounds) {
    for (const [index, result] of (await record(round)).entries()) results.set(round[index]!, result);
  }
  return settlements.map((settlement) => results.get(settlement)!);
}

/** Fences as `succeed` reads them. */
function claimsOf(fences: readonly Fence[]): string {
  const claims = byClaim(fences);
  return JSON.stringify(claims.map(({ claimedBy, claimedAt, ids }) => ({ w: claimedBy, c: stamp(claimedAt), i: ids })));
}

/** Classifies each settlement, given the ids that were not recorded. */
async function resultsOf(
  run: Run,
  classify: Statement,
  settlements: readonly FencedSettlement[],
  missed: readonly Row[],
): Promise<Answer[]> {
  if (missed.length === 0) return settlements.map(() => "applied");
  const ids = new Set(missed.map(([id]) => String(id)));
  const left = settlements.filter(({ fence }) => ids.has(fence.id));
  const classified = await run(classify, [JSON.stringify(left.map(rowOf))]);
  const results = new Map(classified.map(([id, result]) => [String(id), result as Answer]));
  return settlements.map(({ fence }) => results.get(fence.id) ?? "applied");
}

/** Renewals as `renew` reads them. */
export function renewalsOf(renewals: readonly Renewal[]): string {
  return JSON.stringify(
    renewals.map(({ fence, leaseMs, parked }) => ({ ...fenceOf(fence), ms: leaseMs, p: parked ?? false })),
  );
}

/** Settlements as the statements take them. */
function settlementParameters(
  settlements: readonly FencedSettlement[],
  now: Instant | undefined,
): Parameter[] {
  return [JSON.stringify(settlements.map(rowOf)), stampOrNull(now)];
}

/** The fences of a batch, and how many there are. */
export function batchParameters(fences: readonly Fence[]): Parameter[] {
  return [claimsOf(fences), fences.length];
}

/** A fence as three parameters. */
export function fenceParameters(fence: Fence): Parameter[] {
  return [fence.id, fence.claimedBy, stamp(fence.claimedAt)];
}

/** The other columns of a statement that begins with `allHeld`, or undefined if a claim was lost. */
export function ifHeld([row]: readonly Row[]): Row | undefined {
  const [allHeld, ...columns] = row!;
  return allHeld === "true" ? columns : undefined;
}

function fenceOf({ id, claimedBy, claimedAt }: Fence): { i: string; w: string; c: string } {
  return { i: id, w: claimedBy, c: stamp(claimedAt) };
}

/** Omits nulls: nearly all settlements are successes, which need few fields. */
function rowOf({ fence, settlement }: FencedSettlement): Record<string, unknown> {
  const { status, attempts, delayMs, dueAt, error, completes } = columnsOf(settlement);
  return {
    ...fenceOf(fence),
    st: status ?? undefined,
    n: attempts,
    ms: delayMs ?? undefined,
    du: stampOrNull(dueAt) ?? undefined,
    err: wellFormed(error) ?? undefined,
    f: completes,
    x: isForgotten({ settlement }) || undefined,
    h: "failure" in settlement ? settlement.failure : undefined,
  };
}

/** Removes characters that Postgres rejects, so that an error text cannot prevent recording the outcome. */
function wellFormed(error: string | null): string | null {
  return error === null ? null : error.replaceAll("\0", "").toWellFormed();
}
