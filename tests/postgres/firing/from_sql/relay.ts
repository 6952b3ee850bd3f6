// A relay on the `pg` driver. With the argument "hang", it stops in the middle of accepting a batch.
import { argv } from "node:process";
import { Pool, type PoolClient } from "pg";
import { createOutbox, type DeliveryContext, event, receiver, runRelay } from "../../../../mod.ts";
import { sqlIntake } from "../../../../src/delivery/sql_intake.ts";
import { postgresStorage } from "../../../../src/storage/postgres/mod.ts";

const [connectionString, schema, hang] = argv.slice(2) as [string, string, string?];
const Stepped = event<{ id: number; step: number }>("orders.stepped");

const see = receiver(Stepped, "see", async ({ id, step }, ctx: DeliveryContext<PoolClient>) => {
  await (await ctx.transaction()).client.query(`insert into ${schema}.seen (id, step) values ($1, $2)`, [id, step]);
}, {
  ordered: true,
  async targets({ id, step }) {
    if (hang && id === 3 && step === 2) await new Promise(() => console.log("hanging"));
    return ["a"];
  },
});

const outbox = createOutbox({
  storage: postgresStorage<PoolClient>((options) => new Pool({ connectionString, ...options }), { schema }),
  receivers: [sqlIntake(), see],
  settings: { poll: { milliseconds: 50 }, ...hang && { lease: { seconds: 2 } } },
});
await runRelay(outbox, { onReady: () => console.log("ready") });
