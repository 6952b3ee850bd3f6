/**
 * Wakes a relay through LISTEN when new work is committed. This only lowers latency: the relay also polls, so failures
 * here are logged and never thrown.
 */
import { realSleep } from "../../../util/clock.ts";
import { errorType, logger } from "../../../util/log.ts";
import { forgetWarning, warnOnce } from "../../../util/once.ts";
import type { Connections } from "./connections.ts";
import { SELF_TEST, type Statements } from "../statements/statements.ts";

/** The listener's timings, in milliseconds. */
export interface ListenTimes {
  /** Timeout for connecting and running LISTEN. */
  readonly subscribing: number;
  /** Timeout for receiving a test notification. */
  readonly selfTest: number;
  /** Idle time before the next test. Any notification resets it. */
  readonly heartbeat: number;
  /** Initial and maximum reconnect delay. */
  readonly retry: readonly [number, number];
}

const TIMES: ListenTimes = { subscribing: 15_000, selfTest: 5_000, heartbeat: 30_000, retry: [250, 2_000] };

const log = logger(["storage", "postgres"]);

/**
 * Listens on a dedicated connection until the signal aborts, reconnecting if it is lost or stops receiving. Resolves
 * after the first attempt even if that failed, since the relay also polls.
 */
export async function listen(
  connections: Connections<unknown>,
  statements: Statements,
  channel: string,
  onWake: () => void,
  signal: AbortSignal,
  times: ListenTimes = TIMES,
): Promise<void> {
  if (signal.aborted) return;
  const first = Promise.withResolvers<void>();
  const listener = new Listener(connections, statements, channel, onWake, signal, times);
  void listener.run(first.resolve);
  await first.promise;
}

class Listener {
  readonly #connections: Connections<unknown>;
  readonly #statements: Statements;
  readonly #channel: string;
  readonly #onWake: () => void;
  readonly #signal: AbortSignal;
  readonly #times: ListenTimes;
  #reconnectDelayMs: number;
  #everListened = false;
  #everReceived = false;
  #receivedAt = -Infinity;

  constructor(
    connections: Connections<unknown>,
    statements: Statements,
    channel: string,
    onWake: () => void,
    signal: AbortSignal,
    times: ListenTimes,
  ) {
    this.#connections = connections;
    this.#statements = statements;
    this.#channel = channel;
    this.#onWake = onWake;
    this.#signal = signal;
    this.#times = times;
    this.#reconnectDelayMs = times.retry[0];
  }

  /** The reconnect loop. Calls `onAttempted` when an attempt has succeeded or failed. */
  async run(onAttempted: () => void): Promise<void> {
    while (!this.#signal.aborted) {
      const attempt = new AbortController();
      const stop = () => attempt.abort();
      this.#signal.addEventListener("abort", stop);
      // After a switchover this connection may still be on the old server, so reconnect. The new subscription wakes the
      // relay, which ends its backoff.
      const ignoreRecovery = this.#connections.failover.onRecovery(stop);
      let watching: Promise<void> | undefined;
      const listening = (): void => {
        onAttempted();
        this.#onSubscribed();
        watching ??= this.#watch(attempt);
      };
      // Treat a connection that never responds as lost.
      void realSleep(this.#times.subscribing, attempt.signal).then(() => {
        if (watching === undefined) attempt.abort();
      });
      try {
        await this.#connections.listen(
          this.#channel,
          (payload) => this.#onNotification(payload),
          listening,
          attempt.signal,
        );
      } catch (error) {
        this.#connections.failover.onError(error);
        this.#logFailure(error);
      }
      ignoreRecovery();
      attempt.abort();
      this.#signal.removeEventListener("abort", stop);
      onAttempted();
      if (this.#signal.aborted) return;
      await realSleep(this.#reconnectDelayMs * (0.5 + Math.random() / 2), this.#signal);
      this.#reconnectDelayMs = Math.min(this.#reconnectDelayMs * 2, this.#times.retry[1]);
    }
  }

  #onNotification(payload: string): void {
    this.#everReceived = true;
    forgetWarning(this, "silence", null);
    this.#receivedAt = performance.now();
    // Notifications may still arrive after the abort.
    if (payload !== SELF_TEST && !this.#signal.aborted) this.#onWake();
  }

  #onSubscribed(): void {
    this.#reconnectDelayMs = this.#times.retry[0];
    forgetWarning(this, "failure", null);
    // Notifications sent while disconnected were lost.
    if (this.#everListened && !this.#signal.aborted) this.#onWake();
    this.#everListened = true;
  }

  /**
   * Sends a test notification at the start and after each idle period. If it does not arrive, the connection is
   * half-open or the driver has stopped listening.
   */
  async #watch(attempt: AbortController): Promise<void> {
    while (!attempt.signal.aborted) {
      const sentAt = performance.now();
      const sent = await this.#connections.onRelayPool("notify", this.#statements.wakeTest, []).then(
        () => true,
        () => false,
      );
      await realSleep(this.#times.selfTest, attempt.signal);
      if (attempt.signal.aborted) return;
      if (sent && this.#receivedAt < sentAt) {
        this.#logSilence();
        // If nothing ever arrived, the cause is probably a pooler and reconnecting would not help.
        if (this.#everReceived) return attempt.abort();
      }
      let silentMs = 0;
      while (!attempt.signal.aborted && (silentMs = performance.now() - this.#receivedAt) < this.#times.heartbeat) {
        await realSleep(this.#times.heartbeat - silentMs, attempt.signal);
      }
      if (!this.#everReceived) await realSleep(this.#times.heartbeat, attempt.signal);
    }
  }

  #logSilence(): void {
    warnOnce(this, "silence", null, () => {
      const { address } = this.#connections;
      if (this.#everReceived) {
        log.warn("LISTEN on {address} stopped receiving notifications; the relay polls while it reconnects", {
          address,
        });
        return;
      }
      log.warn(
        "LISTEN on {address} receives no notifications, probably because of a pooler in transaction mode; the relay polls. " +
          'Use a direct connection for lower latency, or set wake: "poll" to accept the delay',
        { address },
      );
    });
  }

  #logFailure(error: unknown): void {
    if (this.#signal.aborted) return;
    warnOnce(this, "failure", null, () => {
      log.warn("Cannot LISTEN on {address}: {error}; the relay polls meanwhile", {
        address: this.#connections.address,
        error: errorType(error),
      });
    });
  }
}
