// Deploys a release while the previous one fires, pastes what `owed check` prints into a shell, and counts the emails.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { fire } from "../../../mod.ts";
import { shellWord } from "../../../src/util/command_line.ts";
import { Placed, shopRelease } from "../../support/cli/apps/releases.ts";
import { app } from "../../support/cli/command.ts";
import { runtimePath, startExecutable, thisRuntime } from "../../support/processes.ts";

const RELAY = new URL("../../../relay.ts", import.meta.url).pathname;
const OWED = [runtimePath(thisRuntime), "run", ...thisRuntime === "deno" ? ["--no-check", "-qA"] : [], RELAY];
const MODULE = shellWord(app("releases"));

for (
  const [before, after, says, emails] of [
    ["without mail", "with mail", /^receiver "mail" missed 2 /, ""],
    ["with mail", "renamed", /^receiver "receipt" missed 2 /, "1\n2\n"],
    ["on commit", "with mail", /^receiver "mail" missed 2 /, "1\n2\n"],
    ["without mail", "with targets", /^receiver "mail" may have missed 2 .* subscribed later/, ""],
  ] as const
) {
  it(`the command printed after a deploy from "${before}" to "${after}" sends no email twice`, async () => {
    const folder = mkdtempSync(join(tmpdir(), "owed-missed-"));
    using _folder = { [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) };
    const [url, sentFile] = [`file:${folder}/shop.db`, join(folder, "sent")];
    writeFileSync(sentFile, "");
    async function shell(release: string, line: string): Promise<string> {
      await using bash = startExecutable("bash", {
        args: ["-c", `owed() { ${OWED.map(shellWord).join(" ")} "$@"; }; ${line}`],
        env: { RELEASE: release, DATABASE_URL: url, SENT: sentFile },
      });
      assert.equal((await bash.exited).code, 0, `${line}\n${bash.stderr.join("\n")}`);
      return bash.stdout.join("\n");
    }

    await shell(after, `owed migrate ${MODULE} && owed ${MODULE} --once`);
    {
      await using old = shopRelease(before, url, sentFile);
      for (const order of [1, 2]) await old.transaction((tx) => fire(tx, Placed(order)));
    }
    // Other findings, such as deliveries for a key that this release lacks, set the exit code.
    const checked = JSON.parse(await shell(after, `owed check ${MODULE} --json || true`));
    const [{ what, hint }, ...others] = checked.findings.filter(({ id }: { id: string }) => id === "R005");
    assert.deepEqual(others, []);
    assert.match(`${what}. ${hint}`, says);

    // With `--yes`, no prompt can stop a command that would repeat work.
    await shell(after, `${/`(owed backfill .*)`$/.exec(hint)![1]} --yes && owed ${MODULE} --once`);
    await shell(before, `owed ${MODULE} --once`);
    assert.deepEqual(readFileSync(sentFile, "utf8").split("\n").sort(), emails.split("\n").sort());
  });
}
