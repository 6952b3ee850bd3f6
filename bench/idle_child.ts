// Runs the relay command on idle outboxes that share a pool, scrapes it, and prints the process's peak memory.
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import postgres from "postgres";
import { createOutbox, event, receiver } from "../mod.ts";
import { relay } from "../relay.ts";
import { postgresStorage } from "../src/storage/postgres/mod.ts";
import { freePort } from "../tests/support/free_port.ts";
import { waitFor } from "../tests/support/wait_for.ts";
import { check } from "./harness/benchmark.ts";
import { peakMegabytes } from "./harness/peak_memory.ts";

const IDLE_MS = 30_000;
const SCRAPE_MS = 10_000;

const [url, count] = process.argv.slice(2);
const sql = postgres(url!, { max: 10, onnotice: () => {} });
const receivers = [receiver(event("bench.happened"), "bench", () => {})];
const names = Array.from({ length: Number(count) }, (_, index) => `tenant_${index}`);
const app = Object.fromEntries(
  names.map((name) => [name, createOutbox({ name, storage: postgresStorage(sql, { schema: name }), receivers })]),
);
for (const outbox of Object.values(app)) await outbox.storage.migrate();

const port = await freePort();
void relay(["run", "--host", "127.0.0.1", "--port", `${port}`], { load: () => Promise.resolve({ outboxes: app }) });
const get = (path: string) => fetch(`http://127.0.0.1:${port}${path}`).then((response) => response.text());
const runningRelays = async () => (await get("/livez").catch(() => "")).split('"upkeep"').length - 1;
await waitFor(async () => await runningRelays() === names.length, { what: "every relay", everyMs: 500 });
for (let idleMs = 0; idleMs < IDLE_MS; idleMs += SCRAPE_MS) {
  await sleep(SCRAPE_MS);
  check((await get("/metrics")).match(/^owed_up\{.*\} 1$/gm)?.length === names.length, "an outbox is not up");
}
const [row] = await sql`select count(*)::int from pg_stat_activity where datname = current_database()`;
console.log(JSON.stringify({ "peak MB": peakMegabytes(), connections: row!.count }));
process.exit(0);
