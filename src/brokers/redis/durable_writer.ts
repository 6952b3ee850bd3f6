import { Buffer } from "node:buffer";
import { withFailureCause } from "../../util/failure_policy.ts";
import { isInstance } from "../../util/realm.ts";

/** Long enough for `appendfsync everysec`, and shorter than the reply timeout. */
const WAIT_TIMEOUT_MS = 5000;

type Call = (command: string, ...args: string[]) => Promise<unknown>;

/**
 * Confirms writes with `WAIT` or `WAITAOF`. Both block the connection and cover all its earlier writes, so writes are
 * sent in groups that share one wait.
 */
export class DurableWriter {
  readonly #call: Call;
  readonly #replicas: number;
  readonly #fsync: boolean;
  #queued: (() => void)[] = [];
  #lastGroup: Promise<void> = Promise.resolve();

  constructor(call: Call, replicas: number, fsync: boolean) {
    this.#call = call;
    this.#replicas = replicas;
    this.#fsync = fsync;
  }

  /** Calls `send`, which must not throw synchronously, in call order. Resolves when its write is durable. */
  async write(send: () => Promise<unknown>): Promise<void> {
    if (this.#queued.length === 0) this.#lastGroup = this.#lastGroup.catch(() => {}).then(() => this.#sendGroup());
    const written = new Promise((resolve) => this.#queued.push(() => resolve(send())));
    await Promise.all([written, this.#lastGroup]);
  }

  async #sendGroup(): Promise<void> {
    const connection = this.#connectionId();
    for (const send of this.#queued.splice(0)) send();
    const [before, , after] = await Promise.all([connection, this.#wait(), this.#connectionId()]);
    // Clients resend an unanswered WAIT after reconnecting, where it succeeds without covering the writes.
    if (before !== after) throw new Error("the connection changed while waiting; wait requires a single connection");
  }

  async #wait(): Promise<void> {
    const args = [`${this.#replicas}`, `${WAIT_TIMEOUT_MS}`];
    const [local, replicas] = this.#fsync
      ? await this.#call("WAITAOF", "1", ...args) as unknown[]
      : [1, await this.#call("WAIT", ...args)];
    const within = `within ${WAIT_TIMEOUT_MS / 1000} seconds`;
    if (Number(local) !== 1) throw notDurable(`the primary did not sync to disk ${within}`);
    if (Number(replicas) >= this.#replicas) return;
    throw notDurable(`${replicas} of ${this.#replicas} replicas acknowledged ${within}`);
  }

  // CLIENT ID alone could repeat after a restart or failover.
  async #connectionId(): Promise<string> {
    const reply = await this.#call("CLIENT", "INFO");
    const id = /\bid=\d+ addr=\S+/.exec(String(isInstance(reply, Uint8Array) ? Buffer.from(reply) : reply));
    if (id === null) throw new Error("CLIENT INFO did not identify the connection");
    return id[0];
  }
}

function notDurable(message: string): Error {
  return withFailureCause(new Error(message), "readOnly");
}
