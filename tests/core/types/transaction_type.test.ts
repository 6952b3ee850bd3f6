// Checked by `deno check`: each `@ts-expect-error` fails when the line below it compiles.
import assert from "node:assert/strict";
import { it } from "node:test";
import { type Client, createClient, type Transaction } from "@libsql/client";
import {
  anyEvent,
  createOutbox,
  type DeliveryContext,
  event,
  fire,
  receiver,
  type TransactionOf,
  withTransactionType,
} from "@owed/outbox";
import { drainOutbox } from "@owed/outbox/testing";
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

it("an annotation types the client in targets and due, where it is otherwise unknown", async () => {
  const storage = libsqlStorage(() => createClient({ url: ":memory:" }));
  const typed = withTransactionType<Transaction>();
  const names = async (client: Client | Transaction) => (await client.execute("select 1 as a, 2 as b")).columns;
  await using outbox = createOutbox({
    storage,
    receivers: [
      typed.receiver(Placed, "typed", () => {}, {
        targets: async (_, ctx: DeliveryContext<Transaction>) => names((await ctx.transaction()).client),
      }),
      receiver(Placed, "due", () => {}, {
        due: async ({ id }, ctx: DeliveryContext<Transaction>) => ({
          days: id * (await names((await ctx.transaction()).client)).length,
        }),
      }),
      // `Transaction` could not be cast to `Client`.
      typed.receiver(Placed, "cast", () => {}, {
        targets: async (_, ctx) => names((await ctx.transaction()).client as Client),
      }),
      receiver(
        Placed,
        "annotated",
        async (_, ctx: DeliveryContext<Transaction>) => names((await ctx.transaction()).client),
        {
          targets: async (_, ctx) => names((await ctx.transaction()).client as Client),
        },
      ),
    ],
  });
  // @ts-expect-error the payload is still checked
  typed.receiver(Placed, "wrong", () => {}, { targets: ({ name }: { id: number; name: string }) => [name] });

  await outbox.transaction((tx) => fire(tx, Placed({ id: 1 })));
  assert.deepEqual(await drainOutbox(outbox), { succeeded: 6 });
});

it("three type arguments select the receiver of one event", () => {
  const declare = receiver<{ id: number }, { id: number }, Transaction>;
  const select = declare(
    Placed,
    "select",
    async ({ id }, ctx) => (await ctx.transaction()).client.execute(`select ${id}`),
  );
  assert.equal(select.key, "select");
});
