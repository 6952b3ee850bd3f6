import { env } from "node:process";
import { type BatchContext, createOutbox, event, type Outbox, receiver, type Storage } from "../../../mod.ts";
import { takeTime } from "../../support/wait_for.ts";
import { execute } from "./app.ts";

/** Something to be counted once. */
export const Item = event<{ n: number }>("journey.item");

/** The batch in which this process hangs, with its transaction open. */
const hangsAt = Number(env.HANGS_AT);
let batches = 0;

/**
 * Inserts each item in the batch's transaction. Every eleventh item fails once after its insert, and some items fail
 * their whole batch.
 */
const tally = receiver(Item, "tally", async (items, ctx: BatchContext) => {
  const tx = await ctx.transaction();
  for (const [index, { n }] of items.entries()) {
    const isFirst = ctx.deliveries[index]!.attempt === 1;
    if (isFirst && n % 97 === 0) throw new Error("no luck for anybody");
    await tx.savepoint(async ({ client }) => {
      await execute(client, `insert into items (n) values (${n})`);
      if (isFirst && n % 11 === 0) throw new Error("no luck");
    }).catch((error) => ctx.fail(index, error));
  }
  console.log(`counted ${items.length}`);
  if (++batches === hangsAt) await new Promise(() => console.log("hangs"));
  await takeTime(5);
}, { batch: { max: 25, linger: { milliseconds: 20 } } });

export function outbox(storage: Storage): Outbox {
  return createOutbox({
    storage,
    receivers: [tally],
    settings: {
      lease: { milliseconds: 1500 },
      poll: { milliseconds: 50 },
      backoff: { base: { milliseconds: 5 }, cap: { milliseconds: 20 } },
      // Bounds how long a frozen relay's transaction keeps its row locks.
      timeout: { seconds: 2 },
      maxAttempts: 30,
      maxLapses: 10,
      // The check for stalled sessions runs every third of this interval.
      orphanAfter: { seconds: 6 },
    },
  });
}
