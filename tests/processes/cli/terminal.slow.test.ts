import assert from "node:assert/strict";
import { stripVTControlCharacters } from "node:util";
import { describe, it } from "node:test";
import { fire } from "../../../mod.ts";
import { databaseLabel, openStorage } from "../../../src/cli/open_storage.ts";
import { freshDatabase, temporaryFile } from "../../support/databases.ts";
import { startProcess } from "../../support/processes.ts";
import { type StartedTerminal, startOnTerminal, type TerminalOptions } from "../../support/terminal.ts";
import { app, relay } from "../../support/cli/command.ts";
import { type Shop, shop } from "../../support/cli/shop.ts";
import wide, { Ordered } from "../../support/cli/apps/wide.ts";

const program = new URL("../../../relay.ts", import.meta.url);

function onTerminal({ url }: { url: string }, args: string[], options: TerminalOptions = {}): StartedTerminal {
  return startOnTerminal(program, { args, ...options, env: { DATABASE_URL: url, NO_COLOR: "1", ...options.env } });
}

/** The lines left on screen after all redraws. */
function linesOf({ shown }: StartedTerminal): string[] {
  return shown.split(/\r*\n/).map((line) => stripVTControlCharacters(line.split("\r").at(-1)!));
}

describe("a confirmation prompt", () => {
  const asked: [command: string[], question: (given: Shop) => string, does: Record<string, number>][] = [
    [["requeue"], ({ url }) => `Make 2 dead deliveries of all receivers in ${databaseLabel(url)} owed again?`, {
      succeeded: 2,
      pending: 2,
    }],
    [["replay", "EVENT", "--receiver", "note"], ({ url }) => `Replay 1 event in ${databaseLabel(url)} to note?`, {
      succeeded: 1,
      dead: 2,
      pending: 1,
    }],
    [
      ["prune", "--older-than", "1ms"],
      ({ url }) => `Delete 2 events with 4 deliveries, dead ones included, from ${databaseLabel(url)}?`,
      {},
    ],
  ];
  for (const [[command, ...rest], question, does] of asked) {
    for (const [typed, code] of [["y\r", 0], ["n\r", 1], ["\r", 1]] as const) {
      it(`of ${command} names the number and the database, and ${JSON.stringify(typed)} is ${code === 0 ? "yes" : "no"}`, async () => {
        await using given = await shop(temporaryFile());
        const [event] = await given.fire(2);
        await given.command("run", "--once");
        const args = [command!, app("function"), ...rest.map((arg) => arg === "EVENT" ? event! : arg)];
        await using terminal = onTerminal(given, args, { columns: 200 });
        await terminal.shows(`${question(given)} [y/N] `);
        terminal.type(typed);
        assert.equal(await terminal.exited, code, terminal.shown);
        if (code === 1) {
          assert.equal(linesOf(terminal).filter((line) => line === "owed: nothing was changed").length, 1);
        }
        assert.deepEqual(await given.statuses(), code === 0 ? does : { succeeded: 2, dead: 2 });
      });
    }
  }

  it("of cancel names the database of a server", async () => {
    await using given = await shop(await freshDatabase());
    await given.fire(1);
    const args = ["cancel", "--receiver", "note", "--reason", "a test"];
    await using terminal = onTerminal(given, args, { columns: 200 });
    const { host, pathname } = new URL(given.url);
    await terminal.shows(`Cancel 1 delivery in ${host}${pathname}? [y/N] `);
    terminal.type("yes\r");
    assert.equal(await terminal.exited, 0, terminal.shown);
    assert.deepEqual(await given.statuses(), { cancelled: 1, pending: 1 });
  });

  for (const [key, typed] of [["Ctrl-C", "\x03"], ["Ctrl-D", "\x04"]] as const) {
    it(`treats ${key} as no`, async () => {
      await using given = await shop(temporaryFile());
      await given.fire(1);
      await given.command("run", "--once");
      await using terminal = onTerminal(given, ["requeue"]);
      await terminal.shows("[y/N] ");
      terminal.type(typed);
      assert.equal(await terminal.exited, 1, terminal.shown);
      assert.ok(linesOf(terminal).includes("owed: nothing was changed"), terminal.shown);
      assert.deepEqual(await given.statuses(), { succeeded: 1, dead: 1 });
    });
  }

  it("is skipped when nothing would change", async () => {
    await using given = await shop(temporaryFile());
    const nothing: [args: string[], says: string][] = [
      [["requeue"], "0 deliveries are owed again."],
      [["cancel", "--event", "cli.noted", "--reason", "x"], "0 deliveries cancelled."],
      [["prune", "--older-than", "1d"], "Deleted 0 events with 0 deliveries."],
    ];
    for (const [args, says] of nothing) {
      await using terminal = onTerminal(given, args);
      assert.equal(await terminal.exited, 0, terminal.shown);
      assert.ok(linesOf(terminal).includes(says), terminal.shown);
      assert.doesNotMatch(terminal.shown, /y\/N/);
    }
  });
});

