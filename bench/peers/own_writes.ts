import postgres from "postgres";
import type { Job } from "../harness/job.ts";
import { EFFECT, type Shape } from "./peer.ts";

const PREPARED = { prepare: true };
const DEDUPE = "insert into processed values ($1) on conflict do nothing";

/** Returns a handler that writes through the application's own pool. It is the same code for every library. */
export function ownWriter(url: string, { ownWrite, concurrency }: Shape): (job: Job) => Promise<void> {
  const sql = postgres(url, { max: concurrency! });
  if (ownWrite === "plain") return async ({ id, note }) => void await sql.unsafe(EFFECT, [id, note], PREPARED);
  return ({ id, note }) =>
    sql.begin(async (tx) => {
      const { count } = await tx.unsafe(DEDUPE, [id], PREPARED);
      if (count === 1) await tx.unsafe(EFFECT, [id, note], PREPARED);
    });
}
