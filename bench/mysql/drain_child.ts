/**
 * Drains a backlog with owed, and prints its rate and peak memory: `drain_child.ts <url> <n>`.
 * @module
 */
import process from "node:process";
import { peakMegabytes } from "../harness/peak_memory.ts";
import { owedWith } from "./owed.ts";

const n = Number(process.argv[3]);
const seconds = await owedWith().drain(process.argv[2]!, n, false);
console.log(JSON.stringify({ "per second": n / seconds, "peak MB": peakMegabytes() }));
