import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { it } from "node:test";
import { startProcess, whenReady } from "../../support/processes.ts";
import { requireInvariants } from "./invariants.ts";
import { exitOf, openDeployment, runs } from "./deployment.ts";

const ROUNDS = 5;
/** Events per process and round. */
const EACH = 12;

it("libSQL: heavy lock contention causes no event loop stall, loss or duplication", async () => {
  await using here = await openDeployment("libSQL");
  const start = (runtime: "deno" | "bun") =>
    whenReady(startProcess(new URL("./stormer.ts", import.meta.url), { runtime, env: { DATABASE_URL: here.url } }));
  await using one = await start("deno");
  await using other = await start("bun");
  const both = [one, other];
  using stack = new DisposableStack();
  const locker = stack.adopt(new DatabaseSync(here.url.slice("file:".length)), (database) => database.close());
  locker.exec("pragma busy_timeout = 60000");

  let events = 0;
  for (let round = 0; round < ROUNDS; round++) {
    const shares = both.map((each) => ({ each, from: (events += EACH) - EACH }));
    // Only the processes' timers end the lock, so a wait inside SQLite would make their fires time out.
    locker.exec("begin immediate");
    for (const { each, from } of shares) await each.write(`${from} ${from + EACH}\n`);
    for (const { each, from } of shares) await each.line(`timers ran from ${from}.`);
    for (const { each, from } of shares) assert.ok(!each.stdout.includes(`fired from ${from}.`), "The fires wait");
    locker.exec("commit");
    for (const { each, from } of shares) await each.line(`fired from ${from}.`);
  }
  await here.all("reserve", "succeeded");
  await here.all("mail", "succeeded");
  for (const each of both) each.endInput();
  for (const each of both) assert.deepEqual(await exitOf(each), { code: 0, signal: null }, each.stderr.join("\n"));

  await requireInvariants(here, Array.from({ length: events }, (_, n) => n));
  const all = runs(...both);
  assert.deepEqual([new Set(all).size, all.length], [2 * events, 2 * events], "Every delivery ran once");
});
