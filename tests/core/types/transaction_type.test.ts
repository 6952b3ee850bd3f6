// Checked by `deno check`: each `@ts-expect-error` fails when the line below it compiles.
import assert from "node:assert/strict";
import { it } from "node:test";
import { createClient } from "@libsql/client";
import {
  anyEvent,
  createOutbox,
  drainOutbox,
  event,
  fire,
  type TransactionOf,
  withTransactionType,
} from "@owed/outbox";
import { libsqlStorage } from "@owed/outbox/libsql";

const Placed = event<{ id: number }>("orders.placed");
const Paid = event<{ id: number; cents: number }>("orders.paid");

it("withTransactionType types the transaction of every kind of handler", async () => {
  const storage = libsqlStorage(() => createClient({ url: ":memory:" }));
  const { receiver, handle } = withTransactionType<TransactionOf<typeof storage>>();
  const receivers = [
    receiver(Placed, "one", async ({ id }, ctx) => (await ctx.transaction()).client.execute(`select ${id}`)),
    receiver([Placed, Paid], "list", async ({ id }, ctx) => (await ctx.transaction()).client.execute(`select ${id}`), {
      targets: ({ id }) => [id.toFixed()],
    }),
    receiver(anyEvent, "any", async (_, ctx) => (await ctx.transaction()).client.execute("select 1"), {
      maxAttempts: 1,
    }),
    receiver(Placed, "batch", async (all, ctx) => (await ctx.transaction()).client.execute(`select ${all[0]!.id}`), {
      batch: { max: 2 },
    }),
  ];
  handle(Paid, ({ cents }, ctx) => ctx.client.execute(`select ${cents}`));
  // @ts-expect-error not a method of this driver
  receiver(Placed, "wrong", async (_, ctx) => (await ctx.transaction()).client.unsafe("select 1"));
  const foreign = withTransactionType<{ unsafe(): void }>().receiver(Placed, "foreign", () => {});
  // @ts-expect-error a receiver of another driver
  void (() => createOutbox({ storage, receivers: [foreign] }));

  await using outbox = createOutbox({ storage, receivers });
  await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
  assert.deepEqual(await drainOutbox(outbox), { succeeded: 4 });
});
