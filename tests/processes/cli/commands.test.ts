import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";
import { fire } from "../../../mod.ts";
import { exitCodeMeanings } from "../../../src/cli/exit_codes.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { temporaryFile } from "../../support/databases.ts";
import bind, { Noted } from "../../support/cli/apps/function.ts";
import lanes, { Sent } from "../../support/cli/apps/lanes.ts";
import { app, relay } from "../../support/cli/command.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** The JSON line that a run prints when stdout is not a terminal. */
function counts(those: Record<string, number>): string {
  return JSON.stringify({ dead: 0, failed: 0, orphaned: 0, pending: 0, succeeded: 0, ...those });
}

it("each command's help lists its exit codes or options", async () => {
  const [all, run, migrate, status] = await Promise.all([
    relay(["--help"]),
    relay(["run", "-h"]),
    relay(["migrate", "--help"]),
    relay(["status", "--help"]),
  ]);
  assert.match(all.stdout, /migrate.*\n[\s\S]*status[\s\S]*DATABASE_URL|DATABASE_URL[\s\S]*migrate/);
  const codes = exitCodeMeanings.map(([code, meaning]) => `${code} ${meaning}`).join("\n ");
  assert.ok(all.stdout.replaceAll(/ +/g, " ").includes(`Exit codes:\n ${codes}\n`), all.stdout);
  const flags = ["once", "limit", "worker-id", "batch-size", "passes", "concurrency", "grace", "lane", "all-lanes"];
  for (const flag of flags.map((name) => `--${name}`)) {
    assert.ok(run.stdout.includes(`\n  ${flag}`), `${flag} is explained`);
  }
  assert.match(migrate.stdout, /--print/);
  assert.match(status.stdout, /--json/);
  for (const { code, stderr } of [all, run, migrate, status]) {
    assert.deepEqual({ code, stderr }, { code: 0, stderr: "" });
  }
});

it("shell completion treats run as the default command", async () => {
  const [script, flags] = await Promise.all([relay(["completion", "bash"]), relay(["completion", "bash", "--on"])]);
  assert.match(script.stdout, /complete .* owed$/m);
  assert.match(flags.stdout, /--once/);
});

it("migrates, fills, inspects and drains a database", async () => {
  await using file = temporaryFile();
  const options = { env: { DATABASE_URL: file.url } };
  const command = (...args: string[]) => relay([args[0]!, app("function"), ...args.slice(1)], options);

  writeFileSync(file.path, "");
  const early = await command("run", "--once");
  assert.match(
    early.stderr,
    /migrations 1 "tables", 2 "ordered"(, \d+ "[^"]+")* are missing; run "owed migrate \S+function\.ts"/,
  );
  assert.equal(early.code, 1);
  assert.match(
    (await command("migrate", "--print")).stdout,
    /^begin[\s\S]*-- Migration 1 [\s\S]*create table[\s\S]*commit;\n*$/,
  );
  assert.match((await command("migrate", "--print", "--after", "1")).stdout, /^begin immediate;[^-]+-- Migration 2 /);
  for (const wrong of [["--after", "1"], ["--print", "--after", "99"]]) {
    assert.equal((await command("migrate", ...wrong)).code, 2);
  }
  assert.match((await command("migrate")).stdout, /^Applied migration 1 /);
  assert.match((await command("migrate")).stdout, /^Nothing to apply/);
  assert.equal((await command("run", "--once")).stdout, counts({}));

  const { storage } = await openStorage(file.url);
  await using outbox = bind(storage);
  await outbox.transaction(async (tx) => {
    for (const n of [1, 2, 3]) await fire(tx, Noted({ n }));
  });
  const owed = JSON.parse((await command("status")).stdout);
  assert.equal(owed.owed, 6);
  assert.deepEqual(owed.receivers.map(({ receiverKey }: { receiverKey: string }) => receiverKey).sort(), [
    "fail",
    "note",
  ]);
  assert.ok(owed.oldestOwedAgeSeconds >= 0);

  assert.equal((await command("run", "--limit", "2")).stdout, counts({ dead: 1, succeeded: 1 }));
  const rest = await command("run", "--once", "--json", "--worker-id", "box-1");
  assert.deepEqual(JSON.parse(rest.stdout), { dead: 2, failed: 0, orphaned: 0, pending: 0, succeeded: 2 });
  const after = JSON.parse((await command("status", "--json")).stdout);
  assert.deepEqual([after.owed, after.dead, after.oldestOwedAgeSeconds], [0, 3, null]);
  const workers = (await backendOf(storage).findDeliveries({})).map(({ claimedBy }) => claimedBy!.startsWith("box-1#"));
  assert.deepEqual(workers.sort(), [false, false, true, true, true, true]);
});

it("a relay serves the default lane, a named lane or all lanes", async () => {
  await using file = temporaryFile();
  const options = { env: { DATABASE_URL: file.url } };
  const once = async (...args: string[]) => (await relay([app("lanes"), "--once", ...args], options)).stdout;
  const { storage } = await openStorage(file.url);
  await storage.migrate();
  await using outbox = lanes(storage);
  const send = () => outbox.transaction((tx) => fire(tx, Sent({ n: 1 })));

  await send();
  assert.equal(await once(), counts({ succeeded: 1 }));
  assert.equal(await once("--lane", "default"), counts({}));
  assert.equal(await once("--lane", "mail"), counts({ pending: 1 }));
  assert.equal(await once("--lane", "phone"), counts({ succeeded: 1 }));
  await send();
  assert.equal(await once("--all-lanes"), counts({ pending: 1, succeeded: 2 }));
  await send();
  const passed = await relay([app("lanes"), "--lane", "phone", "--passes", "1", "--json"], options);
  assert.equal(passed.stdout, counts({ succeeded: 1 }));
});

it("an outbox that is bound to its storage keeps it", async () => {
  const env = { DATABASE_URL: "mongodb://not.used" };
  const ended = await relay([app("bound"), "--passes", "1", "--json"], { env });
  assert.deepEqual([ended.stderr, ended.code], ["", 0]);
  assert.deepEqual(JSON.parse(ended.stdout), { dead: 0, failed: 0, orphaned: 0, pending: 0, succeeded: 0 });
});

it("logs JSON lines when not on a terminal", async () => {
  const { stderr } = await relay([app("function"), "--passes", "1"], { env: { OWED_LOG: "info" } });
  const records = stderr.split("\n").map((line) => JSON.parse(line));
  assert.ok(records.some(({ message }) => message === "the relay is ready"), stderr);
});
