/** Compiles and runs the examples of the docs against the current code. */
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import ts from "@typescript/typescript6";
import { freshDatabase } from "../../../support/databases.ts";
import { assertPrints } from "../../../support/doc_examples.ts";
import { writeModule } from "../../../support/doc_module.ts";
import { root } from "../../../support/doc_pages.ts";
import { startProcess } from "../../../support/processes.ts";
import { readText } from "../../../support/source_files.ts";
import { waitFor } from "../../../support/wait_for.ts";
import type { Compiled } from "./compiler.ts";
import type { Manual } from "./manual.ts";
import type { Results } from "./verdict.ts";

const OWED = join(root, "relay.ts");

/** The pages whose files make a whole program, with what they say it prints for one order. */
const PROGRAMS = {
  "README.md": ["receipt for order 1"],
  "docs/tutorial.md": ["placed order 1", "wrote receipt 1"],
};

/**
 * Some examples import a framework or a file that is not here, and today's packages may differ from the release's. So
 * an error counts only if the release's own code does not get it.
 */
export function checkExampleTypes({ examples }: Manual, released: Compiled, current: Compiled): Results {
  const describe = ({ messageText }: ts.Diagnostic) => ts.flattenDiagnosticMessageText(messageText, "\n");
  // If no import resolved, both versions would get the same errors.
  const readme = examples.filter(({ title }) => title.startsWith("README.md"));
  assert.deepEqual(readme.flatMap(released.errorsOf).map(describe), [], "The release must compile its own README");

  return new Map(examples.map((example) => {
    const known = released.errorsOf(example);
    const added = current.errorsOf(example)
      .filter(({ start, code }) => !known.some((error) => error.start === start && error.code === code));
    const failure = added.length > 0 ? `it no longer compiles:\n${added.map(describe).join("\n")}` : null;
    return [`types of ${example.title}`, failure];
  }));
}

export async function checkExampleOutput({ examples }: Manual): Promise<Results> {
  const results = new Map<string, string | null>();
  for (const { title, code, prints } of examples.filter(({ file, onlyChecked }) => !file && !onlyChecked)) {
    using saved = writeModule(code);
    mkdirSync(join(saved.folder, "shop"));
    writeFileSync(join(saved.folder, "shop/outbox.ts"), readText("tests/install/shop_outbox.ts"));
    results.set(
      `output of ${title}`,
      await failureOf(async () => assertPrints(await run(saved.folder, [saved.path]), prints)),
    );
  }

  for (const [page, prints] of Object.entries(PROGRAMS)) {
    await using database = await freshDatabase();
    using project = writeModule("");
    for (const { title, file, code } of examples) {
      if (file && title.startsWith(`${page}:`)) writeFileSync(join(project.folder, file), code);
    }
    mkdirSync(join(project.folder, "receipts"));
    const failure = await failureOf(async () => {
      let output = "";
      for (const args of [[OWED, "migrate", "./outbox.ts"], ["order.ts"], [OWED, "./outbox.ts", "--once"]]) {
        output += await run(project.folder, args, page === "README.md" ? { DATABASE_URL: database.url } : {});
      }
      assertPrints(output, prints);
    });
    results.set(`program of ${page}`, failure);
  }
  return results;
}

/** Runs a script to its end, and returns its standard output. */
async function run(
  cwd: string,
  [script, ...args]: readonly string[],
  env: Record<string, string> = {},
): Promise<string> {
  await using child = startProcess(script!, { cwd, args, env });
  let code: number | null | undefined;
  void child.exited.then((exit) => code = exit.code);
  await waitFor(() => code !== undefined, { what: `the end of ${script}` });
  assert.ok(code === 0, `It ended with exit code ${code}:\n${child.stderr.join("\n")}`);
  return child.stdout.join("\n");
}

/** Describes why the work failed, or returns null. */
function failureOf(work: () => Promise<void>): Promise<string | null> {
  return work().then(() => null, ({ message }: Error) => `it no longer works. ${message}`);
}
