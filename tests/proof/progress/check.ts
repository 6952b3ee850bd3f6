import type { OpenDatabase } from "../../suite/storage/harness.ts";
import { backendNamed } from "../backends.ts";
import { memoryStorage } from "./memory_storage.ts";
import { judge, type Violation } from "./oracle.ts";
import type { Rule } from "./rules.ts";
import { type History, run } from "./run.ts";
import { type Scenario, simplifications } from "./scenario.ts";
import { timeline } from "./timeline.ts";

/** How many lines a report shows from each end of a timeline. */
const TIMELINE_LINES = 8;

/** All that the checker needs from a backend. */
export type Database = Pick<OpenDatabase, "storage" | "clear" | typeof Symbol.asyncDispose>;

function openMemory(): Promise<Database> {
  const database = {
    storage: memoryStorage(),
    clear: () => Promise.resolve(void (database.storage = memoryStorage())),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  };
  return Promise.resolve(database as Database);
}

/** The function that opens "memory" or the backend with this name. */
export function openerOf(name: string | undefined): (() => Promise<Database>) | undefined {
  return name === "memory" ? openMemory : backendNamed(name)?.openForOne;
}

/** Empties the database and runs a scenario. */
export async function play(database: Database, scenario: Scenario): Promise<History> {
  await database.clear();
  return await run(database.storage, scenario);
}

/** Runs a scenario and returns its violations. Adds the rules that explained a wait to `applied`. */
export async function check(database: Database, scenario: Scenario, applied?: Set<Rule>): Promise<Violation[]> {
  return judge(await play(database, scenario), applied);
}

/** Shrinks a failing scenario, and describes the violation with its timeline and the command that replays it. */
export async function report(
  database: Database,
  backend: string,
  scenario: Scenario,
  violation: Violation,
): Promise<string> {
  // Continuing at the same index avoids retrying the failed simplifications after each successful one.
  for (let index = 0, simpler; (simpler = [...simplifications(scenario)][index]);) {
    const found = (await check(database, simpler)).find(({ kind }) => kind === violation.kind);
    if (found) [scenario, violation] = [simpler, found];
    else index++;
  }
  const lines = timeline(await play(database, scenario), { until: violation.at });
  const omitted = lines.length - 2 * TIMELINE_LINES;
  if (omitted > 1) lines.splice(TIMELINE_LINES, omitted, `       (${omitted} more)`);
  const command = `deno run -A tests/proof/progress/replay.ts ${backend} '${JSON.stringify(scenario)}'`;
  return [`${violation.kind}: ${violation.detail}`, ...lines, command].join("\n    ");
}
