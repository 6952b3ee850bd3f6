import postgres from "postgres";
import type { Job } from "../harness/job.ts";
import { EFFECT, type Shape } from "./peer.ts";

const PREPARED = { prepare: true };
const DEDUPE = "insert into handled values ($1) on conflict do nothing";

/** Returns a handler that writes through the application's own pool. It is the same code for every library. */
export function ownWriter(url: string, { ownWrite, concurrency }: Shape): (job: Job) => Promise<void> {
  const sql = postgres(url, { max: concurrency! });
  const plain = async ({ id, note }: Job): Promise<void> => void await sql.unsafe(EFFECT, [id, note], PREPARED);
  const deduplicated = ({ id, note }: Job): Promise<void> =>
    sql.begin(async (tx) => {
      const { count } = await tx.unsafe(DEDUPE, [id], PREPARED);
      if (count === 1) await tx.unsafe(EFFECT, [id, note], PREPARED);
    });
  return limited(concurrency!, ownWrite === "plain" ? plain : deduplicated);
}

/** pg-boss hands over whole batches, which the driver would pipeline beyond the number of writes that others run. */
function limited(slots: number, write: (job: Job) => Promise<void>): (job: Job) => Promise<void> {
  const waiting: (() => void)[] = [];
  return async (job) => {
    if (slots-- <= 0) await new Promise<void>((start) => waiting.push(start));
    await write(job);
    slots++;
    waiting.shift()?.();
  };
}
