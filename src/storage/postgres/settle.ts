/** Chooses the statements that record outcomes, and retries them; the SQL is in `statements/settle.ts`. */
import { realSleep } from "../../util/clock.ts";
import type { Instant } from "../../util/instant.ts";
import type { Answer, FencedSettlement } from "../contract/settlement.ts";
import { delayStartOf, isForgotten, oncePerRow } from "../sql/settle.ts";
import type { Run } from "./drivers/client.ts";
import { storable } from "./connection/encoding.ts";
import { mayBeRowError } from "./drivers/errors.ts";
import type { SettlementException } from "./statements/settle.ts";
import { query } from "./statements/statement.ts";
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
    if (!mayBeRowError(error)) throw error;
  }
  const results: Answer[] = [];
  const rejections: unknown[] = [];
  for (const settlement of settlements) {
    try {
      results.push(...await together([settlement]));
    } catch (error) {
      if (!mayBeRowError(error)) throw error;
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
export async function settleLocked(
  run: Run,
  statements: Statements,
  settlements: readonly FencedSettlement[],
): Promise<Answer[]> {
  if (!areUniformSuccesses(settlements)) {
    const [row] = await query(run, statements.settleBatch, { settlements, now: delayStartOf(settlements) });
    return settlements.map(({ fence }) => row!.cancelledIds.includes(fence.id) ? "cancelled" : "applied");
  }
  const fences = settlements.map(({ fence }) => fence);
  const isKept = !isForgotten(settlements[0]!);
  await (fences.length === 1
    ? query(run, isKept ? statements.succeedWithin : statements.forgetWithin, fences[0]!)
    : query(run, isKept ? statements.succeedBatch : statements.forgetBatch, { fences, count: fences.length }));
  return settlements.map(() => "applied");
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
  statement: Statements["settle" | "settleWithin"],
  settlements: readonly FencedSettlement[],
  now: Instant | undefined,
): Promise<Answer[]> {
  return await inRounds(await storableSettlements(run, statements, settlements), async (round) => {
    const exceptions = await query(run, statement, { settlements: round, now });
    return await answersFor(run, statements, round, exceptions);
  });
}

/** Records successes. Either all or none of them must be destined for `history`. */
async function succeedTogether(
  run: Run,
  statements: Statements,
  settlements: readonly FencedSettlement[],
  now: Instant | undefined,
): Promise<Answer[]> {
  return await inRounds(settlements, async (round) => {
    const fences = round.map(({ fence }) => fence);
    const missed = round.some(isForgotten)
      ? await query(run, statements.forgetSucceeded, { fences })
      : await query(run, statements.succeed, { fences, now });
    return await answersFor(run, statements, round, missed);
  });
}

/** Records settlements so that no statement gets one row twice; see `oncePerRow`. */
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

/** Answers "applied" for each settlement, other than the exceptions. The database says why one was missed. */
async function answersFor(
  run: Run,
  { classify }: Statements,
  settlements: readonly FencedSettlement[],
  exceptions: readonly SettlementException[],
): Promise<Answer[]> {
  if (exceptions.length === 0) return settlements.map(() => "applied");
  const missedIds = new Set(exceptions.filter(({ isCancelled }) => !isCancelled).map(({ id }) => id));
  const fences = settlements.map(({ fence }) => fence).filter(({ id }) => missedIds.has(id));
  const classified = fences.length === 0 ? [] : await query(run, classify, { fences });
  const answers = new Map(classified.map(({ id, answer }) => [id, answer]));
  for (const { id, isCancelled } of exceptions) if (isCancelled) answers.set(id, "cancelled");
  return settlements.map(({ fence }) => answers.get(fence.id) ?? "applied");
}
