import process from "node:process";
import { ProgressLine } from "../../../src/cli/progress.ts";

/** Simulates work whose steps end at the times given as arguments, in milliseconds. */
let now = 0;
using progress = new ProgressLine("things", () => now);
const moments = process.argv.slice(2).map(Number);
for (const [done, moment] of moments.entries()) {
  now = moment;
  progress.at(done + 1, moments.length);
}
