import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process, { env } from "node:process";
import { freePort } from "./free_port.ts";
import { postgresBinaries } from "./postgres_binaries.ts";
import { waitFor } from "./wait_for.ts";

/** A private Postgres server on 127.0.0.1; disposing of it stops it and removes its data. */
export interface PostgresServer extends AsyncDisposable {
  readonly version: number;
  readonly port: number;
  readonly url: string;
  /** Stops the server and keeps its data. `"immediate"` is a crash: the next start recovers from the log. */
  stop(how?: "fast" | "immediate"): Promise<void>;
  /** Starts a stopped server, on the same port. */
  start(): Promise<void>;
  /** Starts a stopped server as a streaming standby of another. */
  follow(primary: PostgresServer): Promise<void>;
  /** Makes a standby the primary. */
  promote(): Promise<void>;
  /** Runs a client program of this version, such as `pg_dump`, in the server's private directory. */
  run(program: string, ...args: string[]): Promise<void>;
}

// A supervising shell. However the parent exits (even by SIGKILL), stdin closes, and the shell stops the server and
// removes its directory.
const holder = `
binaries=$1 folder=$2; shift 2
start() { "$binaries/postgres" -D "$folder/data" "$@" </dev/null >>"$folder/log" 2>&1 & }
stop() { kill -$1 $!; wait $!; echo "holder: stopped" >>"$folder/log"; }
while read -r word; do case $word in start) start "$@" ;; fast) stop INT ;; immediate) stop QUIT ;; esac; done
stop INT
rm -rf "$folder"
`;

/**
 * Starts a private server of the major version, which must be one that {@link postgresBinaries} finds.
 * @param how The fastest settings, fast ones that allow replication, or the server's own durable defaults.
 */
export function startPostgres(version: number, how: keyof typeof profiles = "fast"): Promise<PostgresServer> {
  return startServer(version, how, "initdb", ["-U", "postgres", "-A", "trust", "-E", "UTF8", "--locale=C"]);
}

/** Starts a streaming standby of a `"replicated"` server. */
export function startStandby({ version, url }: PostgresServer): Promise<PostgresServer> {
  return startServer(version, "replicated", "pg_basebackup", ["-d", url, "--write-recovery-conf", "--checkpoint=fast"]);
}

/** Swaps the roles of two servers. A clean shutdown sends all WAL to the standby, so nothing is lost. */
export async function switchOver(primary: PostgresServer, standby: PostgresServer): Promise<void> {
  const streaming = "do $$ begin assert exists (select from pg_stat_replication where state = 'streaming'); end $$";
  const isStreaming = () => primary.run("psql", "-Xc", streaming, primary.url).then(() => true, () => false);
  await waitFor(isStreaming, { what: "the standby to stream", everyMs: 100 });
  await primary.stop();
  await standby.promote();
  await primary.follow(standby);
}

/** Starts a server on the data directory that `creator` makes. */
async function startServer(
  version: number,
  how: keyof typeof profiles,
  creator: string,
  creatorArgs: string[],
): Promise<PostgresServer> {
  const user = otherUser();
  const binaries = postgresBinaries(version);
  const folder = mkdtempSync(join(tmpdir(), `owed-postgres-${version}-`));
  const port = await freePort();
  const runProgram = (program: string, ...args: string[]) =>
    run(join(binaries, program), args, { ...user, cwd: folder });

  try {
    chmodSync(folder, 0o700);
    if (user) execFileSync("chown", ["-R", `${user.uid}:${user.gid}`, folder]);
    await runProgram(creator, "-D", "data", "--no-sync", ...creatorArgs);
  } catch (error) {
    rmSync(folder, { recursive: true, force: true });
    throw error;
  }

  const settings = [...common, ...profiles[how]];
  const args = [binaries, folder, "-p", `${port}`, ...settings.flatMap((setting) => ["-c", setting])];
  const shell = spawn("/bin/sh", ["-c", holder, "sh", ...args], {
    ...user,
    cwd: folder,
    detached: true, // out of reach of the Ctrl-C that ends us: we stop the server, in order
    env: { ...env, LC_ALL: "C" },
    stdio: ["pipe", "ignore", "ignore"],
  });
  const exited = once(shell, "exit");

  async function start(): Promise<void> {
    const log = logFromNow();
    shell.stdin.write("start\n");
    const ready = () => readText(join(folder, "data/postmaster.pid")).split("\n")[7]?.trim() === "ready";
    // FATAL messages that reject clients during recovery are not startup failures.
    const refused = () => /FATAL: +(?! |the database system is)|PANIC|not found|cannot execute/.test(log());
    await waitFor(() => ready() || refused(), { what: `Postgres ${version} to start` });
    if (!ready()) throw new Error(`Cannot start Postgres ${version} from ${binaries}:\n${log()}`);
  }

  async function stop(how: "fast" | "immediate" = "fast"): Promise<void> {
    const log = logFromNow();
    shell.stdin.write(`${how}\n`);
    await waitFor(() => log().includes("holder: stopped"), { what: `Postgres ${version} to stop` });
  }

  async function follow(primary: PostgresServer): Promise<void> {
    writeFileSync(join(folder, "data/postgresql.auto.conf"), `primary_conninfo = '${primary.url}'\n`);
    writeFileSync(join(folder, "data/standby.signal"), "");
    await start();
  }

  async function remove(): Promise<void> {
    shell.stdin.end();
    await exited;
    rmSync(folder, { recursive: true, force: true });
  }

  function logFromNow(): () => string {
    const { length } = readText(join(folder, "log"));
    return () => readText(join(folder, "log")).slice(length);
  }

  try {
    await start();
  } catch (error) {
    await remove();
    throw error;
  }
  const url = `postgres://postgres@127.0.0.1:${port}/postgres`;
  const promote = () => runProgram("pg_ctl", "promote", "-D", "data");
  return { version, port, url, start, stop, follow, promote, run: runProgram, [Symbol.asyncDispose]: remove };
}

const common = [
  "listen_addresses=127.0.0.1",
  "unix_socket_directories=",
  "max_connections=200",
  "timezone=UTC",
];
// Without fsync a crash of the server loses nothing; only a crash of the machine would.
const profiles = {
  fast: ["fsync=off", "full_page_writes=off", "wal_level=minimal", "max_wal_senders=0"],
  replicated: ["fsync=off", "wal_level=logical", "wal_keep_size=64MB", "wal_retrieve_retry_interval=100ms"],
  durable: [],
};

// Postgres refuses to run as root.
function otherUser(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const id = (flag: string) => Number(execFileSync("id", [flag, "nobody"], { encoding: "utf8" }));
  return { uid: id("-u"), gid: id("-g") };
}

async function run(
  command: string,
  args: string[],
  options: { cwd: string; uid?: number; gid?: number },
) {
  const child = spawn(command, args, { ...options, env: { ...env, LC_ALL: "C" }, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on("data", (chunk) => output += chunk);
  }
  const [code] = await once(child, "close");
  if (code !== 0) throw new Error(`${command} ended with ${code}:\n${output}`);
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
