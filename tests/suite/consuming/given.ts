import assert from "node:assert/strict";
import {
  type Consumer,
  consumer,
  type ConsumerContext,
  type ConsumerOptions,
  handle,
  retryParked,
  type Storage,
} from "../../../mod.ts";
import { WAITS_FOR_KEY } from "../../../src/storage/sql/queries/message_order.ts";
import { waitFor } from "../../support/wait_for.ts";
import type { Given } from "../outbox/given.ts";
import { OrderPlaced } from "./samples.ts";
import type { Backend } from "../../../src/storage/contract/backend.ts";
import { messageQueries } from "../../../src/operations/messages/queries.ts";

export { type Cases, type Given, rejection, upTo } from "../outbox/given.ts";

/** What the handler of a case does. */
export type Handler = (order: { order_id: number; status?: string | undefined }, ctx: ConsumerContext) => unknown;

/** A consumer of placed orders. Its backoff is minutes long, so parked messages never come due during a test. */
export function billing(given: Given, work: Handler, options: Partial<ConsumerOptions> = {}): Consumer {
  const storage: { storage?: Storage } = options.outbox ? {} : { storage: given.storage };
  return consumer("billing", {
    ...storage,
    handlers: { "order.placed": handle(OrderPlaced, work) },
    ...options,
    retry: { backoff: { base: { minutes: 10 }, cap: { minutes: 10 } }, ...options.retry },
  });
}

/** The storage, with some methods of its inbox overridden. */
export function withInbox(given: Given, overrides: Partial<Backend["inbox"]>): Storage {
  return given.changed({ inbox: overrides });
}

/** A handler that writes a note in the message's transaction. */
export const noting = (given: Given): Handler => async (order, ctx) => {
  await given.note(ctx.client, `order ${order.order_id}`);
};

/** A row of the inbox. */
export interface InboxRow {
  readonly consumer: string;
  readonly message_id: string;
  readonly status: string;
  readonly attempts: number;
  readonly lapses: number;
  readonly last_error: string | null;
  readonly has_body: boolean;
  readonly is_owed: boolean;
}

export async function inbox(given: Given): Promise<InboxRow[]> {
  const rows = await given.database.query(
    `select consumer, message_id, status, attempts, lapses, last_error, case when body is null then 0 else 1 end as body,
      case when completed_at is null then 1 else 0 end as owed from ${given.database.table("inbox")} order by id`,
  );
  return rows.map((row) => ({
    consumer: String(row.consumer),
    message_id: String(row.message_id),
    status: String(row.status),
    attempts: Number(row.attempts),
    lapses: Number(row.lapses),
    last_error: row.last_error === null ? null : String(row.last_error),
    has_body: Number(row.body) === 1,
    is_owed: Number(row.owed) === 1,
  }));
}

/** `status attempts` of every row. */
export async function states(given: Given): Promise<string[]> {
  return (await inbox(given)).map(({ status, attempts }) => `${status} ${attempts}`);
}

/** `reason attempts` of every dead message. */
export async function dead(given: Given): Promise<string[]> {
  return (await given.storage.queries(messageQueries).dead({ limit: 100 })).map(({ reason, attempts }) =>
    `${reason} ${attempts}`
  );
}

/** Makes everything that is parked due, except the messages that wait for their key. */
export async function comeDue(given: Given): Promise<void> {
  const past = given.hasIntegerTimes ? "0" : "now() - interval '1 hour'";
  const waits = given.hasIntegerTimes ? `${WAITS_FOR_KEY}` : "'9999-12-31 23:59:59.999999+00'";
  await given.database.query(
    `update ${given.database.table("inbox")} set available_at = ${past}
      where status = 'parked' and available_at <> ${waits}`,
  );
}

/** Makes every finished message older. */
export async function age(given: Given, days: number): Promise<void> {
  const earlier = given.hasIntegerTimes ? `${days * 86_400_000_000}` : `interval '${days} days'`;
  await given.database.query(`update ${given.database.table("inbox")} set completed_at = completed_at - ${earlier}`);
}

/** Expires every lease. */
export async function lapse(given: Given): Promise<void> {
  const past = given.hasIntegerTimes ? "1" : "now() - interval '1 hour'";
  await given.database.query(
    `update ${given.database.table("inbox")} set leased_until = ${past} where leased_until is not null`,
  );
}

/** Retries parked messages immediately. */
export async function again(given: Given, consumer: Consumer): Promise<string[]> {
  await comeDue(given);
  return await retryParked(consumer, { limit: 1 });
}

/** Options with which a refused payload waits for another release only until its first retry. */
export const IMPATIENT: Partial<ConsumerOptions> = { settings: { orphanAfter: { milliseconds: 1 } } };

/** Retries the parked messages of an `IMPATIENT` consumer until one is dead. */
export async function untilDead(given: Given, consumer: Consumer): Promise<void> {
  await waitFor(async () => (await again(given, consumer)).includes("dead"), { what: "a dead message" });
}

/** The ids of dead messages. */
export async function deadIds(given: Given): Promise<string[]> {
  const rows = await given.storage.queries(messageQueries).dead({ limit: 100 });
  assert.ok(rows.length > 0, "Expected a dead message");
  return rows.map(({ id }) => id);
}