it("fits lines to a terminal and truncates nothing elsewhere", async () => {
  await using file = temporaryFile();
  const { storage } = await openStorage(file.url);
  await storage.migrate();
  await using outbox = wide(storage);
  const id = await outbox.transaction(async (tx) => {
    for (const n of [1, 2]) await fire(tx, Ordered({ n }));
    return await fire(tx, Ordered({ n: 3 }));
  });
  const env = { DATABASE_URL: file.url };
  await relay([app("wide"), "--once"], { env });
  const key = "notifications.partner-webhooks.wholesale-customers";
  for (const columns of [80, 120]) {
    for (
      const args of [["status"], ["failed"], ["dead"], ["quiet", "--within", "1d"], ["events"], ["show", id!], [
        "check",
      ]]
    ) {
      const [command, ...rest] = args;
      await using terminal = onTerminal(file, [command!, app("wide"), ...rest], { columns });
      await terminal.exited;
      // Stack frames and suggested commands stay on one line, so that they can be copied.
      const isForCopying = (line: string) => /^\s+at .*:\d+\)?$|`owed [^`]+`/.test(line);
      const long = linesOf(terminal).filter((line) => [...line].length > columns && !isForCopying(line));
      assert.deepEqual(long, [], `${args.join(" ")} at ${columns}`);
      if (!["events", "check"].includes(command!)) assert.ok(terminal.shown.includes(key), terminal.shown);
    }
  }
  const piped = await relay(["dead", app("wide")], { env });
  assert.match(JSON.parse(piped.stdout).groups[0].example.error, /the subscription has been removed$/);
  await using json = onTerminal(file, ["dead", "--json", app("wide")], { columns: 40 });
  await json.exited;
  assert.match(linesOf(json).join(""), /the subscription has been removed"/);
});

describe("colours", () => {
  // deno-lint-ignore no-control-regex -- matches ANSI escapes
  const coloured = /\x1b\[\d+m/;
  for (
    const [title, NO_COLOR, isColoured] of [["are there", "", true], [
      "are not where NO_COLOR is set",
      "1",
      false,
    ]] as const
  ) {
    it(`${title}, in the help and in the log`, async () => {
      await using help = startOnTerminal(program, { args: ["--help"], env: { NO_COLOR } });
      assert.equal(await help.exited, 0);
      assert.equal(coloured.test(help.shown), isColoured, help.shown);
      const env = { NO_COLOR, OWED_LOG: "info", DATABASE_URL: ":memory:" };
      await using log = startOnTerminal(program, { args: [app("function"), "--passes", "1"], env });
      assert.equal(await log.exited, 0, log.shown);
      assert.match(log.shown, /the relay is ready/);
      assert.equal(coloured.test(log.shown), isColoured, log.shown);
    });
  }
});

it("plain output has no colour codes", async () => {
  await using file = temporaryFile();
  await using terminal = startOnTerminal(program, { args: ["status"], env: { DATABASE_URL: file.url } });
  await terminal.exited;
  assert.match(terminal.shown, /^owed: /);
});

it("a stack trace in the debug log keeps its lines", async () => {
  await using file = temporaryFile();
  await using terminal = onTerminal(file, ["status"], { env: { OWED_LOG: "debug" } });
  await terminal.exited;
  assert.match(terminal.shown, /\[DBG\] owed\.cli: .*\r\n +at /);
});

describe("progress", () => {
  it("redraws one line on a terminal and clears it at the end", async () => {
    await using given = await shop(temporaryFile());
    await given.fire(3);
    await given.command("run", "--once");
    const args = ["requeue", app("function"), "--receiver", "fail", "--rate", "1"];
    await using terminal = onTerminal(given, args);
    await terminal.shows("\r\x1b[K2 deliveries owed again");
    assert.equal(await terminal.exited, 0, terminal.shown);
    // deno-lint-ignore no-control-regex -- matches ANSI escapes
    assert.match(terminal.shown, /3 deliveries owed again\r\x1b\[K3 deliveries are owed again\./);
  });

  const progressing = new URL("./progressing.ts", import.meta.url);

  it("appears after a delay and redraws at most ten times a second", async () => {
    await using terminal = startOnTerminal(progressing, { args: ["199", "200", "250", "299", "300"] });
    assert.equal(await terminal.exited, 0, terminal.shown);
    assert.equal(terminal.shown, "\r\x1b[K2 of 5 things\r\x1b[K5 of 5 things\r\x1b[K");
  });

  it("prints a line every ten seconds when not on a terminal", async () => {
    await using elsewhere = startProcess(progressing, { args: ["200", "9999", "10000", "19999", "20000"] });
    await elsewhere.exited;
    assert.deepEqual(elsewhere.stderr, ["owed: 3 of 5 things", "owed: 5 of 5 things"]);
  });
});
