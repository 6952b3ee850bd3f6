/**
 * Runs many commands in one process, to save startup time. Each input line is an argument list as JSON.
 * @module
 */
import process from "node:process";
import { createInterface } from "node:readline";
import { relay } from "../../../relay.ts";

let count = 0;
for await (const line of createInterface({ input: process.stdin })) {
  const code = await relay(JSON.parse(line));
  count += 1;
  console.log(`end ${count} of the output`);
  console.error(`end ${count} of the talk: ${code}`);
}
