import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { fireAll, type Outbox } from "../../mod.ts";
import { Fired, idle, outboxAt } from "../contestants/owed.ts";
import { jobOf } from "../harness/job.ts";
import { openTables, type Tables } from "../harness/tables.ts";
import type { RelayReport, Sample } from "./sample.ts";

const child = fileURLToPath(new URL("./relay_child.ts", import.meta.url));
/** Events per transaction. */
const EVENTS_PER_TRANSACTION = 5;
/** Concurrent transactions. */
const CONCURRENCY = 4;

/** Fires at a fixed rate and takes samples, while a child process delivers and prunes. */
export class Load implements AsyncDisposable {
  rate: number;
  #fired = 0;
  #reported: RelayReport = { delivered: 0, latencyP99Ms: null, relayMegabytes: 0, heapMegabytes: 0 };
  #isOver = false;
  readonly #outbox: Outbox;
  readonly #tables: Tables;
  readonly #relay: ChildProcess;
  readonly #exited: Promise<unknown>;
  #firing: Promise<unknown> | undefined;
  /** Rejects when the relay exits or firing fails. */
  #failing: Promise<unknown> | undefined;

  private constructor(url: string, rate: number) {
    this.rate = rate;
    this.#outbox = outboxAt(url, idle, 1, { prune: false });
    this.#tables = openTables(url);
    const before = process.versions.bun ? ["run"] : ["run", "-A", "--no-check", "--quiet"];
    this.#relay = spawn(process.execPath, [...before, child, url], { stdio: ["ignore", "pipe", "inherit"] });
    this.#exited = once(this.#relay, "exit");
    createInterface({ input: this.#relay.stdout! }).on("line", (line) => this.#reported = JSON.parse(line));
  }

  /** Starts firing. */
  static async begin(url: string, rate: number): Promise<Load> {
    const load = new Load(url, rate);
    load.#firing = Promise.all(Array.from({ length: CONCURRENCY }, () => load.#fire()));
    const ended = load.#exited.then(() => Promise.reject(new Error("The relay exited")));
    load.#failing = Promise.race([load.#firing, ended]);
    // The next sample reports the failure.
    load.#failing.catch(() => {});
    // Exclude process startup from the measurement.
    while (load.#reported.delivered === 0) await Promise.race([sleep(100), load.#failing]);
    return load;
  }

  /** Yields one sample per second for the given duration. */
  async *samples(seconds: number): AsyncGenerator<Sample> {
    const beganAt = performance.now();
    let before = { fired: this.#fired, delivered: this.#reported.delivered };
    for (let at = 1; at <= seconds; at++) {
      await Promise.race([sleep(Math.max(0, beganAt + at * 1_000 - performance.now())), this.#failing]);
      const { delivered, latencyP99Ms, relayMegabytes, heapMegabytes } = this.#reported;
      const [bloat = 0, tableMegabytes = 0] = await this.#tables.numbers(
        `select sum(n_dead_tup), sum(pg_total_relation_size(relid)) / 1048576.0
         from pg_stat_user_tables where schemaname = 'owed'`,
      );
      const fired = this.#fired;
      yield {
        at,
        fired: fired - before.fired,
        delivered: delivered - before.delivered,
        owed: Math.max(0, fired - delivered),
        latencyP99Ms,
        relayMegabytes,
        heapMegabytes,
        bloat,
        tableMegabytes,
      };
      before = { fired, delivered };
    }
  }

  async #fire(): Promise<void> {
    let next = performance.now();
    while (!this.#isOver) {
      const late = performance.now() - next;
      if (late < 0) await sleep(-late);
      // Catch up by at most one second, so a stall does not cause a long burst.
      next = Math.max(next, performance.now() - 1_000) + (1_000 * EVENTS_PER_TRANSACTION * CONCURRENCY) / this.rate;
      const events = Array.from({ length: EVENTS_PER_TRANSACTION }, (_, i) => Fired(jobOf(this.#fired + i)));
      await this.#outbox.transaction((tx) => fireAll(tx, events));
      this.#fired += EVENTS_PER_TRANSACTION;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await this.#firing?.catch(() => {});
    this.#relay.kill("SIGTERM");
    await this.#exited;
    await this.#outbox.close();
    await this.#tables[Symbol.asyncDispose]();
  }
}
