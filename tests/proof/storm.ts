import assert from "node:assert/strict";
import { exitCodes } from "../../src/cli/exit_codes.ts";

import { exitOf } from "../processes/e2e/deployment.ts";
import { RELAY_READY, type Runtime, type StartedProcess, startProcess } from "../support/processes.ts";
import { waitFor } from "../support/wait_for.ts";
import { readState } from "./database_state.ts";
import { claimWindow, expectations, FROZEN_MS, outbox as bind } from "./app.ts";
import type { BackendName } from "./backends.ts";
import { checkInvariants, formatViolations } from "./checker.ts";
import { checkContention, DEADLOCK_LINE } from "./contention.ts";
import { directSqlIn } from "./ledger.ts";
import { openMysqlStormDatabase } from "./mysql_storm_database.ts";
import { Random } from "./random.ts";
import { openStormDatabase } from "./storm_database.ts";
import { monitorQueries } from "../../src/operations/monitor/queries.ts";

/** Options of {@linkcode storm}. */
export interface StormOptions {
  readonly seed: number;
  /** The total number of kills, freezes and database faults. */
  readonly faults: number;
  /** Whether the processes share a `pg` pool with their storage. Only for Postgres. */
  readonly isOnPg?: boolean;
  readonly onFault?: (count: number) => void;
}

/** What happened in a storm. */
export interface Storm {
  readonly kills: number;
  readonly freezes: number;
  /** Database and network faults. */
  readonly troubles: number;
  /** How often the server was killed and restarted; MySQL only. */
  readonly crashes?: number;
  /** Deadlocks that receivers lost; MySQL only. */
  readonly deadlocks?: number;
  readonly events: number;
  readonly attempts: number;
  /** Attempts that began and were never recorded, since their process died or lost its claim. */
  readonly restartedAttempts: number;
  /** The violated invariants. */
  readonly violations: readonly string[];
}

const RUNTIMES: readonly Runtime[] = ["deno", "bun"];
/** Each relay's time zone and clock. MySQL has a relay for each, other backends for the first two. */
const ODDITIES = [
  { TZ: "Pacific/Kiritimati", PROOF_AHEAD_MS: "3600000" },
  { TZ: "America/St_Johns" },
  { TZ: "Asia/Tehran", PROOF_AHEAD_MS: "-3600000" },
];
/** A server crashes halfway through each run of this many faults. */
const FAULTS_PER_CRASH = 8;
const script = (name: string) => new URL(name, import.meta.url);

/** A supervised process. It restarts after a kill, or if the database was unavailable at startup. */
class Slot implements AsyncDisposable {
  readonly #start: () => StartedProcess;
  readonly #ready: string;
  readonly #started: StartedProcess[] = [];
  process: StartedProcess;
  /** Set while it is frozen. A timer thaws it, since the storm itself may wait for a lock that it holds. */
  #thaws: ReturnType<typeof setTimeout> | undefined;

  constructor(start: () => StartedProcess, ready: string) {
    this.#start = start;
    this.#ready = ready;
    this.process = this.#begin();
  }

  #begin(): StartedProcess {
    const started = this.#start();
    this.#started.push(started);
    started.exited.then(({ code }) => {
      if (code === exitCodes.unreachable && !this.#hasStarted(started)) this.process = this.#begin();
    });
    return started;
  }

