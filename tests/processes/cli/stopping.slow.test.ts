import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { it } from "node:test";
import { fireAll } from "../../../mod.ts";
import { drainOutbox } from "../../../src/passes/drain_outbox.ts";
import { openStorage } from "../../../src/cli/open_storage.ts";
import { temporaryFile } from "../../support/databases.ts";
import { startProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import bind, { Noted } from "../../support/cli/apps/function.ts";
import { app } from "../../support/cli/command.ts";
import { backendOf } from "../../../src/storage/contract/backend.ts";

/** Enough batches for a signal that follows the first to arrive before the last. */
const MANY = 8000;

it("a bulk change stops cleanly on the first signal and reports progress", async () => {
  await using file = temporaryFile();
  const { storage } = await openStorage(file.url);
  await storage.migrate();
  await using outbox = bind(storage);
  const ids = await outbox.transaction((tx) => fireAll(tx, Array.from({ length: MANY }, (_, n) => Noted({ n }))));
  const cancelledNow = async () =>
    (await backendOf(storage).findDeliveries({ receiverKey: "note" })).filter(({ status }) => status === "cancelled")
      .length;
  // Rows change oldest first, and polling one row is faster than counting all.
  const stopped = async (args: readonly string[], input: string, first: string) => {
    const isBegun = async () => {
      const [delivery] = await backendOf(storage).findDeliveries({ receiverKey: "note", eventId: ids[0] as string });
      return delivery?.status === first;
    };
    await using resume = temporaryFile("resume");
    await using command = startProcess(new URL("../../../relay.ts", import.meta.url), {
      args: [...args, "--json"],
      env: { DATABASE_URL: file.url, OWED_LOG: "off", RESUME_FILE: resume.path },
    });
    void command.write(input);
    command.endInput();
    await waitFor(isBegun, { what: `the first batch of ${args[0]}` });
    command.kill("SIGTERM");
    writeFileSync(resume.path, "");
    assert.deepEqual(await command.exited, { code: 0, signal: null });
    return JSON.parse(command.stdout.join("\n"));
  };

  const cancelling = ["cancel", app("pausing"), "--receiver", "note", "--reason", "a test", "--yes"];
  const { cancelled } = await stopped(cancelling, "", "cancelled");
  assert.equal(cancelled, await cancelledNow());
  assert.ok(cancelled < MANY, "It went on to its end");
  const replaying = ["replay", app("pausing"), "-", "--receiver", "note", "--yes"];
  const { reopened } = await stopped(replaying, ids.join("\n"), "pending");
  assert.equal(reopened, cancelled - await cancelledNow());
});

it("a command waiting for input exits on the first signal", async () => {
  await using file = temporaryFile();
  await (await openStorage(file.url)).storage.migrate();
  await using command = startProcess(new URL("../../../relay.ts", import.meta.url), {
    args: ["replay", app("function"), "-", "--yes"],
    env: { DATABASE_URL: file.url, OWED_LOG: "off" },
  });
  // More than any pipe holds.
  await command.write(" ".repeat(4_000_000));
  command.kill("SIGTERM");
  assert.deepEqual(await command.exited, { code: null, signal: "SIGTERM" });
});

it("a rate-limited requeue stops cleanly on the first signal and reports progress", async () => {
  await using file = temporaryFile();
  const { storage } = await openStorage(file.url);
  await storage.migrate();
  await using outbox = bind(storage);
  // At one a second, these outlast any pause of the test.
  const dead = 200;
  await outbox.transaction((tx) => fireAll(tx, Array.from({ length: dead }, (_, n) => Noted({ n }))));
  await drainOutbox(outbox);
  const statuses = async () =>
    (await backendOf(storage).findDeliveries({ receiverKey: "fail" })).map(({ status }) => status);
  assert.deepEqual(await statuses(), Array(dead).fill("dead"));
  // A batch a second: it waits for nearly all of the time.
  await using command = startProcess(new URL("../../../relay.ts", import.meta.url), {
    args: ["requeue", app("function"), "--rate", "1", "--receiver", "fail", "--json"],
    env: { DATABASE_URL: file.url, OWED_LOG: "off" },
  });
  await waitFor(async () => (await statuses()).includes("pending"), {
    what: "the first batch",
  });
  command.kill("SIGTERM");
  assert.deepEqual(await command.exited, { code: 0, signal: null });
  const pending = (await statuses()).filter((status) => status === "pending").length;
  assert.deepEqual(JSON.parse(command.stdout.join("\n")), { requeued: pending, dryRun: false });
  assert.ok(pending < dead, `It went on to its end: ${pending} are owed again`);
});
