/**
 * Asks three questions about an incident:
 *
 * 1. Did healthy work use an attempt, die, or repeat without a crash?
 * 2. Did one receiver hold up another?
 * 3. When due work waited for over two minutes, did the log and `check` name the true cause?
 * @module
 */
import type { Production } from "./production.ts";
import { TRANSACTIONAL } from "./shop.ts";
import { type Call, isBad, isDone, type Order, type Work } from "./world.ts";

const LEASE_MS = 60_000;
/** Work starts within this time, once nothing stands in its way. */
const PROMPT_MS = 60_000;
export const LONG_WAIT_MS = 120_000;
const ASK_AGAIN_MS = 300_000;
/** Diagnoses that are true of no incident: a relay always runs, and no row is at fault. */
const FALSE_CAUSE = /W003|W006|is stalled/;

/** The truth about an incident. */
export interface Truth {
  /** The work that has to wait until the incident ends. By default none. */
  readonly stops?: (work: Work) => boolean;
  /** Whether the database may reject new orders. */
  readonly stopsOrders?: boolean;
  /** Whether `deliverTask` rejects instead of waiting to record an outcome. That task then runs again. */
  readonly rejectsTasks?: boolean;
  /** What one warning or error in the log, and one finding, must say of a long wait. */
  readonly cause?: RegExp;
}

interface Stored {
  readonly name: string;
  readonly isHealthy: boolean;
  readonly status: string;
  readonly attempts: number;
  readonly error: unknown;
}

export class Checker {
  readonly production: Production;
  readonly truth: Truth;
  readonly log: readonly string[];
  /** How often the third question came up. */
  longWaits = 0;
  /** What `check` last printed. */
  findings: readonly string[] = [];
  readonly #examples = new Map<string, string[]>();
  #askedAt = -Infinity;

  /** @param log grows as the processes log warnings and errors */
  constructor(production: Production, truth: Truth, log: readonly string[]) {
    this.production = production;
    this.truth = truth;
    this.log = log;
  }

