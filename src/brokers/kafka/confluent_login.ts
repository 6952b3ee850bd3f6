/**
 * Since version 1.11, `connect()` of Confluent's client takes a rejected login or certificate for an outage: it retries
 * for minutes, and then reports a transport failure. The client tells only its logger the cause, so this file listens
 * to the errors that `logger()` is given while the client connects.
 * @module
 */
import { withFailureCause } from "../../util/failure_policy.ts";

/** Begins what a consumer logs, at any log level, when one try has failed. Other lines come from librdkafka. */
const FAILED_TRY = "Error: ";

interface Logger {
  error(message: unknown, ...rest: unknown[]): void;
}

interface Client {
  connect(): Promise<void>;
  disconnect?(): Promise<void>;
  logger?(): Logger;
  clusterId?: unknown;
}

/** One call of a producer's or consumer's `connect()`. */
export class ConfluentLogin {
  /** Settles like `connect()`, but names a rejected login or certificate. */
  readonly connected: Promise<void>;
  readonly #client: Client;
  #rejection: Error | undefined;
  #isConnecting = true;

  /** @param onRejected called when a try has failed for the login or certificate, although the client tries again */
  constructor(client: Client, onRejected?: (error: Error) => void) {
    this.#client = client;
    // The client chooses its logger at the start of connect().
    const connecting = client.connect();
    const stopListening = listenToErrors(client.logger?.(), (message) => {
      const rejection = rejectionIn(message);
      this.#rejection ??= rejection;
      if (rejection && message.startsWith(FAILED_TRY)) onRejected?.(rejection);
    });
    this.connected = connecting.catch((error) => Promise.reject(this.#rejection ?? error)).finally(() => {
      this.#isConnecting = false;
      stopListening();
    });
  }

  /** Set once the login or certificate has been rejected. */
  get rejection(): Error | undefined {
    return this.#rejection;
  }

  /** Resolves once the client is no longer connecting. Ends its retries, if it makes any. */
  async cancel(): Promise<void> {
    // Both the retries and `clusterId` came with 1.11. An older client cannot be disconnected while it connects.
    if (this.#isConnecting && this.#client.clusterId) await this.#client.disconnect?.().catch(() => {});
    await this.connected.catch(() => {});
  }
}

function rejectionIn(message: string): Error | undefined {
  if (/authentication (failure|error)/i.test(message)) {
    const error = new Error("authentication failure; check the client's SASL mechanism, user name and password");
    return withFailureCause(error, "credentialsRejected");
  }
  if (!/ssl error|certificate verify failed/i.test(message)) return undefined;
  const error = new Error("TLS error; check that the client trusts the cluster's certificate");
  return withFailureCause(error, "unreachable");
}

/** The listeners of one logger, which the application may have given to several clients. */
interface Tap {
  readonly listeners: Set<(message: string) => void>;
  restore(): void;
}

const taps = new WeakMap<Logger, Tap>();

/** Calls `listener` with each error that is logged, until the result is called. The logger is then as it was. */
function listenToErrors(logger: Logger | undefined, listener: (message: string) => void): () => void {
  if (typeof logger?.error !== "function") return () => {};
  const tap = taps.get(logger) ?? createTap(logger);
  taps.set(logger, tap);
  tap.listeners.add(listener);
  return () => {
    tap.listeners.delete(listener);
    if (tap.listeners.size > 0) return;
    taps.delete(logger);
    tap.restore();
  };
}

function createTap(logger: Logger): Tap {
  const listeners: Tap["listeners"] = new Set();
  const own = Object.getOwnPropertyDescriptor(logger, "error");
  const original = logger.error;
  function error(this: Logger, message: unknown, ...rest: unknown[]): void {
    if (typeof message === "string") listeners.forEach((listener) => listener(message));
    return original.call(this, message, ...rest);
  }
  // Unlike an assignment, these do not throw for a frozen logger.
  Reflect.defineProperty(logger, "error", { value: error, configurable: true, writable: true });
  return {
    listeners,
    restore: () => void (own ? Reflect.defineProperty(logger, "error", own) : Reflect.deleteProperty(logger, "error")),
  };
}
