/** Stops one storage call before each of its statements in turn, and runs a competing call at that point. */
import assert from "node:assert/strict";
import { createPool } from "mysql2";
import { callObserved } from "../../../src/storage/mysql/drivers/mysql2.ts";
import { mysqlStorage } from "../../../src/storage/mysql/mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { Given } from "../../suite/storage/given.ts";
import type { OpenDatabase } from "../../suite/storage/harness.ts";
import { mysqlUrl } from "../../support/mysql.ts";
import { waitFor } from "../../support/wait_for.ts";
import { mysqlBackend } from "../backends.ts";

/** One side of a race. */
export interface Contender {
  /** Resolves to whether it took effect. */
  run(storage: Backend): Promise<boolean>;
  /** Whether it may wait for the other's locks. */
  readonly waits?: boolean;
}

/** Two competing calls. Unless there is a `check`, exactly one must take effect. */
export interface Contest {
  readonly contenders: readonly [Contender, Contender];
  check?(results: readonly boolean[]): Promise<void> | void;
}

/** Prepares an empty database for a contest. */
export type Race = (given: Given) => Promise<Contest>;

/** Holds statements back from a given one on, and keeps their order. */
class StatementGate {
  #remaining = Infinity;
  #running = 0;
  #held: (() => void)[] = [];
  #onHold = () => {};

  /**
   * Resolves when the next `count` statements have ended and the following one is held. A running statement could wait
   * for the rival's lock, and the test would blame the rival.
   */
  closeAfter(count: number): Promise<void> {
    this.#remaining = count;
    return new Promise((resolve) => this.#onHold = resolve);
  }

  open(): void {
    this.#remaining = Infinity;
    for (const send of this.#held.splice(0)) send();
  }

  pass(send: (onEnd: () => void) => void): void {
    const start = () => {
      this.#running++;
      send(() => {
        this.#running--;
        this.#reportHold();
      });
    };
    if (this.#remaining-- > 0) return start();
    this.#held.push(start);
    this.#reportHold();
  }

  #reportHold(): void {
    if (this.#held.length > 0 && this.#running === 0) this.#onHold();
  }
}

/** A database with a second storage whose statements can be held. */
export class Interleaver implements AsyncDisposable {
  readonly #gate = new StatementGate();
  readonly #database: OpenDatabase;
  readonly #gated: Backend;
  readonly #name: string;

  private constructor(database: OpenDatabase, name: string) {
    this.#database = database;
    this.#name = name;
    const uri = Object.assign(new URL(mysqlUrl()), { pathname: `/${name}` }).href;
    this.#gated = backendOf(mysqlStorage((options) =>
      createPool({ uri, ...options }).on("connection", (connection) => {
        const { query } = connection;
        const gated = (...args: unknown[]) =>
          this.#gate.pass((onEnd) => callObserved((...all) => Reflect.apply(query, connection, all), args, onEnd));
        Object.assign(connection, { query: gated });
      })
    ));
  }

  static async open(): Promise<Interleaver> {
    const database = await mysqlBackend.open();
    const [row] = await database.query("select database() as name");
    return new Interleaver(database, String(row!.name));
  }

  /** Plays the race at every point of each contender. */
  async explore(race: Race): Promise<void> {
    for (const stopped of [0, 1]) {
      let statements = 0;
      while (await this.#play(race, stopped, statements)) statements++;
      assert.ok(statements > 0, "The contender sent no statement");
    }
  }

  /** Returns false if the contender ended before it could be stopped. */
  async #play(race: Race, stopped: number, statements: number): Promise<boolean> {
    await this.#database.clear();
    const { contenders, check = exactlyOne } = await race(new Given(this.#database, mysqlBackend.open));
    const rival = contenders[1 - stopped]!;
    const isHeld = this.#gate.closeAfter(statements).then(() => true);
    const calls = [contenders[stopped]!.run(this.#gated)];
    try {
      const wasStopped = await Promise.race([isHeld, calls[0]!.then(() => false)]);
      calls.push(rival.run(this.#database.storage));
      assert.ok(!await this.#isBlocked(calls[1]!) || rival.waits, "The rival waited for a lock");
      this.#gate.open();
      const results = await Promise.all(calls);
      await check(stopped === 0 ? results : results.toReversed());
      return wasStopped;
    } catch (cause) {
      throw new Error(`With contender ${stopped} stopped after ${statements} statements: ${cause}`, { cause });
    } finally {
      this.#gate.open();
      await Promise.allSettled(calls);
    }
  }

  /** Waits until the call ends or waits for a lock. */
  async #isBlocked(call: Promise<unknown>): Promise<boolean> {
    let hasEnded = false;
    call.catch(() => {}).then(() => hasEnded = true);
    const waits = `select 1 from performance_schema.data_locks
      where object_schema = '${this.#name}' and lock_status = 'WAITING'`;
    const state = async () => hasEnded ? "ended" : (await this.#database.query(waits)).length > 0 && "blocked";
    return await waitFor(state, { what: "the rival to end or wait", everyMs: 3 }) === "blocked";
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#gated.close();
    await this.#database[Symbol.asyncDispose]();
  }
}

function exactlyOne(results: readonly boolean[]): void {
  assert.equal(results.filter(Boolean).length, 1, `The contenders took effect: ${results.join(" and ")}`);
}

/** The same call on both sides. */
export function twice(contender: Contender): Contest {
  return { contenders: [contender, contender] };
}
