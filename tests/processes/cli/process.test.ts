import assert from "node:assert/strict";
import { it } from "node:test";
import { startRelayProcess } from "../../support/processes.ts";
import { app } from "../../support/cli/command.ts";

function startRelay(name: string, env: Record<string, string> = {}) {
  return startRelayProcess({
    args: [app(name), "--no-http", "--grace", "1h"],
    env: { DATABASE_URL: ":memory:", ...env },
  });
}

for (const [ending, env, code] of [["exits", { HANDLER_EXITS: "1" }, 7], ["returns", {}, 0]] as const) {
  it(`an application's signal handler that ${ending} runs after the drain`, async () => {
    await using relay = await startRelay("signal_handlers", env);
    await relay.line("started");
    relay.kill("SIGTERM");
    await relay.line("finishing running work");
    relay.endInput();
    assert.deepEqual(await relay.exited, { code, signal: null });
    const counts = JSON.stringify({ dead: 0, failed: 0, orphaned: 0, pending: 0, succeeded: 1 });
    assert.deepEqual(relay.stdout, ["started", "finished", counts, "flushing at SIGTERM", "late handler", "flushed"]);
  });
}

it("a relay keeps delivering after the reader of its log has gone", async () => {
  await using relay = await startRelay("failing");
  relay.closeStderr();
  for (const line of ["first", "second", "third"]) {
    await relay.write(`${line}\n`);
    await relay.line(`attempted ${line}`);
  }
  relay.kill("SIGTERM");
  assert.deepEqual(await relay.exited, { code: 0, signal: null });
  assert.equal(JSON.parse(relay.stdout.at(-1)!).dead, 3);
});
