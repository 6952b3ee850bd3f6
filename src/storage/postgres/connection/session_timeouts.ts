import { causeOf, isConnectionLoss } from "../drivers/errors.ts";

/** The units in which Postgres shows a timeout. */
const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000 };

/** How long after the server has sent a reply this process may see it. */
const MAX_REPLY_DELAY_MS = 1000;

/**
 * Recognises a transaction that the server ended for being idle or open too long. Drivers discard the server's error,
 * or pass it to the connection's next user, and report only a closed connection, which looks like an outage. So this
 * class measures how long the transaction was idle and open, and compares that with the session's limits.
 */
export class SessionTimeouts {
  #idleLimit: unknown;
  #totalLimit: unknown;
  #begunAt = performance.now();
  /** The earliest time at which the server's idle timer can have started. */
  #activeAt = this.#begunAt;
  /** When the last idle period ended: the work finished, or it sent the statement that found the connection closed. */
  #stoppedAt = Infinity;
  #loss: { readonly error: unknown; readonly at: number } | undefined;

  /**
   * Records `idle_in_transaction_session_timeout` and `transaction_timeout` as the server shows them, such as "30s".
   * Until this is called, only the server's own error counts as a timeout.
   */
  set(idleLimit: unknown, totalLimit: unknown, begunAt: number = this.#begunAt): void {
    this.#idleLimit = idleLimit;
    this.#totalLimit = totalLimit;
    this.#begunAt = begunAt;
    this.onAnswered(begunAt);
  }

  /** Call when the server has replied to a statement, which restarts its idle timer. */
  onAnswered(sentAt: number): void {
    this.#activeAt = Math.max(sentAt, performance.now() - MAX_REPLY_DELAY_MS);
  }

  /** Takes the error of a statement, or of the whole transaction. */
  onError(error: unknown, sentAt: number = performance.now()): void {
    if (!isConnectionLoss(error)) return this.onAnswered(sentAt);
    this.#stoppedAt = Math.min(this.#stoppedAt, sentAt);
    this.#loss ??= { error, at: performance.now() };
  }

  /** Call when the work has ended, because waiting for COMMIT is not idle time. */
  stop(): void {
    this.#stoppedAt = Math.min(this.#stoppedAt, performance.now());
  }

  /** The server's error or its equivalent, if the connection was lost after a timeout had passed. */
  get error(): unknown {
    if (this.#loss === undefined) return undefined;
    const { error: cause, at } = this.#loss;
    if (causeOf(cause) === "sessionTimeout") return cause;
    const exceeded = (setting: string, limit: unknown, code: string): Error =>
      Object.assign(new Error(`The transaction exceeded ${setting} (${limit})`, { cause }), { code });
    if (this.#stoppedAt - this.#activeAt >= msOf(this.#idleLimit)) {
      return exceeded("idle_in_transaction_session_timeout", this.#idleLimit, "25P03");
    }
    const isTooOld = at - this.#begunAt >= msOf(this.#totalLimit);
    return isTooOld ? exceeded("transaction_timeout", this.#totalLimit, "25P04") : undefined;
  }
}

/** Infinity for a timeout that is off, or that the server does not have. */
function msOf(setting: unknown): number {
  const [, amount, unit] = /^(\d+)([a-z]+)$/.exec(String(setting)) ?? [];
  return Number(amount) * UNIT_MS[unit!]! || Infinity;
}
