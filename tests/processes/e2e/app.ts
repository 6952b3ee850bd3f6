import { once } from "node:events";
import process, { env } from "node:process";
import { createOutbox, type DeliveryContext, event, type Outbox, receiver, type Storage } from "../../../mod.ts";
import { takeTime } from "../../support/wait_for.ts";

/** A numbered unit of work. */
export const Work = event<{ n: number }>("journey.work");
export const Poison = event<{ n: number }>("journey.poison");

/** Environment variables configure the receivers, so two relays can behave differently. */
const takesMs = Number(env.JOURNEY_TAKES_MS ?? 0);
const holds = env.JOURNEY_HOLDS;
let freeAttempts = Number(env.JOURNEY_WAITS_AFTER ?? Infinity);
let inputEnded: Promise<unknown> | undefined;

/** Once the free attempts are used up, waits until stdin ends. */
async function waitIfTold(): Promise<void> {
  if (freeAttempts-- <= 0) await (inputEnded ??= once(process.stdin.resume(), "end"));
}

/** Prints an attempt's progress to stdout. */
function tell(what: string, ctx: DeliveryContext): void {
  console.log(`${what} ${ctx.receiverKey} ${ctx.deliveryId} ${ctx.attempt}`);
}

/**
 * Inserts a row in the delivery's transaction. A process set to hold blocks here, forever or until stdin releases it.
 */
const reserve = receiver(Work, "reserve", async (work, ctx) => {
  tell("ran", ctx);
  await waitIfTold();
  const { client } = await ctx.transaction();
  await execute(client, `insert into effects (n, attempt) values (${work.n}, ${ctx.attempt})`);
  if (holds) {
    tell("holding", ctx);
    if (holds === "until told") await once(process.stdin, "data");
    else await new Promise(() => setInterval(() => {}, 60_000));
  }
  if (takesMs > 0) await takeTime(takesMs);
});

/** Works outside of the database. */
const mail = receiver(Work, "mail", async (_work, ctx) => {
  tell("ran", ctx);
  await waitIfTold();
  if (takesMs > 0) await takeTime(takesMs);
});

/** Kills its process every time. */
const kill = receiver(Poison, "kill", (_work, ctx) => {
  tell("ran", ctx);
  process.kill(process.pid, "SIGKILL");
  return new Promise<void>(() => {});
});

export function outbox(storage: Storage): Outbox {
  return createOutbox({
    storage,
    receivers: [reserve, mail, kill],
    settings: {
      lease: { milliseconds: Number(env.JOURNEY_LEASE_MS ?? 60_000) },
      poll: { milliseconds: 50 },
      backoff: { base: { milliseconds: 20 }, cap: { milliseconds: 100 } },
      maxLapses: Number(env.JOURNEY_MAX_LAPSES ?? 3),
      timeout: null,
    },
  });
}

/** Runs SQL in a transaction of either driver. */
export async function execute(client: unknown, sql: string): Promise<Record<string, unknown>[]> {
  const driver = client as {
    unsafe?(sql: string): Promise<Record<string, unknown>[]>;
    execute?(sql: string): Promise<{ rows: Record<string, unknown>[] }>;
    query?(sql: string): Promise<{ rows: Record<string, unknown>[] }>;
  };
  const rows = driver.unsafe ? await driver.unsafe(sql) : (await (driver.execute?.(sql) ?? driver.query!(sql))).rows;
  return rows.map((row) => ({ ...row }));
}
