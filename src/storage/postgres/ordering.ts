import { realSleep } from "../../util/clock.ts";
import { padToFlush, stamp, stampOrNull } from "./rows.ts";
import type { HandedOver, HandOverRequest } from "../hand_over.ts";
import type { ClaimedInOrder, ClaimOrderedRequest, Heads, OrderedReceiver } from "../ordered.ts";
import type { ClaimedDelivery } from "../records.ts";
import type { ClaimOnlyRequest } from "../storage.ts";
import { remainingAfter } from "../shared/claimed.ts";
import { isDeliveryId } from "../shared/keys.ts";
import { isForgotten } from "../shared/settle.ts";
import { nextOrderKeys } from "../sql/targets.ts";
import type { ClaimedTargets, ClaimTargetsRequest } from "../targets.ts";
import { claimedFrom, leasesOf, quotaParameters } from "./positional.ts";
import type { Parameter, Row, Run, Statement } from "./drivers/client.ts";
import type { Statements } from "./statements/statements.ts";

/** Delays between retries while another claim holds the receiver's turn. */
const RETRY_DELAYS_MS: readonly number[] = [1, 5, 20];

/** How many keys and not-yet-due rows `nextDueInOrder` scans. */
const SCAN_LIMITS = [1024, 64];

/** Claims the heads of ordering keys, and returns each receiver's next cursor. */
export async function claimOrdered(
  run: Run,
  statements: Statements,
  { worker, receivers, limit, maxBytes = Infinity, window, ignoreBackoff = false, now }: ClaimOrderedRequest,
): Promise<Heads> {
  if (receivers.length === 0 || limit < 1) return { rows: [], next: new Map() };
  const parametersFor = (taken: readonly ClaimedDelivery[]) => [
    padToFlush(receiversOf(receivers)),
    worker,
    limit - taken.length,
    stampOrNull(now),
    leasesOf(receivers),
    window,
    ignoreBackoff ? "true" : "false",
    String(remainingAfter({ limit, maxBytes }, taken).maxBytes),
  ];
  const { claimed, statuses } = await inTurn(run, statements, statements.claimOrdered, parametersFor, worker);
  const from = new Map(receivers.map(({ key, after }) => [key, after ?? ""]));
  // A receiver that missed its turn keeps its cursor.
  const next = statuses.map(({ key, turn, next }) => [key, turn === "had" ? next : from.get(key)!] as const);
  return { rows: claimed, next: new Map(next) };
}

/** Records successes and claims the next rows of their keys, in one statement. */
export async function handOver(
  run: Run,
  statements: Statements,
  { worker, successes, receivers, maxBytes, now }: HandOverRequest,
): Promise<HandedOver> {
  const fences = successes.map((one, n) => ({
    n,
    i: one.fence.id,
    c: stamp(one.fence.claimedAt),
    x: isForgotten(one),
  }));
  const rows = await run(statements.handOver, [
    padToFlush(JSON.stringify(fences)),
    worker,
    JSON.stringify(receivers.filter(({ blocksOnDead }) => blocksOnDead).map(({ key }) => key)),
    stampOrNull(now),
    leasesOf(receivers),
    String(maxBytes),
  ]);
  const missed = new Set(rows.filter(([id]) => id === null).map(([, n]) => Number(n)));
  return {
    recorded: successes.map((_, n) => !missed.has(n)),
    rows: claimedFrom(rows.filter(([id]) => id !== null), worker),
  };
}

/** Claims heads by target. */
export async function claimTargetsInOrder(
  run: Run,
  statements: Statements,
  request: ClaimTargetsRequest,
): Promise<ClaimedTargets> {
  const { worker, window, ignoreBackoff = false, maxBytes = Infinity } = request;
  const parameters = [...quotaParameters(request), window, String(ignoreBackoff), String(maxBytes)];
  const { claimed, statuses } = await inTurn(run, statements, statements.claimTargetsInOrder, () => parameters, worker);
  const { turn, next } = statuses[0]!;
  const [scanned, isCutShort] = turn === "had" ? JSON.parse(next!) : [[], true];
  return { rows: claimed, next: nextOrderKeys(request, scanned ?? [], isCutShort ?? false) };
}

/** Claims specific rows if they are next for their ordering key. */
export async function claimOnlyInOrder(
  run: Run,
  statements: Statements,
  { worker, receivers: all, ordered = [], only, now }: ClaimOnlyRequest,
): Promise<ClaimedDelivery[]> {
  const leases = new Map(all.map(({ key, leaseMs }) => [key, leaseMs]));
  const receivers = ordered.filter(({ key }) => leases.has(key)).map((one) => ({
    ...one,
    leaseMs: leases.get(one.key)!,
  }));
  const ids = "eventIds" in only ? only.eventIds : only.deliveryIds.filter(isDeliveryId);
  if (receivers.length === 0 || ids.length === 0) return [];
  const statement = "eventIds" in only ? statements.claimEventsInOrder : statements.claimDeliveriesInOrder;
  const parameters = [
    receiversOf(receivers),
    worker,
    JSON.stringify(ids),
    stampOrNull(now),
    leasesOf(receivers),
  ];
  return (await inTurn(run, statements, statement, () => parameters, worker)).claimed;
}

/** The status row that an ordered claim returns for each receiver. */
interface TurnStatus {
  readonly key: string;
  readonly turn: unknown;
  readonly next: string | null;
}

/** Runs a claim, and retries if a concurrent claim left it with nothing. */
async function inTurn(
  run: Run,
  { giveTurns }: Statements,
  statement: Statement,
  parametersFor: (taken: readonly ClaimedDelivery[]) => readonly Parameter[],
  worker: string,
): Promise<{ readonly claimed: ClaimedDelivery[]; readonly statuses: readonly TurnStatus[] }> {
  const claimed: ClaimedDelivery[] = [];
  for (let times = 0;; times++) {
    const rows = await run(statement, parametersFor(claimed));
    const statuses = rows.filter(([id]) => id === null).map(turnStatusOf);
    claimed.push(...claimedFrom(rows.filter(([id]) => id !== null), worker));
    const lacking = statuses.filter(({ turn }) => turn === "none").map(({ key }) => key);
    const ms = RETRY_DELAYS_MS[times];
    if (ms === undefined || statuses.every(({ turn }) => turn === "had")) return { claimed, statuses };
    // A receiver's first claim has to create its `ordered_turns` row.
    if (lacking.length > 0) await run(giveTurns, [JSON.stringify(lacking)]);
    else if (claimed.length > 0) return { claimed, statuses };
    else await realSleep(ms);
  }
}

function turnStatusOf([, turn, key, next]: Row): TurnStatus {
  return { key: String(key), turn, next: next === null ? null : String(next) };
}

/** The parameters of `nextDueInOrder`. */
export function dueParameters(receivers: readonly OrderedReceiver[], now: string | null): Parameter[] {
  const text = JSON.stringify(receivers.map(({ key, blocksOnDead }) => ({ k: key, b: blocksOnDead })));
  return [text, ...SCAN_LIMITS, now];
}

function receiversOf(receivers: readonly (ClaimedInOrder & { readonly leaseMs: number })[]): string {
  return JSON.stringify(
    receivers.map(({ key, after, blocksOnDead, keys = [], scanOnly }, index) => ({
      k: key,
      i: index,
      f: after,
      b: blocksOnDead,
      h: scanOnly ? null : keys,
    })),
  );
}
