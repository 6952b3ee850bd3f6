/**
 * The projection of docs/guides/projections.md: each account's plan and balance.
 * @module
 */
import type { Transaction } from "@libsql/client";
import { event, isPayloadOf, withTransactionType } from "@owed/outbox";

// The events share an ordering key, and are kept for as long as a rebuild may need them.
const ofAccount = { key: ({ id }: { id: number }) => `account-${id}`, retention: { days: 50 * 365 } };
export const Opened = event<{ id: number; plan: string }>("account.opened", ofAccount);
export const Credited = event<{ id: number; cents: number }>("account.credited", ofAccount);
export const Closed = event<{ id: number }>("account.closed", ofAccount);

const { receiver } = withTransactionType<Transaction>();
export const balances = receiver([Opened, Credited, Closed], "balances", async (account, ctx) => {
  const { client } = await ctx.transaction();
  if (isPayloadOf(Opened, account, ctx)) {
    await client.execute({ sql: "insert into balances values (?, ?, 0)", args: [account.id, account.plan] });
  } else if (isPayloadOf(Credited, account, ctx)) {
    const sql = "update balances set cents = cents + ? where id = ?";
    await client.execute({ sql, args: [account.cents, account.id] });
  } else if (isPayloadOf(Closed, account, ctx)) {
    await client.execute({ sql: "delete from balances where id = ?", args: [account.id] });
  }
}, { ordered: true, onDead: "block" });
