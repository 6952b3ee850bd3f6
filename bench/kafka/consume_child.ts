/**
 * Consumes a backlog with owed and prints its peak memory: `consume_child.ts <group as JSON>`.
 * @module
 */
import process from "node:process";
import { peakMegabytes } from "../harness/peak_memory.ts";
import { consumeOwed } from "./consume_owed.ts";

await consumeOwed(JSON.parse(process.argv[2]!));
console.log(JSON.stringify({ "peak MB": peakMegabytes() }));
