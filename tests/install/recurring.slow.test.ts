/**
 * Runs the nightly job of docs/guides/scheduling.md in new Deno and Bun projects, with the guide's own commands.
 * @module
 */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { guideFiles, guideSection, writeFiles } from "../frameworks/application.ts";
import { freshDatabase } from "../support/databases.ts";
import { runtimePath, type StartedProcess, startExecutable } from "../support/processes.ts";
import { tcpProxy } from "../support/tcp_proxy.ts";
import { waitFor } from "../support/wait_for.ts";
import { commandsOf } from "./guide.ts";
import { buildPackage, env, freshClone, run, workspace } from "./project.ts";

const SECTION = ["Run a job every night (cron)", "docs/guides/scheduling.md"] as const;
const files = guideFiles(...SECTION);
const clone = await freshClone();
await buildPackage(clone);

/** Calls `fireNightly` at each of the times in its arguments. */
const TICKS = `
import process from "node:process";
import { createOutbox, deliverPending } from "@owed/outbox";
import { postgresStorage } from "@owed/outbox/postgres";
import { fireNightly, report } from "./nightly.ts";
await using outbox = createOutbox({ storage: postgresStorage(process.env.DATABASE_URL), receivers: [report] });
await outbox.storage.migrate();
for (const time of process.argv.slice(2)) await fireNightly(outbox, new Date(time));
await deliverPending(outbox);`;

/** The guide's files, with each key of `changes` replaced by its value. */
function changed(changes: Record<string, string>): Record<string, string> {
  const result = { ...files };
  for (const [from, to] of Object.entries(changes)) {
    const path = Object.keys(files).find((path) => files[path]!.includes(from));
    assert.ok(path, `The recipe no longer contains ${from}`);
    result[path] = result[path]!.replace(from, to);
  }
  return result;
}

const EVERY_SECOND = {
  '"0 3 * * *"': '"* * * * * *"',
  '"* * * * *"': '"* * * * * *"',
  "options));": "options)); console.log(`Fired ${at}`);",
};

function timesAfter(prefix: string, ...workers: StartedProcess[]): string[] {
  const lines = workers.flatMap(({ stdout }) => stdout).filter((line) => line.startsWith(prefix));
  return lines.map((line) => line.slice(prefix.length)).sort();
}

const reportsOf = (...workers: StartedProcess[]) => timesAfter("Building the report for ", ...workers);

for (const [name, runtime] of [["Deno", "deno"], ["Bun", "bun"]] as const) {
  describe(`the nightly job in a new ${name} project`, () => {
    const cwd = join(workspace, runtime);
    const [add, command] = guideSection(...SECTION).split("\n").filter((line) => line.startsWith(`${runtime} `));
    const flags = command!.split(" ").slice(1, -1);

    before(async () => {
      mkdirSync(cwd);
      if (runtime === "bun") await run(cwd, "bun", "init", "--yes");
      else writeFiles(cwd, { "deno.json": '{ "workspace": ["./owed"] }' });
      await run(cwd, "sh", "-ec", commandsOf(name, clone) + add);
    });

    function start(DATABASE_URL: string, TZ: string, args = ["worker.ts"]): StartedProcess {
      return startExecutable(runtimePath(runtime), {
        cwd,
        args: [...flags, ...args],
        env: { ...env, DATABASE_URL, TZ },
      });
    }

    async function reportsAfterTicks(times: string[], changes: Record<string, string> = {}): Promise<string[]> {
      writeFiles(cwd, { ...changed(changes), "ticks.js": TICKS });
      await using database = await freshDatabase();
      await using script = start(database.url, "America/New_York", ["ticks.js", ...times]);
      assert.equal((await script.exited).code, 0, script.stderr.join("\n"));
      return reportsOf(script).map((time) => time.replace(":00.000", ""));
    }

    it("compiles, runs for the latest 03:00 in Berlin at its first start, and exits on SIGTERM", async () => {
      writeFiles(cwd, files);
      await run(cwd, runtime, "check", "worker.ts");
      await using database = await freshDatabase();
      await using worker = start(database.url, "Asia/Tokyo");
      await worker.line("Building the report");
      worker.kill("SIGTERM");
      assert.equal((await worker.exited).code, 0);
      const at = new Date(reportsOf(worker)[0]!);
      assert.equal(at.toLocaleTimeString("en-GB", { timeZone: "Europe/Berlin" }), "03:00:00");
    });

    it("runs once for each time that two replicas in different zones both fire", async () => {
      writeFiles(cwd, changed(EVERY_SECOND));
      await using database = await freshDatabase();
      await using first = start(database.url, "Asia/Tokyo");
      await using second = start(database.url, "America/New_York");
      const isFiredByBoth = (at: string) => [first, second].every((one) => timesAfter("Fired ", one).includes(at));
      await waitFor(() => new Set(reportsOf(first, second).filter(isFiredByBoth)).size >= 3, { what: "three runs" });
      for (const worker of [first, second]) worker.kill("SIGTERM");
      await Promise.all([first.exited, second.exited]);
      const reports = reportsOf(first, second);
      assert.deepEqual(reports, [...new Set(reports)]);
    });

    it("fires again after a database outage", async () => {
      writeFiles(cwd, changed({ ...EVERY_SECOND, "console.error": '() => console.log("A tick failed")' }));
      await using database = await freshDatabase();
      await using proxy = await tcpProxy(database.url);
      await using worker = start(proxy.url, "UTC");
      await worker.line("Building the report");
      proxy.unplug();
      proxy.cut("reset");
      await worker.line("A tick failed");
      const healedAt = new Date().toISOString();
      proxy.heal();
      await waitFor(() => reportsOf(worker).some((at) => at > healedAt), { what: "a run after the outage" });
    });

    it("runs only the latest of several missed nights", async () => {
      const reports = await reportsAfterTicks(["2026-01-10T02:01Z", "2026-01-11T01:59Z", "2026-01-13T09:00Z"]);
      assert.deepEqual(reports, ["2026-01-10T02:00Z", "2026-01-13T02:00Z"]);
    });

    it("runs each missed night once if it looks back a week", async () => {
      const week = { "previousRuns(1,": "previousRuns(7," };
      const reports = await reportsAfterTicks(["2026-01-16T09:00Z", "2026-01-19T09:00Z"], week);
      assert.deepEqual(reports, Array.from({ length: 10 }, (_, day) => `2026-01-${10 + day}T02:00Z`));
    });

    it("runs once on the nights when a clock change skips or repeats its time", async () => {
      const spring = ["01:01", "01:31", "09:00"].map((time) => `2026-03-29T${time}Z`);
      const autumn = ["00:31", "01:01", "01:31", "09:00"].map((time) => `2026-10-25T${time}Z`);
      const reports = await reportsAfterTicks([...spring, ...autumn], { "0 3 * * *": "30 2 * * *" });
      assert.deepEqual(reports, ["2026-03-29T01:00Z", "2026-10-25T00:30Z"]);
    });
  });
}
