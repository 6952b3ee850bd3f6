import { DEADLINE_MS, NoAnswer, withDeadline } from "../../connection/deadline.ts";

/** Options of the remote driver. */
export interface RemoteSessionsOptions<Client> {
  /** Creates a replacement client. Set only if the user gave a factory. */
  readonly recreate?: (() => Client) | undefined;
  /** How long to wait for a response, in milliseconds. */
  readonly deadlineMs?: number;
}

/**
 * Applies deadlines to a remote client's requests. The driver has no timeout or cancellation, and a hung request
 * occupies one of its few slots for concurrent requests forever. After a timeout, a client created by a factory is
 * therefore replaced. The application's own client is kept, and only the request fails.
 */
export class RemoteSessions<Client extends { close(): void }> {
  readonly deadlineMs: number;
  readonly #recreate: (() => Client) | undefined;
  /** The number of open sessions per client. */
  readonly #open = new Map<Client, number>();
  #client: Client;

  constructor(client: Client, { recreate, deadlineMs = DEADLINE_MS }: RemoteSessionsOptions<Client> = {}) {
    this.#client = client;
    this.#recreate = recreate;
    this.deadlineMs = deadlineMs;
  }

  get client(): Client {
    return this.#client;
  }

  /** Sends one request in its own session. */
  async request<R>(request: (client: Client) => Promise<R>): Promise<R> {
    const session = this.open();
    try {
      return await session.awaitResponse(request(session.client), this.deadlineMs);
    } finally {
      session.end();
    }
  }

  /** Opens a session for related requests, such as those of a transaction. */
  open(): RemoteSession<Client> {
    const client = this.#client;
    this.#open.set(client, (this.#open.get(client) ?? 0) + 1);
    return new RemoteSession(client, () => this.#onTimeout(client), () => this.#onEnd(client));
  }

  #onTimeout(client: Client): void {
    if (this.#recreate !== undefined && this.#client === client) this.#client = this.#recreate();
  }

  /** Closes a replaced client when its last session ends. */
  #onEnd(client: Client): void {
    const left = this.#open.get(client)! - 1;
    if (left > 0) return void this.#open.set(client, left);
    this.#open.delete(client);
    if (client === this.#client) return;
    try {
      client.close();
    } catch { /* it is being thrown away */ }
  }
}

/** A sequence of requests on one client. If the client is replaced, it stays open until its sessions have ended. */
export class RemoteSession<Client> {
  readonly client: Client;
  readonly #onTimeout: () => void;
  readonly #onEnd: () => void;
  #hasTimedOut = false;
  #isOpen = true;

  constructor(client: Client, onTimeout: () => void, onEnd: () => void) {
    this.client = client;
    this.#onTimeout = onTimeout;
    this.#onEnd = onEnd;
  }

  /** Whether a request has timed out. */
  get hasTimedOut(): boolean {
    return this.#hasTimedOut;
  }

  /** @throws {NoAnswer} when the response does not arrive within `ms` */
  async awaitResponse<R>(response: Promise<R>, ms: number): Promise<R> {
    try {
      // Responses arrive in order, so requests behind a hung one fail immediately.
      return await withDeadline(response, this.#hasTimedOut ? 0 : ms);
    } catch (error) {
      if (error instanceof NoAnswer) {
        this.#hasTimedOut = true;
        this.#onTimeout();
      }
      throw error;
    }
  }

  /** Ends the session. Idempotent. */
  end(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#onEnd();
  }
}
