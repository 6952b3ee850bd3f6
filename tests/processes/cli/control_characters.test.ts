import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { attributed, consumer, fire, handle, PermanentFailure, receiveMessage } from "../../../mod.ts";
import { commandNames } from "../../../src/cli/command_names.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { assertEscaped, assertNoControls, ERROR, NAME, TEXT } from "../../support/control_characters.ts";
import { temporaryFile } from "../../support/databases.ts";
import { startOnTerminal } from "../../support/terminal.ts";
import { waitFor } from "../../support/wait_for.ts";
import makeOutbox, { Noted } from "../../support/cli/apps/controls.ts";
import { app, commandHost } from "../../support/cli/command.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";
import { heartbeatQueries } from "../../../src/storage/sql/queries/heartbeats.ts";

const APP = app("controls");

/** Stores two events, a dead message and a heartbeat. Returns the first event's id. */
async function seed(url: string): Promise<string> {
  const { storage } = await openStorage(url);
  await storage.migrate();
  await using outbox = makeOutbox(storage);
  const note = () => outbox.transaction((tx) => fire(tx, Noted({ text: TEXT })));
  const id = await attributed({ actor: TEXT, actorLabel: TEXT }, note);
  await note();
  const handlers = { [NAME]: handle(Noted, () => Promise.reject(new PermanentFailure(ERROR))) };
  const body = new TextEncoder().encode(JSON.stringify({ payload: { text: TEXT } }));
  await receiveMessage(consumer(NAME, { outbox, handlers }), { topic: NAME, id: TEXT, key: TEXT, headers: {}, body });
  const report = { kind: "relay", host: TEXT, release: TEXT, slots: 1, busySlots: 0, lanes: [NAME], receivers: [] };
  await backendOf(storage).queries(heartbeatQueries).write(
    TEXT,
    JSON.stringify({ ...report, waits: [], suspended: [], heldTargets: [] }),
    60_000,
    undefined,
  );
  return id!;
}

/** Command lines, each with whether its output quotes stored or typed text. */
function commandsFor(id: string): (readonly [args: string[], quotes: boolean])[] {
  const quoting = (...args: string[]) => [args, true] as const;
  const counting = (...args: string[]) => [args, false] as const;
  return [
    quoting("run", APP, "--once", "--no-http", "--lane", NAME),
    quoting("pause", APP, "--receiver", `hooks${NAME}`, "--target", TEXT, "--reason", TEXT),
    ...["status", "failed", "dead", "events", "deliveries", "targets", "workers", "quiet", "check", "catalogue"]
      .map((name) => quoting(name, APP)),
    quoting("catalogue", APP, "--format", "asyncapi"),
    quoting("show", APP, id, "--payload"),
    quoting("show", APP, "--message-id", TEXT, "--payload"),
    quoting("messages", "dead", APP),
    quoting("retry", APP, "--receiver", `hooks${NAME}`, "--dry-run"),
    quoting("resume", APP, "--receiver", `hooks${NAME}`, "--target", TEXT),
    counting("unblock", APP, NAME, NAME, "--dry-run"),
    counting("requeue", APP, "--receiver", NAME, "--dry-run"),
    counting("dismiss", APP, "--receiver", NAME, "--reason", TEXT, "--dry-run"),
    counting("replay", APP, id, "--dry-run"),
    counting("backfill", APP, "--receiver", NAME, "--since", "1h", "--dry-run"),
    counting("cancel", APP, "--receiver", NAME, "--reason", TEXT, "--dry-run"),
    counting("erase", APP, "--key", NAME, "--dry-run"),
    counting("prune", APP, "--dry-run"),
    counting("migrate", APP),
    // These fail.
    quoting("completion", TEXT),
    quoting(TEXT),
    quoting("status", APP, `--${TEXT}`),
    quoting("dead", APP, "--receiver", TEXT),
    quoting("show", APP, "--message-id", `no${TEXT}`),
  ];
}

function check([args, quotes]: readonly [string[], boolean], output: string): void {
  (quotes ? assertEscaped : assertNoControls)(output, JSON.stringify(args));
  if (!quotes) assert.doesNotMatch(output, /--help/, "the command line is valid");
}

describe("control characters in users' text", () => {
  it("are tried with every command", () => {
    const tried = commandsFor("").map(([[name]]) => name);
    assert.deepEqual(commandNames.filter((name) => !tried.includes(name)), []);
  });

  it("are escaped in JSON, JSON logs and errors, and the JSON keeps its values", async () => {
    await using file = temporaryFile();
    const id = await seed(file.url);
    await using host = commandHost({ DATABASE_URL: file.url, OWED_LOG: "debug" });
    for (const command of commandsFor(id)) {
      const { stdout, stderr } = await host.relay(command[0]);
      check(command, `${stdout}\n${stderr}`);
      if (command[0][0] !== "run") continue;
      const records = stderr.split("\n").map((line) => JSON.parse(line));
      assert.equal(records.find(({ logger }) => logger === `shop.${NAME}`).properties.text, TEXT);
    }
    const { name, key, actor, payload } = JSON.parse((await host.relay(["show", APP, id, "--payload"])).stdout);
    assert.deepEqual([name, key, actor, payload], [NAME, NAME, TEXT, { text: TEXT }]);
  });

  it("are escaped in tables, details, text logs, errors and prompts", async () => {
    await using file = temporaryFile(`${NAME}.db`); // The prompt names the database.
    const commands = commandsFor(await seed(file.url));
    commands.push([["cancel", APP, "--receiver", NAME, "--reason", "a test"], true]);
    await using terminal = startOnTerminal(new URL("in_turn.ts", import.meta.url), {
      env: { DATABASE_URL: file.url, OWED_LOG: "info", COMMANDS: JSON.stringify(commands.map(([args]) => args)) },
      columns: 2000,
    });
    await waitFor(() => terminal.shown.includes("[y/N]"), { what: "the prompt" });
    terminal.type("n\n");
    await terminal.exited;
    const outputs = terminal.shown.split(/^end\r\n/m);
    commands.forEach((command, index) => check(command, outputs[index]!));
  });
});
