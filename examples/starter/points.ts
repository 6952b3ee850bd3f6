import { withTransactionType } from "@owed/outbox";
import type { TransactionSql } from "postgres";
import { OrderPlaced } from "./events.ts";

const { receiver } = withTransactionType<TransactionSql>();

// Adding points is not idempotent. It happens exactly once because it commits with the delivery's success.
export const awardPoints = receiver(OrderPlaced, "loyalty.award", async ({ email, cents }, ctx) => {
  const { client: sql } = await ctx.transaction();
  await sql`
    insert into loyalty (email, points) values (${email}, ${Math.floor(cents / 100)})
    on conflict (email) do update set points = loyalty.points + excluded.points`;
});
