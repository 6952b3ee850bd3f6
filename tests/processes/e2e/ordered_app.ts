import { env } from "node:process";
import { createOutbox, event, type Outbox, receiver, type Storage } from "../../../mod.ts";
import { HANG_LIMIT_MS, takeTime } from "../../support/wait_for.ts";
import { execute } from "./app.ts";

/** One step of a key, numbered within it. */
export const Step = event<{ key: string; n: number }>("journey.step", { key: ({ key }) => key });

/** Appends each step in the delivery's transaction. One first attempt in seven fails, half of them after the insert. */
const walk = receiver(Step, "walk", async ({ key, n }, ctx) => {
  console.log(`began ${key} ${n}`);
  const { client } = await ctx.transaction();
  const kind = (n * 31 + key.length + Number(key.slice(1))) % 14;
  if (ctx.attempt === 1 && kind === 0) throw new Error("no luck");
  await execute(client, `insert into steps (walker, n) values ('${key}', ${n})`);
  if (ctx.attempt === 1 && kind === 7) throw new Error("no luck either");
  if (env.JOURNEY_TAKES_MS) await takeTime(Number(env.JOURNEY_TAKES_MS));
}, { ordered: true });

export function outbox(storage: Storage): Outbox {
  return createOutbox({
    storage,
    receivers: [walk],
    settings: {
      lease: { milliseconds: HANG_LIMIT_MS },
      poll: { milliseconds: 50 },
      backoff: { base: { milliseconds: 5 }, cap: { milliseconds: 20 } },
      timeout: null,
    },
  });
}
