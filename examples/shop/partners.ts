import { PermanentFailure, type Receiver, receiver, RetryAfter, type Tx } from "@owed/outbox";
import { retryAfterSeconds } from "@owed/outbox/webhook";
import { OrderPlaced } from "./events.ts";
import { sqlIn } from "./sql.ts";

/** `fetch` or a test double. */
export type Http = (url: string, request: RequestInit) => Promise<Response>;

/** Subscribes a URL to future orders. Use a replay to send it earlier ones. */
export async function subscribe(tx: Tx, url: string): Promise<void> {
  await sqlIn(tx)`insert into partners (url) values (${url})`;
}

export async function unsubscribe(tx: Tx, url: string): Promise<void> {
  await sqlIn(tx)`delete from partners where url = ${url}`;
}

/**
 * Creates one delivery per partner, so an unresponsive partner does not delay the others. A 410 response stops retries;
 * a 429 with Retry-After sets the retry time.
 *
 * Targets are stored and shown to operators. A URL can serve as one here only because the shop chooses these URLs, and
 * none contains a secret. For URLs that customers supply, use ids as targets, as `examples/webhooks` does.
 */
export function notifyPartners(http: Http): Receiver {
  return receiver(OrderPlaced, "partners.notify", async ({ orderId, sku, quantity }, ctx) => {
    const { status, headers } = await http(ctx.target, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        "idempotency-key": `${ctx.eventId}/${ctx.receiverKey}/${ctx.target}`,
      },
      body: JSON.stringify({ orderId, sku, quantity }),
      signal: ctx.signal,
    });
    if (status === 410) throw new PermanentFailure("410 Gone: the partner has retired this address");
    const seconds = retryAfterSeconds(headers);
    if (status === 429 && seconds !== undefined) throw new RetryAfter({ seconds });
    if (status >= 300) throw new Error(`The partner responded with ${status}`);
  }, {
    targets: async (_order, ctx) => {
      const partners = await sqlIn(await ctx.transaction())`select url from partners order by url`;
      return partners.map(({ url }) => String(url));
    },
  });
}
