import { run } from "./run.ts";
import type { OpenDatabase } from "../../suite/storage/harness.ts";
import { judge, type Violation } from "./oracle.ts";
import type { Rule } from "./rules.ts";
import { type Scenario, simplifications } from "./scenario.ts";

/** All that the checker needs from a backend. */
type Database = Pick<OpenDatabase, "storage" | "clear">;

/** Runs a scenario and returns its violations. Adds the rules that explained a wait to `applied`. */
export async function check(database: Database, scenario: Scenario, applied?: Set<Rule>): Promise<Violation[]> {
  await database.clear();
  return judge(await run(database.storage, scenario), applied);
}

/** Shrinks a failing scenario, and describes the violation with the command that replays it. */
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
  const command = `deno run -A tests/proof/progress/replay.ts ${backend} '${JSON.stringify(scenario)}'`;
  return `${violation.kind}: ${violation.detail}\n    ${command}`;
}
