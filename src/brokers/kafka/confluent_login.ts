/**
 * Since version 1.11, `connect()` of Confluent's client takes a rejected login or certificate for an outage: it
 * retries for minutes, and then reports a transport failure. Only the internal client of each try emits the cause.
 * @module
 */
import { systemClock } from "../../util/clock.ts";
import { withFailureCause } from "../../util/failure_policy.ts";

const WATCH_EVERY_MS = 250;

interface Client {
  connect(): Promise<void>;
  disconnect?(): Promise<void>;
  clusterId?: unknown;
  _getInternalClient?(): InternalClient | null;
}

interface InternalClient {
  on?(event: "event.error", listener: (error: Error) => void): unknown;
  isConnected?(): boolean;
  poll?(): unknown;
}

/** One call of a producer's or consumer's `connect()`. */
export class ConfluentLogin {
  /** Settles like `connect()`, but names a rejected login or certificate. */
  readonly connected: Promise<void>;
  readonly #client: Client;
  readonly #settled = new AbortController();
  #rejection: Error | undefined;

  /** @param onRejected called when the login or certificate is rejected, while the client keeps trying */
  constructor(client: Client, onRejected?: (error: Error) => void) {
    this.#client = client;
    this.connected = client.connect()
      .catch((error) => Promise.reject(this.#rejection ?? error))
      .finally(() => this.#settled.abort());
    // Without the internal client's events, the failure of connect() is still reported.
    this.#watch(onRejected).catch(() => {});
  }

  /** Set once the login or certificate has been rejected. */
  get rejection(): Error | undefined {
    return this.#rejection;
  }

  /** Resolves once the client is no longer connecting. Ends its retries, if it makes any. */
  async cancel(): Promise<void> {
    // Both the retries and `clusterId` came with 1.11. An older client cannot be disconnected while it connects.
    if (!this.#settled.signal.aborted && this.#client.clusterId) await this.#client.disconnect?.().catch(() => {});
    await this.connected.catch(() => {});
  }

  async #watch(onRejected: ((error: Error) => void) | undefined): Promise<void> {
    const { signal } = this.#settled;
    const onError = ({ message }: Error): void => {
      const error = rejectionIn(message);
      if (!error || signal.aborted) return;
      this.#rejection = error;
      onRejected?.(error);
    };
    let watched: InternalClient | null | undefined;
    while (!signal.aborted) {
      const internal = this.#client._getInternalClient?.();
      if (internal !== watched) internal?.on?.("event.error", onError);
      watched = internal;
      // A producer emits only when it is polled. A consumer emits at the end of each try.
      if (internal?.isConnected?.()) internal.poll?.();
      await systemClock.sleep(WATCH_EVERY_MS, signal);
    }
  }
}

/** Goes by the text, because the code of these events is always -1. */
function rejectionIn(message: string): Error | undefined {
  if (/authentication failure/i.test(message)) {
    const error = new Error("authentication failure; check the client's SASL mechanism, user name and password");
    return withFailureCause(error, "credentialsRejected");
  }
  if (!/ssl error/i.test(message)) return undefined;
  const error = new Error("TLS error; check that the client trusts the cluster's certificate");
  return withFailureCause(error, "unreachable");
}
