import type { Duration } from "@owed/outbox";

/** Sends email. Must deduplicate by `id`, so that a retried delivery does not send a second copy. */
export interface Mailer {
  /** @throws {Throttled} if the provider's rate limit is exceeded */
  send(mail: { id: string; to: string; text: string }, signal: AbortSignal): Promise<void>;
}

export class Throttled extends Error {
  readonly retryAfter: Duration;
  override readonly name = "Throttled";

  constructor(retryAfter: Duration) {
    super("The mail provider's rate limit was exceeded");
    this.retryAfter = retryAfter;
  }
}
