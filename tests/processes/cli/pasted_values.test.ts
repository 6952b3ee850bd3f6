// Copies values and commands from what is really printed, and gives them to a shell as an operator would.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { dirname } from "node:path";
import process from "node:process";
import { it } from "node:test";
import { configure, type LogRecord, reset } from "@logtape/logtape";
import { deliverPending, fire, pause, receiveMessage } from "../../../mod.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { createDashboard } from "../../../src/dashboard/mod.ts";
import { MODULE_PLACEHOLDER } from "../../../src/util/command_line.ts";
import bind, { CASES, consumerOf } from "../../support/cli/apps/awkward.ts";
import { app, commandHost } from "../../support/cli/command.ts";
import { temporaryFile } from "../../support/databases.ts";
import { startOnTerminal } from "../../support/terminal.ts";

const RELAY = new URL("../../../relay.ts", import.meta.url);
const APP = app("awkward");

/** What a reader takes for one value: text without spaces, except inside quotes. */
const WORD = String.raw`(?:'[^']*'|\\.|[^\s'"\\\x60])+`;
const VALUE = String.raw`(?:"(?:\\.|[^"\\])*"|${WORD})`;

function copied(text: string, pattern: string): string[] {
  return Array.from(text.matchAll(new RegExp(pattern, "gm")), (match) => match.slice(1).join(" "));
}

function commandsIn(text: string, name: string): string[] {
  return copied(text, `owed (${name}(?: ${WORD})*)`);
}

/** The words that bash reads from a line. History expansion is on, as at a prompt. */
function wordsOf(line: string, cwd: string): string[] {
  const input = `set -o history -H\nprintf '%s\\0' ${line}\n`;
  const env = { PATH: process.env.PATH, HOME: cwd, HISTFILE: "" };
  const { stdout, stderr } = spawnSync("bash", ["--norc", "-s"], { input, cwd, env, encoding: "utf8" });
  assert.doesNotMatch(stderr, /^EXECUTED/m, line);
  return stdout.split("\0").slice(0, -1);
}

