// Runs the commands that logs, errors and findings print, through a shell, in the same folder and environment.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { cancelDeliveries, createOutbox, fire, pause } from "../../../mod.ts";
import { shellWord } from "../../../src/util/command_line.ts";
import { runtimePath, startExecutable, thisRuntime } from "../../support/processes.ts";
import { startOnTerminal } from "../../support/terminal.ts";
import { mailOutbox, Placed } from "../../support/cli/apps/mail.ts";
import { app, type Ended } from "../../support/cli/command.ts";
import { UNRELATED } from "../../suite/outbox/samples.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

const RELAY = new URL("../../../relay.ts", import.meta.url);
const MODULE = "./ann's {app} $HOME.ts";
const OPTIONS = "--env-file 'my settings.env'";

/** A folder with a module and an environment file whose names need quotes. `owed` stands for the entry point. */
function project(entryPoint = RELAY.pathname) {
  const cwd = mkdtempSync(join(tmpdir(), "owed-printed-"));
  const urls = { EU_URL: `file:${cwd}/eu.db`, US_URL: `file:${cwd}/us.db` };
  writeFileSync(join(cwd, MODULE), `export { outboxes } from ${JSON.stringify(app("mail"))};`);
  writeFileSync(join(cwd, "my settings.env"), `EU_URL=${urls.EU_URL}\nUS_URL=${urls.US_URL}\n`);
  const run = [runtimePath(thisRuntime), "run", ...thisRuntime === "deno" ? ["--no-check", "-qA"] : []]
    .map(shellWord).join(" ");
  async function shell(line: string, env: Record<string, string> = {}): Promise<Ended> {
    const script = `run() { ${run} "$@"; }; owed() { run ${shellWord(entryPoint)} "$@"; }; ${line}`;
    await using bash = startExecutable("bash", {
      args: ["-c", script],
      cwd,
      env: { DATABASE_URL: "", OWED_LOG: "warning", ...env },
    });
    const { code } = await bash.exited;
    return { code, stdout: bash.stdout.join("\n"), stderr: bash.stderr.join("\n") };
  }
  async function json(line: string, env?: Record<string, string>) {
    const { code, stdout, stderr } = await shell(line, env);
    assert.equal(code, 0, `${line}\n${stderr}`);
    return JSON.parse(stdout);
  }
  return { cwd, urls, shell, json, [Symbol.dispose]: () => rmSync(cwd, { recursive: true, force: true }) };
}

/** The first command of this name that the text has between double quotes or backticks. */
function commandIn(text: string, name: string): string {
  const [, command] = new RegExp(`["\`](owed ${name}\\b[^"\`]*)`).exec(text) ?? assert.fail(`No ${name} in ${text}`);
  return command!;
}

async function placeOrder(url: string): Promise<void> {
  await using outbox = mailOutbox("us", url);
  await outbox.storage.migrate();
  await outbox.transaction((tx) => fire(tx, Placed({ email: "ann@example.com" })));
}

for (
  const [title, entryPoint, module] of [
    ["a named module", undefined, shellWord(MODULE)],
    ["a built-in application", app("mail_entry"), ""],
  ] as const
) {
  it(`the printed commands migrate, explain and repair ${title}`, async () => {
    using given = project(entryPoint);
    // A built-in application is loaded before any file.
    const [options, env] = entryPoint ? ["", given.urls] : [OPTIONS, {}];
    const once = `owed ${module} ${options} --outbox us --once`;

    const unmigrated = await given.shell(once, env);
    assert.equal((await given.shell(commandIn(unmigrated.stderr, "migrate"), env)).code, 0);
    assert.equal((await given.json(once, env)).dead, 0);

    await placeOrder(given.urls.US_URL);
    const { level, properties: { hint } } = JSON.parse((await given.shell(once, env)).stderr);
    assert.equal(level, "ERROR");
    const [show, dead, requeue] = ["show", "dead", "requeue"].map((name) => commandIn(hint, name));
    assert.equal(show, ["owed show", module, "1 --outbox us", options].filter(Boolean).join(" "));
    assert.match((await given.json(show!, env)).deliveries[0].lastError, /SMTP rejected/);
    assert.equal((await given.json(dead!, env)).count, 1);
    assert.equal((await given.json(requeue!, env)).requeued, 1);
    assert.equal((await given.json(once, { ...env, MAIL: "up" })).succeeded, 1);
  });
}

