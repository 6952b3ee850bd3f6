import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { describe, it } from "node:test";
import { type StartedProcess, startRelayProcess } from "../../support/processes.ts";
import { freePort } from "../../support/free_port.ts";
import { waitFor } from "../../support/wait_for.ts";
import { exitOf, kinds, metricsAfter, openDeployment } from "../e2e/deployment.ts";
import { app, relay } from "../../support/cli/command.ts";

const token = "correct-horse-battery";

/** Where a relay serves its pages, once it does. */
async function served(running: StartedProcess): Promise<string> {
  const line = await running.line("probes and metrics at");
  return /http:\/\/[^"\\]+/.exec(line)![0];
}

/** A connection that a client keeps open, with one answer read. */
async function keptAlive(url: string): Promise<Socket> {
  const { hostname, port } = new URL(url);
  const socket = connect(Number(port), hostname);
  socket.on("error", () => {});
  socket.write("GET /livez HTTP/1.1\r\nHost: relay\r\n\r\n");
  await once(socket, "data");
  return socket;
}

async function statuses(url: string, ...paths: string[]): Promise<number[]> {
  return await Promise.all(paths.map(async (path) => {
    const response = await fetch(url + path, { headers: { connection: "close" } });
    await response.text();
    return response.status;
  }));
}

for (const kind of kinds) {
  describe(`relay HTTP endpoints on ${kind}`, () => {
    it("report liveness, readiness and metrics", async () => {
      await using here = await openDeployment(kind);
      await using running = await here.relay({ env: { OWED_DELIVER_TOKEN: token } });
      const url = await served(running);
      assert.deepEqual(await statuses(url, "/livez", "/readyz", "/healthz", "/nothing"), [200, 200, 200, 404]);
      await here.work(5);
      await here.all("reserve", "succeeded");
      const text = await metricsAfter(url, "reserve", 5);
      assert.match(text, /owed_deliveries_total\{receiver="reserve",outcome="succeeded"\} 5\n/);
      assert.match(text, /owed_up 1\n/);
      assert.match(text, new RegExp(`owed_build_info\\{.*storage="${kind}.*\\} 1\n`, "i"));

      const post = (authorization?: string) =>
        fetch(`${url}/deliver?deadline=50s`, {
          method: "POST",
          headers: authorization === undefined ? {} : { authorization },
        });
      for (const wrong of [undefined, "Bearer wrong-wrong-wrong-wrong"]) assert.equal((await post(wrong)).status, 401);
      const answer = await post(`Bearer ${token}`);
      assert.equal(answer.status, 200);
      assert.equal((await answer.json()).more, false);
      assert.ok(!running.stderr.join("\n").includes(token), "The token is not logged");
    });

    it("report draining after SIGTERM, and open connections do not delay exit", async () => {
      await using here = await openDeployment(kind);
      await here.work(1);
      await using running = await here.relay({ env: { JOURNEY_HOLDS: "until told" } });
      const url = await served(running);
      await running.line("holding reserve");
      const kept = await Promise.all([keptAlive(url), keptAlive(url), keptAlive(url)]);
      const ended = Promise.all(kept.map((socket) => once(socket, "close")));
      running.kill("SIGTERM");
      await running.line("stopping at");
      assert.deepEqual(await statuses(url, "/readyz", "/livez", "/deliver"), [503, 200, 404]);
      void running.write("go on\n");
      assert.deepEqual(await exitOf(running), { code: 0, signal: null });
      await ended;
    });
  });
}

describe("the relay's HTTP address", () => {
  const start = (args: string[], env: Record<string, string> = {}) =>
    startRelayProcess({
      args: [app("function"), ...args],
      env: { DATABASE_URL: ":memory:", ...env },
    });

  it("is taken from the arguments before the environment", async () => {
    const [port, other] = [await freePort(), await freePort()];
    await using byArgument = await start(["--port", String(port)], { OWED_PORT: String(other) });
    assert.equal(await served(byArgument), `http://127.0.0.1:${port}`);
    await using byVariable = await start([], { OWED_PORT: String(other), OWED_HOST: "::1" });
    const url = await served(byVariable);
    assert.equal(url, `http://[::1]:${other}`);
    assert.deepEqual(await statuses(url, "/readyz"), [200]);
  });

  it("is not bound with --no-http", async () => {
    await using running = await start(["--no-http"], { OWED_PORT: "1" });
    assert.ok(!running.stderr.some((line) => line.includes("probes and metrics")));
  });

  it("a port in use fails startup with a short error", async () => {
    await using first = await start(["--port", "0"]);
    const { port } = new URL(await served(first));
    const ended = await relay([app("function"), "--port", port]);
    assert.equal(
      ended.stderr,
      `owed: Cannot listen on 127.0.0.1:${port}: the port is in use; choose another --port (0 picks a free port), ` +
        `or --no-http`,
    );
    assert.deepEqual([ended.code, ended.stdout], [1, ""]);
  });

  it("a non-local address fails startup with a short error", async () => {
    const ended = await relay([app("function"), "--host", "192.0.2.1"]);
    assert.match(ended.stderr, /^owed: Cannot listen on 192.0.2.1:0: this machine has no such address; [^\n]*$/);
    assert.equal(ended.code, 1);
  });

  it("the permissions of the relay's task suffice", async (t) => {
    if (!("Deno" in globalThis)) return t.skip("permissions are Deno's");
    await using running = await startRelayProcess({
      args: [app("function")],
      cwd: new URL("../../..", import.meta.url).pathname,
      env: { DATABASE_URL: ":memory:" },
      permissions: ["-P=relay"],
    });
    const url = await served(running);
    assert.deepEqual(await statuses(url, "/livez", "/readyz", "/metrics"), [200, 200, 200]);
    running.kill("SIGTERM");
    assert.deepEqual(await exitOf(running), { code: 0, signal: null });
    await waitFor(() => running.stdout.length > 0, { what: "the counts" });
  });
});
