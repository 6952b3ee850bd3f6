import { DatabaseUnreachable } from "../../../mod.ts";
import { type Backend, backendOf } from "../../../src/storage/contract/backend.ts";
import { systemClock } from "../../../src/util/clock.ts";
import { applicationStorage } from "../../support/application_storage.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { freshMysqlDatabase, queryOnce } from "../../support/mysql.ts";
import { startProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { BackendName } from "../backends.ts";
import { readState } from "../database_state.ts";
import { checkInvariants, formatViolations } from "../checker.ts";
import { type DirectSql, directSqlIn, Ledger } from "../ledger.ts";
import { type Fault, Gate } from "./gate.ts";
import { checkMessages } from "./messages.ts";
import { gatedWorkload } from "./gated_workload.ts";
import { expectations, LEASE_MS, SECTIONS, Workload } from "./workload.ts";
import { monitorQueries } from "../../../src/operations/monitor/queries.ts";

/** A fault at a point of a section. */
export interface Injection {
  readonly section: string;
  /** Such as `before settle 2`. */
  readonly point: string;
  readonly fault: Fault;
}

const AHEAD_MS = LEASE_MS + expectations.longestWaitMs + 100;
const NEW_DATABASE = { Postgres: freshDatabase, libSQL: temporaryFile, MySQL: freshMysqlDatabase };

/** Injects faults into one database in turn, clearing the tables between them. */
export class Explorer implements AsyncDisposable {
  readonly #kind: BackendName;
  readonly #url: string;
  readonly #beside: DirectSql;
  /** Recovers the work left by a fault. Its clock runs ahead, so every lease has expired. */
  readonly #finisher: Workload;
  readonly #stack: AsyncDisposableStack;

  private constructor(kind: BackendName, url: string, storage: Backend, stack: AsyncDisposableStack) {
    this.#kind = kind;
    this.#url = url;
    this.#stack = stack;
    this.#beside = directSqlIn(storage);
    const clock = { ...systemClock, now: () => BigInt(Date.now() + AHEAD_MS) * 1000n };
    const begin = () => Promise.reject(new Error("The recovery process must not fire events"));
    this.#finisher = new Workload({ storage, direct: storage, begin, clock });
  }

  static async open(kind: BackendName): Promise<Explorer> {
    await using stack = new AsyncDisposableStack();
    const { url } = stack.use(await NEW_DATABASE[kind]());
    const storage = await applicationStorage(url);
    stack.defer(() => storage.close());
    await storage.migrate();
    // MySQL's storage refuses DDL in its transactions.
    const query = kind === "MySQL" && { query: (sql: string) => queryOnce(url, sql) };
    await new Ledger({ ...directSqlIn(storage), ...query }).create();
    return new Explorer(kind, url, storage, stack.move());
  }

  /** Lists a section's injection points in order, by running it without a fault. */
  async pointsOf(section: string): Promise<readonly string[]> {
    const gate = new Gate();
    {
      await using gated = await gatedWorkload(this.#kind, this.#url, gate);
      await SECTIONS[section]!(gated.workload);
    }
    const wrong = await this.#finish(section);
    if (wrong.length > 0) throw new Error(`Section ${section} fails without any fault:\n${wrong.join("\n")}`);
    return gate.passed;
  }

  /** Injects a fault, runs recovery, and reports the violations. Concurrent statements can reorder and miss the point. */
  async strike(strike: Injection): Promise<Struck> {
    const { section, point, fault } = strike;
    const { wasInjected, wrong } = fault === "kill" ? await this.#kill(strike) : await this.#cut(strike);
    const all = [...wrong, ...await this.#finish(section)];
    return { wasInjected, wrong: all.map((what) => `${fault} ${point} in ${section}: ${what}`) };
  }

  async #kill({ section, point }: Injection): Promise<Struck> {
    await using killed = startProcess(new URL("./killed_process.ts", import.meta.url), {
      args: [this.#kind, section, point],
      env: { DATABASE_URL: this.#url },
    });
    const { signal, code } = await killed.exited;
    const wrong = signal === "SIGKILL" || code === 0
      ? []
      : [`the process exited with code ${code}: ${killed.stderr.join("\n")}`];
    return { wasInjected: signal === "SIGKILL", wrong };
  }

  async #cut({ section, point }: Injection): Promise<Struck> {
    const gate = new Gate(point, "cut");
    const wrong: string[] = [];
    await using gated = await gatedWorkload(this.#kind, this.#url, gate);
    const { workload } = gated;
    await SECTIONS[section]!(workload).catch((error) => {
      if (!(error instanceof DatabaseUnreachable)) wrong.push(`the caller got ${error?.stack ?? error}`);
    });
    await workload.outbox.close();
    const { query, table, textType } = this.#beside;
    const rows = await query(`select cast(id as ${textType}) as id from ${table("events")}`);
    const there = new Set(rows.map(({ id }) => id));
    for (const [id, isThere] of workload.said) {
      if (there.has(id) !== isThere) {
        wrong.push(
          `event ${id} ${isThere ? "is missing after a reported commit" : "exists after a reported rollback"}`,
        );
      }
    }
    return { wasInjected: gate.wasInjected, wrong };
  }

  /** Delivers the remaining work, checks the invariants and clears the tables. */
  async #finish(section: string): Promise<readonly string[]> {
    const finisher = this.#finisher;
    const { storage } = finisher.outbox;
    // The server may still be running the dead process's last statement.
    const isDrained = async () => {
      await finisher.deliver();
      const { owed, scheduled } = await backendOf(storage).queries(monitorQueries).health();
      return owed + scheduled === 0;
    };
    await waitFor(isDrained, { what: "the backlog to drain" }).catch(() => {});
    if (section === "consume") await finisher.reading.finish();
    if (section === "prune" || section === "deduplicate") await finisher.prune();
    const account = await readState(finisher.outbox, this.#beside, { leaseAndPollMs: AHEAD_MS });
    const unpaid = account.rows.filter(({ status }) => status !== "succeeded")
      .map(({ id, receiver, status }) => `delivery ${id} (${receiver}) is still ${status}`);
    const ofMessages = section === "consume" ? checkMessages(account.effects) : [];
    const { table, query } = this.#beside;
    const tables = [
      "events",
      "deliveries",
      "inbox",
      "ranks",
      "dead_messages",
      ...this.#beside.hasHistory ? ["history", "ordered_turns"] : [],
      ...this.#kind === "MySQL" ? ["dedupe_keys", "locks", "ordered_turns"] : [],
    ];
    for (const name of tables) await query(`delete from ${table(name)}`);
    await finisher.ledger.clear();
    return [...formatViolations(checkInvariants(account, expectations)), ...unpaid, ...ofMessages];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#finisher.outbox.close();
    await this.#stack.disposeAsync();
  }
}

interface Struck {
  readonly wasInjected: boolean;
  readonly wrong: readonly string[];
}
