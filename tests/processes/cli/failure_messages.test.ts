// Where a failure's log shows the error's message.
import assert from "node:assert/strict";
import { it } from "node:test";
import { pathToFileURL } from "node:url";
import { fire } from "../../../mod.ts";
import { temporaryFile } from "../../support/databases.ts";
import { startProcess } from "../../support/processes.ts";
import { startOnTerminal } from "../../support/terminal.ts";
import { mailOutbox, Placed } from "../../support/cli/apps/mail.ts";
import { app, relay } from "../../support/cli/command.ts";

const SERVER = pathToFileURL(app("mail_server"));
const ENV = { NODE_ENV: "production", OWED_LOG: "warning", NO_COLOR: "1", ON_COMMIT: "1" };
const SHOWN = String.raw`(Error: SMTP rejected [private]\u001b[2J\nforged; caused by RangeError: mailbox full)`;

async function linesOnTerminal(script: URL, env: Record<string, string>, args: string[] = []): Promise<string[]> {
  await using terminal = startOnTerminal(script, { args, env: { ...ENV, ...env } });
  assert.equal(await terminal.exited, 0, terminal.shown);
  assert.ok(!terminal.shown.includes("ann@example.com") && !terminal.shown.includes("\x1b[2J"), terminal.shown);
  return terminal.shown.split("\r\n").filter((line) => line.includes("failed to handle"));
}

it("the command shows the masked message on a terminal, and withholds it from a pipe", async () => {
  await using file = temporaryFile();
  await using outbox = mailOutbox("eu", file.url);
  await outbox.storage.migrate();
  for (const _ of [1, 2]) await outbox.transaction((tx) => fire(tx, Placed({ email: "ann@example.com" })));
  const args = [app("mail"), "--outbox", "eu", "--limit", "1"];

  const [line] = await linesOnTerminal(new URL("../../../relay.ts", import.meta.url), { EU_URL: file.url }, args);
  const sentence = `receiver mail failed to handle event order.placed on attempt 1 of 1 ${SHOWN}; ` +
    "delivery 1 is dead and will not be retried. See the full error with";
  assert.ok(line!.includes(sentence), line!);
  assert.match(line!, /\[ERR\]/);

  const { stderr } = await relay(args, { env: { ...ENV, EU_URL: file.url } });
  assert.match(stderr, /failed to handle/);
  assert.doesNotMatch(stderr, /SMTP/);
});

it("an application shows it on a terminal, for on-commit receivers, deliveries and consumers", async () => {
  const lines = await linesOnTerminal(SERVER, {});
  assert.deepEqual(lines.map((line) => /owed error: \[eu\] (.*?retried)/.exec(line)?.[1]), [
    `on-commit receiver notify failed to handle event order.placed ${SHOWN}; it will not be retried`,
    `receiver mail failed to handle event order.placed on attempt 1 of 1 ${SHOWN}; ` +
    "delivery 1 is dead and will not be retried",
    `consumer mailer failed to handle message -it's $HOME of orders on attempt 1 ${SHOWN}; ` +
    "the message is dead and will not be retried",
  ]);
});

for (
  const [title, env] of [["logErrorDetails: false", { LOG_ERROR_DETAILS: "false" }], ["an application's own sink", {
    OWN_SINK: "1",
  }]] as const
) {
  it(`${title} withholds it on a terminal too`, async () => {
    const lines = await linesOnTerminal(SERVER, env);
    assert.equal(lines.length, 3);
    assert.doesNotMatch(lines.join("\n"), /SMTP/);
  });
}

it("logErrorDetails adds the masked error to a pipe", async () => {
  await using server = startProcess(SERVER, { env: { ...ENV, LOG_ERROR_DETAILS: "true" } });
  await server.exited;
  assert.equal(server.stderr.filter((line) => line.includes("SMTP rejected [private]")).length, 3);
  assert.doesNotMatch(server.stderr.join("\n"), /ann@example/);
});
