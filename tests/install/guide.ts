/**
 * Runs the commands of docs/installation.md.
 * @module
 */
import assert from "node:assert/strict";
import { it } from "node:test";
import { readText } from "../support/source_files.ts";
import { run } from "./project.ts";

/** The first shell block under a heading of the page. */
export function commandsOf(heading: string): string {
  const section = readText("docs/installation.md").split(/^## /m).find((text) => text.startsWith(`${heading}\n`));
  const commands = section?.match(/^```sh\n([^]*?)^```$/m)?.[1];
  assert.ok(commands, `docs/installation.md has no commands under "${heading}"`);
  return commands;
}

/** Tests that the alias under a heading makes `owed` a command in an installed application. */
export function definesTheAlias(cwd: string, heading: string): void {
  it(`runs owed through the alias for ${heading}`, async () => {
    const [alias] = commandsOf(heading).match(/^alias owed=.*$/m)!;
    const script = [alias, `export DATABASE_URL=file:${crypto.randomUUID()}.db`, "owed migrate", "owed --help"];
    const output = await run(cwd, "sh", "-ec", script.join("\n"));
    assert.match(output, /applied/i);
    assert.match(output, /^Usage: owed /m);
  });
}