  #hasStarted({ stdout, stderr }: StartedProcess): boolean {
    return [...stdout, ...stderr].some((line) => line.includes(this.#ready));
  }

  get isReady(): boolean {
    return this.#thaws === undefined && this.#hasStarted(this.process);
  }

  /** What this process and its predecessors have printed. */
  get stdout(): string[] {
    return this.#started.flatMap(({ stdout }) => stdout);
  }

  ready(): Promise<string> {
    return this.process.line(this.#ready);
  }

  async kill(): Promise<void> {
    this.process.kill("SIGKILL");
    await this.process.exited;
    this.process = this.#begin();
  }

  freeze(): void {
    this.process.kill("SIGSTOP");
    this.#thaws = setTimeout(() => {
      this.#thaws = undefined;
      this.process.kill("SIGCONT");
    }, FROZEN_MS);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearTimeout(this.#thaws);
    await this.process[Symbol.asyncDispose]();
  }
}

/**
 * Runs a producer and relays of both runtimes on one database. Every few attempts it kills a process, freezes one past
 * its lease, or disrupts the database. One relay's clock is an hour ahead, and each has a different time zone. Finally
 * it drains the backlog and checks the invariants. On MySQL, receivers also deadlock and the server crashes.
 */
export async function storm(kind: BackendName, { seed, faults, isOnPg, onFault }: StormOptions): Promise<Storm> {
  await using stack = new AsyncDisposableStack();
  const isMysql = kind === "MySQL";
  const database = stack.use(await (isMysql ? openMysqlStormDatabase() : openStormDatabase(kind)));
  const { storage, url, troubles: possible, crash } = database;
  const outbox = stack.use(bind(storage));
  const beside = directSqlIn(storage);

  const env = { DATABASE_URL: url, ...isOnPg && { PROOF_DRIVER: "pg" } };
  const relays = ODDITIES.slice(0, isMysql ? 3 : 2).map((oddity, i) => {
    const runtime = i === 0 ? "deno" : "bun";
    const args = [script(isOnPg ? "app_on_pg.ts" : "app.ts").pathname, "--batch-size", "10"];
    return stack.use(
      new Slot(
        () => startProcess(script("../../relay.ts"), { runtime, args, env: { ...env, ...oddity } }),
        RELAY_READY,
      ),
    );
  });
  const random = new Random(seed);
  // The number of restarts depends on timing, so they must not shift the sequence of faults.
  const restarts = new Random(random.below(2 ** 32));
  const firer = stack.use(
    new Slot(() => startProcess(script("firer.ts"), { runtime: restarts.pick(RUNTIMES), env }), "ready"),
  );
  const slots = [...relays, firer];
  await Promise.all(slots.map((slot) => slot.ready()));

  const begun = async () => {
    const [row] = await beside.query(`select count(*) as begun from ${beside.table("ledger_attempts")}`);
    return Number(row!.begun);
  };
  const deadlocks = () => relays.flatMap(({ stdout }) => stdout).filter((line) => line === DEADLOCK_LINE).length;
  const nextDeadlock = (seen = deadlocks()) =>
    waitFor(() => deadlocks() > seen, { what: "a deadlock between receivers" });
  let [kills, freezes, troubles, crashes] = [0, 0, 0, 0];
  for (let fault = 0; fault < faults; fault++) {
    const enough = await begun() + 1 + random.below(40);
    const goOn = async () => await begun() >= enough && slots.filter(({ isReady }) => isReady).length >= 2;
    const what = `${enough} attempts, before fault ${fault + 1} of seed ${seed}`;
    await waitFor(goOn, { what, everyMs: 3 });
    const victim = random.pick(slots.filter(({ isReady }) => isReady));
    const fate = random.below(4);
    if (fate === 0) {
      await possible[random.pick(Object.keys(possible))]!();
      troubles++;
    } else if (fate === 1) {
      victim.freeze();
      freezes++;
    } else {
      await victim.kill();
      kills++;
    }
    if (crash && (fault + 1) % FAULTS_PER_CRASH === FAULTS_PER_CRASH / 2) {
      // A new deadlock shows that transactions are running before the crash, and again after it.
      await nextDeadlock();
      await crash();
      crashes++;
      await nextDeadlock();
    }
    onFault?.(fault + 1);
  }

  const allReady = () => slots.every(({ isReady }) => isReady);
  await waitFor(allReady, { what: "all processes to be ready" }).catch((error) => {
    const said = slots.filter(({ isReady }) => !isReady).map(({ process }) => process.stderr.slice(-10).join("\n"));
    throw new Error(`${error.message}; output of the unready processes:\n${said.join("\n\n")}`);
  });
  firer.process.kill("SIGKILL");
  await firer.process.exited;
  const nothingOwed = async () => {
    const { owed, scheduled } = await storage.queries(monitorQueries).health();
    return owed + scheduled === 0;
  };
  // Ignore a timeout: the checker reports what is still owed.
  await waitFor(nothingOwed, { what: "the backlog to drain", everyMs: 50 }).catch(() => {});
  for (const { process } of relays) process.kill("SIGTERM");
  for (const { process } of relays) {
    assert.deepEqual(await exitOf(process), { code: 0, signal: null });
  }

  const account = await readState(outbox, beside, claimWindow);
  const unpaid = account.rows.filter(({ status }) => status !== "succeeded")
    .map(({ id, receiver, status }) => `delivery ${id} (${receiver}) is still ${status}`);
  const distinct = new Set(account.attempts.map(({ deliveryId, attempt }) => `${deliveryId} ${attempt}`));
  return {
    kills,
    freezes,
    troubles,
    ...isMysql && { crashes, deadlocks: deadlocks() },
    events: account.events.length,
    attempts: account.attempts.length,
    restartedAttempts: account.attempts.length - distinct.size,
    violations: [
      ...formatViolations(checkInvariants(account, expectations)),
      ...unpaid,
      ...isMysql ? await checkContention(beside, account.rows) : [],
    ],
  };
}
