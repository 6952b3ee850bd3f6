import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { startProcess, startRelayProcess } from "../../support/processes.ts";
import { waitFor } from "../../support/wait_for.ts";
import { relay } from "../../support/cli/command.ts";

const token = "correct-horse-battery";

async function statusOf(url: string, headers: HeadersInit = {}): Promise<number> {
  const response = await fetch(url, { headers });
  await response.text();
  return response.status;
}

describe("owed --dashboard", () => {
  const cases = [
    { flags: [], anonymous: 404, page: 404, action: 404 },
    { flags: ["--dashboard"], anonymous: 401, page: 200, action: 200 },
    { flags: ["--read-only-dashboard"], anonymous: 401, page: 200, action: 403 },
  ];
  for (const { flags, ...expected } of cases) {
    it(`controls access and keeps probes open with ${flags[0] ?? "no flag"}`, async () => {
      await using running = await startRelayProcess({
        args: ["--port", "0", ...flags],
        env: { DATABASE_URL: ":memory:", OWED_DASHBOARD_TOKEN: token },
      });
      const [url] = /http:\/\/[\d.:]+/.exec(await running.line("probes and metrics at"))!;
      const headers = { authorization: `Bearer ${token}` };
      assert.equal(await statusOf(`${url}/livez`), 200);
      assert.deepEqual({
        anonymous: await statusOf(url),
        page: await statusOf(`${url}/dashboard`, headers),
        action: await statusOf(`${url}/dashboard?page=pause&lane=mail`, headers),
      }, expected);
    });
  }

  it("requires a token and a running server", async () => {
    for (
      const [flag, advice] of [["--port=0", /set OWED_DASHBOARD_TOKEN/], ["--no-http", /leave out/], [
        "--once",
        /cannot serve/,
      ]] as const
    ) {
      const { code, stderr } = await relay(["--dashboard", flag], { env: { OWED_DASHBOARD_TOKEN: "" } });
      assert.equal(code, 2);
      assert.match(stderr, advice);
    }
  });
});

describe("the dashboard demo", () => {
  it("shows an outage and stops on a signal", async () => {
    await using demo = startProcess(new URL("../../../examples/dashboard/demo.ts", import.meta.url), { args: ["0"] });
    const [url] = /http:\S+/.exec(await demo.line("Dashboard at"))!;
    const failures = async () => await (await fetch(`${url}?page=failures`)).text();
    await waitFor(async () => (await failures()).includes("ECONNREFUSED"), {
      what: "the partner's outage",
      everyMs: 100,
    });
    demo.kill("SIGINT");
    assert.equal((await demo.exited).code, 0);
  });

  it("opens with an hour of history and a blocked key, and logs links instead of commands", async () => {
    await using demo = startProcess(new URL("../../../examples/dashboard/demo.ts", import.meta.url), { args: ["0"] });
    const [url] = /http:\S+/.exec(await demo.line("Dashboard at"))!;
    const read = async (query: string) => await (await fetch(`${url}?page=${query}`)).text();
    assert.match(await read("overview"), /shipping\.book<\/strong> has 1 blocked key/);
    // Only the second of these records its successes in its own transaction.
    for (const receiver of ["receipts.email", "stock.reserve"]) {
      const bars = (await read(`receiver&key=${receiver}`)).match(/<path class="good"/g)!.length;
      assert.ok(bars > 30, `${receiver} has successes in ${bars} of 60 minutes`);
    }
    assert.ok((await demo.line("consumer accounting failed")).endsWith(`See ${url}?page=failures`));
    demo.kill("SIGINT");
    await demo.exited;
    assert.doesNotMatch(demo.stderr.join("\n"), /PATH\/TO/);
  });
});
