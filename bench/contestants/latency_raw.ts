import { createClient } from "@libsql/client";
import { jobOf } from "../harness/job.ts";
import { CLAIM, rawLibsql, SETTLE } from "./raw_libsql.ts";
import { Arrivals, type LatencyProbe } from "./latency_probe.ts";

/** Wakes the worker with an in-process call after the commit. */
export async function latencyRawLibsql(url: string): Promise<LatencyProbe> {
  await using raw = rawLibsql(url);
  await raw.create();
  const arrivals = new Arrivals();
  const client = createClient({ url });
  let received = 0;

  async function wake(): Promise<void> {
    const { rows } = await client.execute(CLAIM);
    for (const row of rows) arrivals.arrived(JSON.parse(String(row.payload)).id);
    await client.execute({ sql: SETTLE, args: [JSON.stringify(rows.map((row) => Number(row.id)))] });
    received += rows.length;
  }

  return {
    async fireOne(id) {
      const job = jobOf(id);
      const tx = await client.transaction("write");
      await tx.execute({ sql: "insert into biz values (?, ?)", args: [job.id, job.note] });
      await tx.execute({ sql: "insert into q (payload) values (?)", args: [JSON.stringify(job)] });
      await tx.commit();
      const committed = performance.now();
      const woken = wake();
      const arrived = await arrivals.of(id);
      await woken;
      return arrived - committed;
    },
    async [Symbol.asyncDispose]() {
      client.close();
      await using raw = rawLibsql(url);
      await raw.check(received);
    },
  };
}
