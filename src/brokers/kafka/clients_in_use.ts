/** Closes a replaced client after its last request, so that one topic's stall does not fail the sends of the others. */
export class ClientsInUse<Client> {
  readonly #close: (client: Client) => Promise<void>;
  readonly #requests = new Map<Client, number>();
  readonly #retired = new Set<Client>();

  constructor(close: (client: Client) => Promise<void>) {
    this.#close = close;
  }

  /** Settles like `request`, and keeps the client open until then. */
  async use<T>(client: Client, request: () => Promise<T>): Promise<T> {
    this.#requests.set(client, (this.#requests.get(client) ?? 0) + 1);
    try {
      return await request();
    } finally {
      const left = this.#requests.get(client)! - 1;
      if (left > 0) this.#requests.set(client, left);
      else this.#requests.delete(client);
      if (this.#retired.has(client)) this.retire(client);
    }
  }

  /** Closes the client as soon as it is unused. */
  retire(client: Client): void {
    if (this.#requests.has(client)) return void this.#retired.add(client);
    this.#retired.delete(client);
    this.#close(client).catch(() => {});
  }

  /** Closes the retired clients now. */
  async closeRetired(): Promise<void> {
    const retired = [...this.#retired];
    this.#retired.clear();
    await Promise.allSettled(retired.map(this.#close));
  }
}
