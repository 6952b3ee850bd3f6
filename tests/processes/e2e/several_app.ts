// Each receiver writes its outbox's name in the delivery's transaction, so a lost, repeated or misplaced one shows.
import process from "node:process";
import postgres, { type TransactionSql } from "postgres";
import { createOutbox, event, type Outbox, receiver } from "../../../mod.ts";
import { postgresStorage } from "../../../src/storage/postgres/mod.ts";

export const Placed = event<{ id: number }>("order.placed");

const record = receiver(Placed, "record", async ({ id }, ctx) => {
  const sql = (await ctx.transaction()).client as TransactionSql;
  await sql`insert into handled (id, outbox) values (${id}, ${ctx.outboxName!})`;
}, { backoff: { base: { milliseconds: 50 }, cap: { milliseconds: 200 } }, maxAttempts: 100 });

export function make(name: string, url: string): Outbox {
  return createOutbox({
    name,
    storage: postgresStorage(url, { driver: postgres }),
    receivers: [record],
    settings: { poll: { milliseconds: 50 }, lease: { seconds: 3 } },
  });
}

const urls: Record<string, string> = JSON.parse(process.env.SHARD_URLS ?? "{}");

export const outboxes = Object.fromEntries(Object.entries(urls).map(([name, url]) => [name, make(name, url)]));
