import type { BackendName } from "../backends.ts";
import { Random } from "../random.ts";
import { Explorer, type Injection } from "./explorer.ts";
import { MYSQL_WRITES } from "./gated_mysql.ts";
import { knownStatements } from "./statements.ts";
import { SECTIONS } from "./workload.ts";

/** Options of {@linkcode explore}. */
export interface ExploreOptions {
  /** Shuffles the faults. One fault per statement always comes first. */
  readonly seed: number;
  /** Maximum number of faults. Default: one per point. */
  readonly faults?: number;
  readonly onFault?: (done: number, of: number) => void;
}

/** The result of {@linkcode explore}. */
export interface Explored {
  /** Number of injection points, each before a statement or after its response. */
  readonly points: number;
  readonly kills: number;
  readonly cuts: number;
  /** Points that their run did not reach. Other points take their place. */
  readonly missed: number;
  readonly violations: readonly string[];
}

/** Statements that no section has to run, grouped by reason. */
const LEFT_OUT: Readonly<Record<string, readonly string[]>> = {
  "read-only queries": [
    "countReopen",
    "blocked",
    "nextMessage",
    "isJoined",
    "endedTransactions",
    "databaseId",
    "findLapsed",
    "findAnyEvent",
  ],
  "diagnostics that no delivery depends on": ["writeHeartbeat", "removeHeartbeat", "readHeartbeats"],
  "replaces claim when there are very many receivers": ["claimOfMany"],
  "autocommitted, for rows created before their receiver became ordered": ["assignOrderKeys"],
  "terminates stalled sessions and writes nothing": ["endStalled", "endStalledMessages"],
  "the insert of reopen, under the same lock": ["addMissing"],
  "runs only after an outage": ["releaseUnknown", "classify", "cancelBackend", "terminateBackend"],
  "the second step of a claim, only after a lease has lapsed": ["takeOverDeliveries", "takeOverMessages"],
  "runs only with a test clock": ["beginMessageAt"],
  "for transactions that are open for seconds, in their own commit": ["extend"],
  "they run where the succeed statements do, and leave no row to compare the ledger with": [
    "forgetSucceeded",
    "forgetWithin",
    "forgetBatch",
    "forgetAhead",
  ],
};

/** Databases used in parallel. Process startup dominates the run time. */
const WORKERS = 2;

/** Injects faults between statements, one fault per run. */
export async function explore(
  kind: BackendName,
  { seed, faults = Infinity, onFault }: ExploreOptions,
): Promise<Explored> {
  await using stack = new AsyncDisposableStack();
  const explorers = await Promise.all(Array.from({ length: WORKERS }, () => Explorer.open(kind)));
  for (const explorer of explorers) stack.use(explorer);

  const { first, more, unreached } = await survey(kind, explorers[0]!);
  const random = new Random(seed);
  const shuffled = (strikes: readonly Injection[]) =>
    strikes.map((strike) => ({ strike, at: random.next() })).sort((a, b) => a.at - b.at).map(({ strike }) => strike);
  const strikes = [...shuffled(first), ...shuffled(more)];
  const violations = unreached.map((name) => `No section runs the statement "${name}"`);
  const counts = { kills: 0, cuts: 0, missed: 0 };
  let next = 0;
  await Promise.all(explorers.map(async (explorer) => {
    while (next < strikes.length && next - counts.missed < faults) {
      const strike = strikes[next++]!;
      const { wasInjected, wrong } = await explorer.strike(strike);
      violations.push(...wrong);
      counts[wasInjected ? `${strike.fault}s` as const : "missed"]++;
      onFault?.(counts.kills + counts.cuts, Math.min(faults, strikes.length - counts.missed));
    }
  }));
  if (counts.missed > counts.kills + counts.cuts) violations.push(`Most points were missed: ${counts.missed}`);
  return { points: strikes.length, ...counts, violations };
}

/** Renewals run on a timer, and only these sections reliably last long enough for one. */
const RENEWED_IN: ReadonlyMap<string, string> = new Map([["renew", "renew"], ["renewMessages", "consume"]]);

interface Survey {
  /** One for each statement. */
  readonly first: readonly Injection[];
  /** The rest: one per pair of consecutive statements and fault kind. */
  readonly more: readonly Injection[];
  readonly unreached: readonly string[];
}

async function survey(kind: BackendName, explorer: Explorer): Promise<Survey> {
  const first = new Map<string, Injection>();
  const more = new Map<string, Injection>();
  for (const section of Object.keys(SECTIONS)) {
    // With one writer the ledger cannot be written while the caller's transaction is open.
    if (kind === "libSQL" && section.endsWith("Within")) continue;
    // Elsewhere a hand-over is a settlement and a claim, and nothing fires from SQL.
    if (kind !== "Postgres" && ["handOver", "intake"].includes(section)) continue;
    let before = "the start";
    for (const point of await explorer.pointsOf(section)) {
      const [phase, name] = point.split(" ") as [string, string];
      const lasting = RENEWED_IN.get(name);
      if (lasting !== undefined && (section !== lasting || !point.endsWith(" 1"))) continue;
      // A relay's other statements run on timers.
      if (section === "handOver" && name !== "handOver") continue;
      // Runs only when a settlement happens to race with a claim.
      if (name === "classify") continue;
      // A kill after a response equals a kill before the next statement. A file has no connection to cut.
      const kinds = [...phase === "before" ? ["kill"] as const : [], ...kind !== "libSQL" ? ["cut"] as const : []];
      for (const fault of kinds) {
        const strike = { section, point, fault };
        const pair = `${fault} ${phase} ${name} behind ${before}`;
        if (!first.has(name) && fault === (first.size % 2 === 0 ? "kill" : kinds.at(-1))) first.set(name, strike);
        else if (!more.has(pair)) more.set(pair, strike);
      }
      if (phase === "before") before = name;
    }
  }
  const required = kind === "MySQL" ? MYSQL_WRITES : knownStatements(kind).methods;
  const leftOut = Object.values(LEFT_OUT).flat();
  const unreached = required.filter((name) => !first.has(name) && !leftOut.includes(name));
  return { first: [...first.values()], more: [...more.values()], unreached };
}
