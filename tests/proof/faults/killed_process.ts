/**
 * Runs one section of the workload and kills itself at the given point. Started by explorer.ts.
 * Usage: killed_process.ts <Postgres|libSQL|MySQL> <section> <point>
 */
import process, { argv } from "node:process";
import type { BackendName } from "../backends.ts";
import { Gate } from "./gate.ts";
import { gatedWorkload } from "./gated_workload.ts";
import { SECTIONS } from "./workload.ts";

const [kind, section, point] = argv.slice(2) as [BackendName, string, string];
{
  await using gated = await gatedWorkload(kind, process.env.DATABASE_URL!, new Gate(point));
  await SECTIONS[section]!(gated.workload);
}
process.exit(0);
