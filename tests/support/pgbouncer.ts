import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { freePort } from "./free_port.ts";
import { waitFor } from "./wait_for.ts";

/** Where Debian's package has it; the task installs it. */
export const pgbouncer = { name: "PgBouncer", aptPackage: "pgbouncer", program: "/usr/sbin/pgbouncer" };

export interface Pgbouncer extends AsyncDisposable {
  readonly url: string;
}

/** Versions from 1.21 can track prepared statements, which would hide the faults that the tests look for. */
function canTrackStatements(): boolean {
  const [, minor] = /PgBouncer 1\.(\d+)/.exec(execFileSync(pgbouncer.program, ["--version"], { encoding: "utf8" })) ??
    [];
  return minor === undefined || Number(minor) >= 21;
}

/** Starts a PgBouncer in transaction mode in front of a server; `ignored` are start-up parameters that it swallows. */
export async function startPgbouncer(
  url: string,
  ignored = "extra_float_digits",
  settings: Readonly<Record<string, string | number>> = {},
): Promise<Pgbouncer> {
  const server = new URL(url);
  const folder = mkdtempSync(join(tmpdir(), "owed-pgbouncer-"));
  chmodSync(folder, 0o755);
  const port = await freePort();
  writeFileSync(join(folder, "users.txt"), `"${server.username || "postgres"}" "${server.password}"\n`);
  writeFileSync(
    join(folder, "pgbouncer.ini"),
    `[databases]
* = host=${server.hostname} port=${server.port}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = ${port}
unix_socket_dir =
auth_type = trust
auth_file = ${join(folder, "users.txt")}
pool_mode = transaction
default_pool_size = 20
max_client_conn = 200
ignore_startup_parameters = ${ignored}
${canTrackStatements() ? "max_prepared_statements = 0" : ""}
${Object.entries(settings).map(([name, value]) => `${name} = ${value}`).join("\n")}
`,
  );
  // It refuses to run as root.
  const user = process.getuid?.() === 0 ? ["-u", "nobody"] : [];
  const child = spawn(pgbouncer.program, [...user, join(folder, "pgbouncer.ini")], { stdio: "ignore" });
  const exited = once(child, "exit");
  const answers = () =>
    new Promise<boolean>((resolve) => {
      const socket = connect(port, "127.0.0.1");
      socket.on("connect", () => (socket.destroy(), resolve(true)));
      socket.on("error", () => resolve(false));
    });
  await waitFor(answers, { what: "pgbouncer to listen" });
  const through = new URL(url);
  through.hostname = "127.0.0.1";
  through.port = `${port}`;
  return {
    url: through.href,
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await exited;
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