  get violations(): string[] {
    return [...this.#examples].map(([kind, all]) => `${kind} (${all.length} ×): ${all[0]}`);
  }

  report(kind: string, example: string): void {
    this.#examples.set(kind, [...this.#examples.get(kind) ?? [], example]);
  }

  /** Asks the third question, if it has come up, and returns whether it did. Call this while the incident lasts. */
  async watch(): Promise<boolean> {
    if (Date.now() - this.#askedAt < ASK_AGAIN_MS) return false;
    const isWaiting = (work: Work): boolean => work.calls.every(({ state }) => state === "threw");
    const waiting = this.production.world.work.filter(isWaiting);
    if (!waiting.some((work) => Date.now() - claimableAt(work) > LONG_WAIT_MS)) return false;
    this.#askedAt = Date.now();
    this.longWaits++;
    const log = [...this.log];
    this.findings = await this.production.check();
    for (const [source, lines] of Object.entries({ log, check: this.findings })) {
      if (!lines.some((line) => this.truth.cause?.test(line))) {
        this.report(`3. the ${source} did not name the cause`, [...new Set(lines)].slice(-3).join(" | ") || "silence");
      }
      const wrong = lines.find((line) => FALSE_CAUSE.test(line));
      if (wrong) this.report(`3. the ${source} named a false cause`, wrong);
    }
    return true;
  }

  /** Whether everything is done and recorded. */
  async isSettled(): Promise<boolean> {
    return this.production.world.work.every(isDone) && (await this.#stored()).every(isSuccess);
  }

  /** Asks the first two questions, once the shop has had time to recover from an incident that ended at `endedAt`. */
  async conclude(endedAt: number): Promise<void> {
    await this.#findHarm();
    this.#findDelays(endedAt);
    for (const { of, error } of this.production.world.failures) {
      if (of === "worker" || !this.truth.stopsOrders) this.report(`failed ${of}`, String(error));
    }
  }

  async #findHarm(): Promise<void> {
    const { world, database } = this.production;
    for (const row of await this.#stored()) {
      const example = `${row.name}, after ${row.attempts} attempts: ${row.error}`;
      if (!isSuccess(row)) this.report(`1. work was left ${row.status}`, example);
      else if (row.isHealthy && row.attempts > 1) this.report("1. healthy work used an attempt", example);
    }
    const entries = Map.groupBy(
      await database.query("select * from entries"),
      (row) => `${row.order_id} ${row.handler}`,
    );
    const isFinal = ({ process, isRejectedTask }: Call): boolean =>
      process.killedAt === undefined && !(isRejectedTask && this.truth.rejectsTasks);
    for (const work of world.work.filter(isDone)) {
      // A transaction that rolled back has done nothing, and a crash can lose the record of any other success.
      const times = TRANSACTIONAL.includes(work.handler)
        ? entries.get(`${work.order.id} ${work.handler}`)?.length ?? 0
        : work.calls.filter(({ state }) => state === "returned").slice(0, -1).filter(isFinal).length + 1;
      if (times !== 1) this.report("1. work did not happen once", `${nameOf(work)}, ${times} times: ${callsOf(work)}`);
    }
  }

  #findDelays(endedAt: number): void {
    const { stops } = this.truth;
    const { work: all, kills } = this.production.world;
    for (const work of all) {
      const startedAt = work.calls.find(({ state }) => state === "returned")?.startedAt ?? Date.now();
      const isStopped = stops?.(work);
      // A killed relay may have held this delivery, or an earlier one of its key, without having started it.
      const isOrdered = work.handler === "sync" || work.handler === "publish";
      const lapses = kills.filter((at) => at < startedAt && (isOrdered || at >= work.dueAt)).map((at) => at + LEASE_MS);
      const freeAt = Math.max(work.dueAt, ...lapses, isStopped ? endedAt : 0);
      if (startedAt - freeAt <= PROMPT_MS) continue;
      const example = `${nameOf(work)}, for ${Math.round((startedAt - freeAt) / 1000)} s`;
      this.report(isStopped ? "2. work still waited after the repair" : "2. unrelated work was held up", example);
    }
  }

  /** The rows of this incident's deliveries and messages. */
  async #stored(): Promise<Stored[]> {
    const { world, database: { query, tables } } = this.production;
    const ids = new Set(world.work.map(({ order }) => order.id));
    const rows = await query(`
      select payload, receiver_key as handler, status, attempts, last_error
      from ${tables.deliveries} join ${tables.events} fired on fired.id = event_id
      union all
      select payload, consumer, status, attempts, last_error
      from ${tables.inbox} join ${tables.events} fired on cast(fired.id as char(36)) = message_id`);
    return rows.flatMap(({ payload, handler, status, attempts, last_error: error }) => {
      const { id, fails, crashes }: Order = typeof payload === "string" ? JSON.parse(payload) : payload;
      const [name, isHealthy] = [`${handler} of order ${id}`, handler !== (fails ?? crashes)];
      return ids.has(id) ? [{ name, isHealthy, status: String(status), attempts: Number(attempts), error }] : [];
    });
  }
}

/** Work is not due while a killed process has its lease, or between retries that are its own fault. */
function claimableAt(work: Work): number {
  const { dueAt, calls } = work;
  const retries = isBad(work) ? calls.map(({ startedAt }) => startedAt) : [];
  return Math.max(dueAt, ...retries, ...calls.map(({ process }) => (process.killedAt ?? -Infinity) + LEASE_MS));
}

function isSuccess({ status }: Stored): boolean {
  return status === "succeeded" || status === "processed";
}

function nameOf({ handler, order }: Work): string {
  return `${handler} of order ${order.id}`;
}

/** The times show whether a repeat followed a lapsed lease or a race. */
function callsOf({ calls, dueAt }: Work): string {
  const processes = [...new Set(calls.map(({ process }) => process))];
  return calls.map(({ process, startedAt, state }) =>
    `process ${processes.indexOf(process) + 1} started after ${startedAt - dueAt} ms (${state})`
  ).join(", ");
}