it("the findings of check name commands that run, even from a narrow terminal", async () => {
  using given = project();
  await placeOrder(given.urls.US_URL);
  await given.shell(`owed ${shellWord(MODULE)} ${OPTIONS} --outbox us --once`);
  {
    await using outbox = mailOutbox("us", given.urls.US_URL);
    await pause(outbox, { receiver: "mail" });
  }
  const args = ["check", MODULE, "--env-file", "my settings.env", "--outbox", "us"];
  await using terminal = startOnTerminal(RELAY, { args, cwd: given.cwd, columns: 60 });
  await terminal.exited;
  assert.equal((await given.json(commandIn(terminal.shown, "resume"))).resumed.name, "mail");
  assert.equal((await given.json(commandIn(terminal.shown, "requeue"))).requeued, 1);
});

it("an application's own log has a placeholder, which the command explains and a built-in application fills", async () => {
  using given = project(app("mail_entry"));
  const { stderr } = await given.shell(`run ${shellWord(app("mail_server"))}`, {
    ...given.urls,
    NODE_ENV: "production",
  });
  const [delivery, message] = stderr.split("\n") as [string, string];

  using plain = project();
  const refused = await plain.shell(commandIn(delivery, "show"));
  assert.equal(refused.code, 2);
  assert.match(refused.stderr, /^owed: Replace PATH\/TO\/outbox\.ts with the path of the module that exports/);

  assert.equal((await given.json(commandIn(delivery, "requeue"), given.urls)).requeued, 1);
  assert.match((await given.json(commandIn(message, "show"), given.urls))[0].lastError, /SMTP rejected/);
  assert.equal((await given.json(commandIn(message, "messages replay"), given.urls)).replayed, 1);
});

it("the command that restores skipped deliveries repeats none that succeeded", async () => {
  using given = project();
  await placeOrder(given.urls.US_URL);
  await given.shell(`owed ${shellWord(MODULE)} ${OPTIONS} --outbox us --once`, { MAIL: "up" });
  await placeOrder(given.urls.US_URL);
  {
    await using outbox = mailOutbox("us", given.urls.US_URL);
    await cancelDeliveries(outbox, { deliveryIds: ["2"], reason: "by mistake" });
  }
  const ids = ["--delivery-id", "1", "--delivery-id", "2"];
  const args = ["requeue", MODULE, "--env-file", "my settings.env", "--outbox", "us", ...ids];
  await using terminal = startOnTerminal(RELAY, { args, cwd: given.cwd });
  await terminal.exited;
  assert.equal((await given.json(`printf '1\\n2\\n' | ${commandIn(terminal.shown, "replay")}`)).reopened, 1);
});

it("a shell reads a quoted word back unchanged", async () => {
  using given = project();
  const words = ["plain", "", "two words", "it's", "$(exit 1) `id` \\ * ~ ;", "a=b", "größe", "a\nb\x1b[2J\u202e'"];
  for (const word of words) assert.doesNotMatch(shellWord(word), /[\p{Cc}\p{Bidi_Control}]/u);
  const { stdout } = await given.shell(`printf '%s\\0' ${words.map(shellWord).join(" ")}`);
  assert.deepEqual(stdout.split("\0").slice(0, -1), words);
});

it("the logged command delivers the events that a receiver missed, and no earlier one", async () => {
  using given = project();
  await using outbox = mailOutbox("us", given.urls.US_URL);
  await outbox.storage.migrate();
  await using web = createOutbox({ storage: outbox.storage, receivers: [UNRELATED], events: [Placed] });
  const place = () => web.transaction((tx) => fire(tx, Placed({ email: "ann@example.com" })));
  const once = `owed ${shellWord(MODULE)} ${OPTIONS} --outbox us --once`;
  await place();
  assert.equal((await given.shell(once)).stderr, "");
  const missed = await place();
  const { properties: { command } } = JSON.parse((await given.shell(once)).stderr);
  assert.equal((await given.json(`${command.replace(" --dry-run", "")} --yes --json`)).added, 1);
  assert.deepEqual((await backendOf(outbox.storage).findDeliveries({})).map(({ eventId }) => eventId), [missed]);
  assert.doesNotMatch((await given.shell(once)).stderr, /owed backfill/);
});
