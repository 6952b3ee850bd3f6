import { logger } from "../../util/log.ts";
import type { Backend } from "../contract/backend.ts";
import type { DatabaseFault, Workload } from "../contract/access.ts";

const log = logger(["storage"]);

/**
 * Looks for faults that give wrong results without an error: row-level security that hides rows, and sequences that
 * would hand out ids that are already in use. Logs each fault when it first appears.
 */
export class DatabaseCheck {
  readonly #storage: Backend;
  readonly #workload: Workload;
  /** The latest result; undefined before the first. */
  #faults: readonly DatabaseFault[] | undefined;
  #running: Promise<void> | undefined;

  constructor(storage: Backend, workload: Workload) {
    this.#storage = storage;
    this.#workload = workload;
  }

  /** The fault that stops the workload, as of the latest check. */
  get fatal(): DatabaseFault | undefined {
    return this.#faults?.find(({ level }) => level === "fatal");
  }

  /** @throws {Error} with the SQL that repairs the database, if the workload must not start */
  async require(): Promise<void> {
    await this.#run();
    if (!this.fatal) return;
    const { name, address } = this.#storage;
    throw new Error(
      `Cannot use the ${name} database at ${address}: ${this.#faults!.map(({ what }) => what).join("; ")}. ` +
        `Run as the owner of the tables:\n${this.#faults!.map(({ repair }) => `${repair};`).join("\n")}`,
    );
  }

  /** Like `require`, for functions that are called often. Does not repeat a check that passed. */
  async requireOnce(): Promise<void> {
    if (this.#faults === undefined || this.fatal) await this.require();
  }

  /** Checks again, since the address may now lead to another database. If the check fails, the last result stands. */
  async refresh(): Promise<void> {
    await this.#run().catch(() => {});
  }

  #run(): Promise<void> {
    return this.#running ??= this.#findFaults().finally(() => this.#running = undefined);
  }

  async #findFaults(): Promise<void> {
    const faults = [
      ...await this.#storage.rowSecurity(this.#workload),
      ...await this.#storage.laggingSequences(this.#workload),
    ].filter(({ level }) => level !== "info");
    for (const { level, what, repair } of faults) {
      if (this.#faults?.some((known) => known.what === what)) continue;
      log[level === "warning" ? "warn" : "error"]("{what}. Run: {repair}", { what, repair: `${repair};` });
    }
    this.#faults = faults;
  }
}
