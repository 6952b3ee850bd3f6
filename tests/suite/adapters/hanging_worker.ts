/** Does a receiver's work through an ORM, then waits to be killed before the commit. */
import { argv } from "node:process";
import { createOutbox, deliverPending, event, receiver } from "../../../mod.ts";
import { withOrm } from "../../../src/adapters/mod.ts";
import { openOrm, type OrmName } from "./fixture.ts";

const orm = await openOrm(argv[2] as OrmName, argv[3]!);
const hang = receiver(event<{ id: number }>("placed"), "durable", async ({ id }, ctx) => {
  const { client } = await ctx.transaction();
  await orm.insert(client, id);
  await orm.adapter.flush?.(client);
  console.log("written");
  await new Promise(() => setInterval(() => {}, 1000));
});
await deliverPending(createOutbox({ storage: withOrm(orm.storage, orm.adapter), receivers: [hang] }));
