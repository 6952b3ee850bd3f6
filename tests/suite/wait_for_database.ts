/** `--wait-for-database` against a server that comes up late. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { app, relay } from "../support/cli/command.ts";
import { freePort } from "../support/free_port.ts";
import { type StartedProcess, startProcess } from "../support/processes.ts";
import { tcpProxy } from "../support/tcp_proxy.ts";
import { waitFor } from "../support/wait_for.ts";

export function startWaiting(url: string, ...args: string[]): StartedProcess {
  const env = { DATABASE_URL: url, OWED_LOG: "info" };
  return startProcess(new URL("../../relay.ts", import.meta.url), { args: [...args, "--wait-for-database"], env });
}

/** The statuses of `/livez` and `/readyz`. */
export async function probe(running: StartedProcess): Promise<number[]> {
  const [url] = /http:\/\/[^"\\]+/.exec(await running.line("probes and metrics at"))!;
  return await Promise.all(["/livez", "/readyz"].map(async (path) => {
    const response = await fetch(url + path, { headers: { connection: "close" } });
    await response.text();
    return response.status;
  }));
}

export function waitForDatabaseTests(freshDatabase: () => Promise<AsyncDisposable & { readonly url: string }>): void {
  it("relays and migrate may all start before the database", async () => {
    await using database = await freshDatabase();
    const late = new URL(database.url);
    late.host = `127.0.0.1:${await freePort()}`;
    await using running = startWaiting(late.href, app("function"));
    await using once = startWaiting(late.href, app("function"), "--once");
    await using migrating = startWaiting(late.href, "migrate", app("function"));
    for (const one of [running, once, migrating]) await one.line(/waiting for the database.*no connection/);
    assert.deepEqual(await probe(running), [200, 503]);

    await using _proxy = await tcpProxy(database.url, Number(late.port));
    for (const one of [migrating, once]) assert.equal((await one.exited).code, 0, one.stderr.join("\n"));
    await running.line("the relay is ready");
    await waitFor(async () => String(await probe(running)) === "200,200", { what: "both probes to pass" });
  });

  it("a signal ends the wait on a silent server, and only migrate fails", async () => {
    await using database = await freshDatabase();
    for (const [command, code] of [["run", 0], ["migrate", 1]] as const) {
      await using proxy = await tcpProxy(database.url);
      proxy.stall();
      await using waiting = startWaiting(proxy.url, command, app("function"));
      await waitFor(() => proxy.open > 0, { what: "a connection" });
      waiting.kill("SIGTERM");
      assert.equal((await waiting.exited).code, code, waiting.stderr.join("\n"));
    }
  });

  it("a rejected login fails as it does without the flag", async () => {
    await using database = await freshDatabase();
    const env = {
      DATABASE_URL: Object.assign(new URL(database.url), { username: "nobody", password: "hunter2" }).href,
    };
    for (const command of ["run", "migrate"]) {
      const plain = await relay([command, app("function")], { env });
      const waited = await relay([command, app("function"), "--wait-for-database"], { env });
      assert.notEqual(waited.code, 0);
      assert.equal(waited.code, plain.code);
      assert.doesNotMatch(waited.stderr, /hunter2|waiting for/);
    }
  });
}
