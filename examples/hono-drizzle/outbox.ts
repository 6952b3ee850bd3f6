import { sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { createOutbox, event, withTransactionType } from "@owed/outbox";
import { drizzleAdapter, withOrm } from "@owed/outbox/orm";
import { postgresStorage } from "@owed/outbox/postgres";
import { loyalty } from "./schema.ts";

const url = process.env.DATABASE_URL;
if (!url) throw new Error("Set DATABASE_URL, for example to postgres://localhost/shop");
export const db = drizzle(url);
type Trx = Parameters<Parameters<typeof db.transaction>[0]>[0];
const { receiver } = withTransactionType<Trx>();

export const OrderPlaced = event<{ id: number; email: string; cents: number }>("orders.placed");

// Adding points is not idempotent. It is safe because it commits with the delivery's acknowledgement.
const awardPoints = receiver(OrderPlaced, "loyalty.award", async ({ email, cents }, ctx) => {
  const { client: trx } = await ctx.transaction();
  const points = Math.floor(cents / 100);
  await trx.insert(loyalty).values({ email, points })
    .onConflictDoUpdate({ target: loyalty.email, set: { points: sql`${loyalty.points} + ${points}` } });
});

export const outbox = createOutbox({
  storage: withOrm(postgresStorage(db.$client), drizzleAdapter(db)),
  receivers: [awardPoints],
});
