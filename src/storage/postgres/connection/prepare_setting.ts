/**
 * Decides whether the work pool goes on preparing statements once a pooler has been detected.
 *
 * With most drivers that only affects speed, so preparing stops unless the application has asked for it. Bun.sql also
 * encodes the application's JSON parameters differently when it does not prepare, so it goes on wherever it can. But
 * behind a pooler that loses statements it could run the wrong one, so a probe comes first, even with `prepare: true`.
 */
import { logger } from "../../../util/log.ts";
import { PING_TIMEOUT_MS } from "../../connection/deadline.ts";
import type { Client, Prepare } from "../drivers/client.ts";
import { probePooler, type Verdict } from "./pooler_probe.ts";
import { settlesWithin } from "../drivers/timers.ts";

const log = logger(["storage", "postgres"]);

const LOST = "{address} does not keep prepared statements, ";
const CHANGES_JSON = "so Bun.sql runs without them, and encodes JSON parameters differently: the string " +
  '"12345" is stored as a number. ';
const IGNORED_WARNING = `${LOST}so prepare: true is ignored. Use a pooler in session mode, or set prepare: false`;
const LOST_WARNING = `${LOST}${CHANGES_JSON}Use a pooler in session mode, or set prepare: false to accept that`;
const UNTESTED_WARNING = `{address} had no second connection with which to test prepared statements, ${CHANGES_JSON}` +
  "Set prepare: true if the pooler is in session mode, and otherwise prepare: false";
const DELAYED_WARNING = "deliveries started late, because {address} had no free connection with which to test " +
  "prepare: true. Leave two of the pooler's connections free, by lowering maxConnections or raising its pool size";

/** What {@linkcode PrepareSetting} needs of the storage's pools. */
export interface PreparingPools {
  readonly deadlineMs: number;
  address(): string;
  /** Whether the work pool's driver prepares, and reuses the names. Only Bun.sql does. */
  reusesStatementNames(): boolean;
  /** Creates a temporary client with one connection, which may prepare. */
  open(): Client<unknown>;
  /** Stops the work pool's driver from preparing. */
  stopPreparing(): void;
}

/** The `prepare` option of a storage, as a pooler allows it. */
export class PrepareSetting {
  readonly #pools: PreparingPools;
  #value: Prepare;
  #probing: Promise<void> | undefined;

  constructor(option: Prepare, pools: PreparingPools) {
    this.#value = option;
    this.#pools = pools;
  }

  /** Whether statements in users' transactions are prepared: null leaves it to the client. */
  get value(): Prepare {
    return this.#value;
  }

  /** Call when a pooler is detected. `hasLostStatement` is whether it gave itself away by losing one. */
  onPoolerDetected(hasLostStatement: boolean): void {
    if (this.#value !== true && !this.#pools.reusesStatementNames()) this.#stop();
    else if (hasLostStatement) this.#apply("lost");
  }

  /** Behind a pooler, resolves once the value is final. If the probe cannot connect, the next call repeats it. */
  async settle(): Promise<void> {
    if (this.#value === false) return;
    await (this.#probing ??= this.#probe().then((verdict) => this.#apply(verdict), (error) => {
      this.#probing = undefined;
      throw error;
    }));
  }

  async #probe(): Promise<Verdict> {
    const { open, deadlineMs } = this.#pools;
    if (this.#pools.reusesStatementNames()) return await probePooler({ open, deadlineMs, reusesStatementNames: true });
    // With other drivers, a lost statement is only an error. Their pools may already hold every connection that the
    // pooler allows, so the probe gives up sooner, and the option then stands.
    const probing = probePooler({ open, deadlineMs: PING_TIMEOUT_MS, reusesStatementNames: false })
      .catch((): Verdict => "untested");
    const isPrompt = await settlesWithin(probing, PING_TIMEOUT_MS / 2);
    const verdict = await probing;
    if (verdict === "untested" && !isPrompt) log.warn(DELAYED_WARNING, { address: this.#pools.address() });
    return verdict;
  }

  #apply(verdict: Verdict): void {
    if (this.#value === false || verdict === "kept" || verdict === "untested" && this.#value === true) return;
    const lostWarning = this.#pools.reusesStatementNames() ? LOST_WARNING : IGNORED_WARNING;
    log.warn(verdict === "lost" ? lostWarning : UNTESTED_WARNING, { address: this.#pools.address() });
    this.#stop();
  }

  #stop(): void {
    this.#value = false;
    this.#pools.stopPreparing();
  }
}