function textOfHtml(html: string): string {
  const entities: Record<string, string> = { amp: "&", lt: "<", gt: ">", quot: '"', "#39": "'" };
  return html.replaceAll(/<[^>]*>/g, "\n").replaceAll(/&(amp|lt|gt|quot|#39);/g, (_, name) => entities[name]!);
}

it("values and commands reach the command unchanged through a shell, and run nothing else", async () => {
  await using file = temporaryFile();
  const env = { DATABASE_URL: file.url, NO_COLOR: "1" };
  await using outbox = bind((await openStorage(file.url)).storage);
  await using host = commandHost(env);
  const paste = (line: string): string[] => wordsOf(line, dirname(file.url.replace("file:", "")));
  const assertPasted = (lines: readonly string[], expected: readonly (readonly string[])[]): void =>
    assert.deepEqual(lines.map(paste).toSorted(), expected.toSorted());
  async function run(line: string) {
    const { code, stdout, stderr } = await host.relay(paste(line.replace(MODULE_PLACEHOLDER, APP)));
    assert.equal(code, 0, `${line}\n${stderr}`);
    return JSON.parse(stdout);
  }
  async function onTerminal(columns: number, command: string, ...args: string[]): Promise<string> {
    await using terminal = startOnTerminal(RELAY, { args: [command, APP, ...args], env, columns });
    await terminal.exited;
    return terminal.shown.replaceAll("\r\n", "\n");
  }

  await outbox.storage.migrate();
  const records: LogRecord[] = [];
  const loggers = [{ category: ["owed"], sinks: ["all"] }, { category: ["logtape", "meta"], sinks: [] }];
  await configure({ sinks: { all: (record) => records.push(record) }, loggers, reset: true });
  await using _logging = { [Symbol.asyncDispose]: reset };
  for (const one of CASES) {
    for (const _ of [1, 2]) await outbox.transaction((tx) => fire(tx, one.Fired({ text: "" })));
    // The payload is longer than the dashboard shows, so that it prints a command.
    const body = new TextEncoder().encode(
      JSON.stringify({ event_id: one.name, payload: { text: "x".repeat(60_000) } }),
    );
    await receiveMessage(consumerOf(outbox, one), { topic: "orders", id: null, key: null, headers: {}, body });
  }
  await deliverPending(outbox);
  for (const { name, target } of CASES) await pause(outbox, { receiver: name, target });

  // Tables.
  const rowOf = (before: string, cells: number): string => `^${before}${` +(${WORD})`.repeat(cells)} `;
  const deliveries = ["--status", "dead", "--limit", "100"];
  assertPasted(
    copied(await onTerminal(1000, "deliveries", ...deliveries), rowOf(String.raw`\d+ +dead`, 3)),
    CASES.map(({ name, target }) => [name, target, name]),
  );
  assertPasted(
    copied(await onTerminal(1000, "events", "--limit", "100"), rowOf(String.raw`[\da-f-]{36}`, 2)),
    [...CASES, ...CASES].map(({ name }) => [name, name]),
  );
  assertPasted(
    copied(await onTerminal(1000, "targets", "--limit", "100"), `^(${WORD}) +(${WORD}) +paused `),
    CASES.map(({ name, target }) => [target, name]),
  );
  const names = CASES.map(({ name }) => [name]);
  assertPasted(copied(await onTerminal(1000, "dead"), String.raw`^(${WORD}) +[\da-f]{8} `), names);
  const shortened = copied(await onTerminal(90, "deliveries", ...deliveries), rowOf(String.raw`\d+ +dead`, 3));
  assert.deepEqual(shortened.map((row) => paste(row).length), CASES.map(() => 3));

  // Status.
  const status = await onTerminal(60, "status");
  const pausedTarget = `target (${VALUE}) of receiver (${VALUE}) is paused`;
  assertPasted(copied(status, pausedTarget), CASES.map(({ name, target }) => [target, name]));
  const keys = copied(status, `is blocked at (${VALUE}): `);
  assertPasted(keys, names);
  for (const [index, command] of commandsIn(status, "unblock").entries()) {
    const line = command.replace("unblock", "unblock --dry-run").replace(/KEY$/, () => keys[index]!);
    assert.equal((await run(line)).passed, 1, line);
  }

  // Show.
  const { name, target } = CASES.find((one) => one.target.includes("o'clock"))!;
  const [{ id }] = (await host.relay(["deliveries", APP, "--target", target, "--status", "pending"])
    .then(({ stdout }) => JSON.parse(stdout))).deliveries;
  const shown = await onTerminal(60, "show", id);
  assertPasted(copied(shown, `^key +(${VALUE})$`), [[name]]);
  assertPasted(copied(shown, String.raw`Z  (${WORD}) \[(${WORD})\] owed`), [[name, target]]);
  assertPasted(copied(shown, `waiting: target (${VALUE})`), [[target]]);

  // The dashboard.
  const dashboard = createDashboard(outbox, { authorize: () => ({ actor: "ann" }) });
  const delivery = await dashboard(new Request(`http://localhost/?page=delivery&id=${id}`));
  assertPasted(copied(textOfHtml(await delivery.text()), `Waiting: target (${VALUE})`), [[target]]);
  for (const { name } of CASES) {
    const page = await dashboard(
      new Request(`http://localhost/?${new URLSearchParams({ page: "message", id: name })}`),
    );
    const [command] = commandsIn(textOfHtml(await page.text()), "show");
    assert.deepEqual(paste(command!).slice(2).join("=").replace(/^--message-id=(.*)=--payload$/s, "$1"), name);
  }

  // The log. A command that is copied from a line of JSON may be wrong, but must be harmless.
  const hints = records.map(({ properties }) => String(properties.hint)).filter((hint) =>
    hint.includes("--message-id")
  );
  assert.equal(hints.length, CASES.length);
  for (const hint of hints) {
    const command = commandsIn(hint, "messages replay")[0]!;
    paste(JSON.stringify(commandsIn(hint, "show")[0]).slice(1, -1));
    assert.equal((await run(command)).replayed, 1, command);
  }

  // Findings.
  const findings = await onTerminal(60, "check");
  const resumed = [];
  for (const command of commandsIn(findings, "resume")) resumed.push((await run(command)).resumed.target);
  assert.deepEqual(resumed.toSorted(), CASES.map(({ target }) => target).toSorted());
  assertPasted(copied(findings, String.raw`W010  receiver (${VALUE})\s`), names);
  const requeued = [];
  for (const command of commandsIn(findings, "requeue")) requeued.push((await run(`${command} --dry-run`)).requeued);
  assert.equal((await run(`${commandsIn(findings, "dismiss")[0]} --dry-run`)).dismissed, CASES.length);
  assert.deepEqual(requeued, [CASES.length, ...CASES.map(() => 1)]);
});
