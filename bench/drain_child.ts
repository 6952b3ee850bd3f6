/**
 * Drains a backlog and prints its peak memory: `drain_child.ts raw|owed <url> <n>`.
 * @module
 */
import process from "node:process";
import { drainOwed } from "./contestants/owed.ts";
import { rawLibsql } from "./contestants/raw_libsql.ts";
import { peakMegabytes } from "./harness/peak_memory.ts";

const [contestant, url = "", count] = process.argv.slice(2);
const n = Number(count);

const perSecond = contestant === "owed" ? (await drainOwed(url, n, 100))["per second"] : await drainRaw();
console.log(JSON.stringify({ "peak MB": peakMegabytes(), "per second": perSecond }));

async function drainRaw(): Promise<number> {
  await using raw = rawLibsql(url);
  const seconds = await raw.drain(n);
  await raw.check(n);
  return n / seconds;
}
