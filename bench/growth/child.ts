/** Runs one workload at both sizes, in a process of its own so that the peak memory is that workload's. */
import process from "node:process";
import { createOutbox } from "../../mod.ts";
import { check } from "../harness/benchmark.ts";
import { connect } from "../harness/databases.ts";
import { peakMegabytes } from "../harness/peak_memory.ts";
import { WORKLOADS } from "./workloads.ts";

const [url, name] = process.argv.slice(2);
const { sizes: [small, large], prepare } = WORKLOADS.find((workload) => workload.name === name)!;

async function time(size: number): Promise<number> {
  await using cleanup = new AsyncDisposableStack();
  const db = cleanup.use(await connect(url!));
  await db.storage.migrate();
  const tables = ["deliveries", "events", "inbox", "dead_messages", "declarations", "receivers", "pauses"];
  for (const table of [...tables, ...{ postgres: ["history"], mysql: ["dedupe_keys"], sqlite: [] }[db.name]]) {
    await db.run(`${db.name === "sqlite" ? "delete from" : "truncate"} ${db.prefix}${table}`);
  }
  const timed = await prepare(size, {
    db,
    cleanup,
    outboxOf: (receivers, events = []) => cleanup.use(createOutbox({ storage: db.storage, receivers, events })),
  });
  const start = performance.now();
  const done = await timed();
  const ms = performance.now() - start;
  check(done === size, `${name} covered ${done} of ${size}`);
  return ms;
}

// The first run warms up the runtime.
await time(small);
const [smallMs, smallMb] = [await time(small), peakMegabytes()];
const [largeMs, largeMb] = [await time(large), peakMegabytes()];
console.log(JSON.stringify({ smallMs, largeMs, smallMb, largeMb }));
