import { rejectUnknownOptions, requireInteger } from "../../util/validation.ts";
import type { LossGuard } from "../shared/loss_guard.ts";
import { isDenied } from "./causes.ts";
import { callWithTimeout, describeRedisError, type RedisClient, textOf } from "./client.ts";

/** Long enough for `appendfsync everysec`, and shorter than the reply timeout. */
export const WAIT_TIMEOUT_MS = 5000;

/** A wait that timed out. Its message ends with the remedy. */
export class NotDurable extends Error {
  constructor(what: string, remedy: string) {
    super(`${what} within ${WAIT_TIMEOUT_MS / 1000} seconds; ${remedy}`);
  }
}

const REPLICA_REMEDY = "repair or add a replica, or remove a stuck one that is not required";

/** The option `wait` of `redisBroker`. */
export interface RequiredWait {
  readonly replicas: number;
  readonly fsync: boolean;
}

/**
 * Confirms writes with `WAIT` and `WAITAOF`. Both block the connection and cover all its earlier writes, so writes are
 * sent in groups that share one wait.
 */
export class DurableWriter {
  readonly #client: RedisClient;
  readonly #guard: LossGuard;
  readonly #required: RequiredWait | undefined;
  #queued: { readonly send: () => void; readonly replicas: number }[] = [];
  #lastGroup: Promise<void> = Promise.resolve();
  /** Whether the last group's writes are still not durable. */
  #isBehind = false;

  constructor(client: RedisClient, required: RequiredWait | undefined, guard: LossGuard) {
    this.#client = client;
    this.#guard = guard;
    this.#required = required;
  }

  /**
   * Calls `send`, which must not throw synchronously, in call order. Resolves when its write is durable.
   *
   * @param replicas how many replicas to wait for, even if fewer are required
   */
  write(send: () => Promise<unknown>, replicas: number): Promise<unknown> {
    if (this.#queued.length === 0) {
      if (replicas === 0 && !this.#required) return send();
      this.#lastGroup = this.#lastGroup.catch(() => {}).then(() => this.#sendGroup());
    }
    const written = new Promise((resolve) => this.#queued.push({ send: () => resolve(send()), replicas }));
    return Promise.all([written, this.#lastGroup]);
  }

  async #sendGroup(): Promise<void> {
    // A write stays in the stream although its wait fails, so each retry would add a copy.
    if (this.#isBehind) {
      await this.#wait().catch((error) => {
        this.#queued = [];
        throw error;
      });
    }
    const connection = this.#connectionId();
    for (const { send } of this.#queued) send();
    const waiting = this.#wait();
    this.#queued = [];
    const [before, , after] = await Promise.all([connection, waiting, this.#connectionId()]);
    // Clients resend an unanswered WAIT after reconnecting, where it succeeds without covering the writes.
    if (before !== after) throw new Error("the connection changed while waiting; use a single connection, not a pool");
  }

  /** Waits until the connection's writes so far are as durable as the queued ones must be. */
  async #wait(): Promise<void> {
    const { replicas = 0, fsync = false } = this.#required ?? {};
    const wanted = this.#queued.reduce((most, write) => Math.max(most, write.replicas), replicas);
    this.#isBehind = true;
    await Promise.all([fsync && this.#waitForDisks(replicas), this.#waitForReplicas(wanted)]);
    this.#isBehind = false;
  }

  async #waitForDisks(wanted: number): Promise<void> {
    const reply = await callWithTimeout(this.#client, "WAITAOF", "1", `${wanted}`, `${WAIT_TIMEOUT_MS}`);
    const [local, replicas] = (reply as unknown[]).map(Number);
    if (local !== 1) throw new NotDurable("the primary did not sync to disk", "check its disk and appendfsync");
    if (replicas! < wanted) throw new NotDurable(`${replicas} of ${wanted} replicas synced to disk`, REPLICA_REMEDY);
  }

  async #waitForReplicas(wanted: number): Promise<void> {
    if (wanted === 0) return;
    const reply = await this.#callIfAllowed("WAIT", `${wanted}`, `${WAIT_TIMEOUT_MS}`);
    if (reply === undefined || Number(reply) >= wanted) return;
    throw new NotDurable(`${reply} of ${wanted} replicas acknowledged`, REPLICA_REMEDY);
  }

  // CLIENT ID alone could repeat after a restart or failover.
  async #connectionId(): Promise<string | undefined> {
    const reply = await this.#callIfAllowed("CLIENT", "INFO");
    if (reply === undefined) return undefined;
    const id = /\bid=\d+ addr=\S+/.exec(reply);
    if (id === null) throw new Error("CLIENT INFO did not identify the connection");
    return id[0];
  }

  /** Returns undefined if the command is denied, unless the application requires the wait. */
  async #callIfAllowed(command: string, ...args: string[]): Promise<string | undefined> {
    try {
      return textOf(await callWithTimeout(this.#client, command, ...args));
    } catch (error) {
      if (this.#required || !isDenied(error)) throw error;
      this.#guard.skip("confirm that a replica has each message", describeRedisError(error));
      return undefined;
    }
  }
}

/** @throws {TypeError | RangeError} if `wait` is invalid */
export function resolveWait(wait: Partial<RequiredWait>): RequiredWait {
  const action = "use wait of a Redis broker";
  rejectUnknownOptions(wait, ["replicas", "fsync"], action);
  const { replicas = 0, fsync = false } = wait;
  requireInteger(replicas, 0, 1000, "wait.replicas of a Redis broker");
  if (typeof fsync !== "boolean") throw new TypeError(`Cannot ${action}: fsync must be true or false`);
  if (replicas === 0 && !fsync) throw new RangeError(`Cannot ${action}: set replicas to at least 1, or fsync to true`);
  return { replicas, fsync };
}
