import { type Outbox, PermanentFailure, type Receiver, receiver, RetryAfter, type Tx } from "@owed/outbox";
import { retryAfterSeconds } from "@owed/outbox/webhook";
import { OrderPlaced } from "./events.ts";
import { sqlIn } from "./sql.ts";

/** `fetch` or a test double. */
export type Http = (url: string, request: RequestInit) => Promise<Response>;

export interface Partner {
  id: string;
  url: string;
}

/** Subscribes a partner to future orders. Use a replay to send it earlier ones. */
export async function subscribe(tx: Tx, { id, url }: Partner): Promise<void> {
  await sqlIn(tx)`insert into partners (id, url) values (${id}, ${url})`;
}

export async function unsubscribe(tx: Tx, id: string): Promise<void> {
  await sqlIn(tx)`delete from partners where coalesce(id, url) = ${id}`;
}

/**
 * A partner that subscribed before 0.9.0 has no id, and its table may lack that column. Its URL serves as its id, which
 * keeps the targets and idempotency keys of its stored deliveries valid.
 */
async function listPartners(tx: Tx): Promise<Partner[]> {
  // The join supplies `id` if the table lacks it. Postgres would refuse a prepared `select *` once the column is added.
  const rows = await sqlIn(tx)`
    select id, url from partners natural left join (select cast(null as text) as id) as missing order by url`;
  return rows.map(({ id, url }) => ({ id: String(id ?? url), url: String(url) }));
}

/**
 * Creates one delivery per partner, so an unresponsive partner does not delay the others. A 410 response stops retries;
 * a 429 with Retry-After sets the retry time.
 *
 * The targets are ids, because they are stored and shown to operators, and a URL can contain a secret. Each attempt
 * looks up the URL, so a corrected one also applies to the backlog.
 */
export function notifyPartners(http: Http, outbox: () => Outbox): Receiver {
  return receiver(OrderPlaced, "partners.notify", async ({ orderId, sku, quantity }, ctx) => {
    // `ctx.transaction()` would stay open during the request, and hold SQLite's only write lock.
    const partners = await outbox().transaction(listPartners);
    const partner = partners.find(({ id }) => id === ctx.target);
    if (!partner) throw new PermanentFailure("The partner has unsubscribed");
    const { status, headers } = await http(partner.url, {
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
      const partners = await listPartners(await ctx.transaction());
      return partners.map(({ id }) => id);
    },
  });
}
