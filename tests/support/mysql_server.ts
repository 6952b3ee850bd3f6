import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { hasMicromamba, installCondaPackage } from "./conda.ts";
import { freePort } from "./free_port.ts";
import { waitFor } from "./wait_for.ts";

export const DEFAULT_MYSQL_VERSION = "8.4";

export interface MysqlServerOptions {
  /** A version of conda-forge's `mysql-server`, such as `"8.0"` or `"9"`. The default is the test run's, or 8.4. */
  readonly version?: string;
  /** More arguments of `mysqld`, such as `--sql-mode=ANSI`. They override the defaults. */
  readonly options?: readonly string[];
  /** Whether commits wait for the disk. Without that, killing the server still loses nothing. */
  readonly isDurable?: boolean;
}

/** A private MySQL server on 127.0.0.1. Disposal stops it and removes its data. */
export interface MysqlServer extends AsyncDisposable {
  readonly version: string;
  readonly port: number;
  /** Logs in as root, without a password, to the empty database `test`. */
  readonly url: string;
  /** Shuts the server down and keeps its data. */
  stop(): Promise<void>;
  /** Crashes the server. The next start recovers from the log. */
  kill(): Promise<void>;
  /** Starts a stopped server, on the same port. */
  start(): Promise<void>;
}

// A supervising shell. However the parent exits (even by SIGKILL), stdin closes, and the shell stops the server and
// removes its directory.
const HOLDER = `
folder=$1; shift
start() { "$@" </dev/null >>"$folder/log" 2>&1 & server=$!; }
stop() { [ -z "$server" ] || { kill -$1 $server; wait $server; }; server=; echo "holder: stopped" >>"$folder/log"; }
while read -r word; do case $word in start) start "$@" ;; *) stop $word ;; esac; done
stop KILL
rm -rf "$folder"`;

// The directory gets its name last, so an interrupted run is redone. Without auto.cnf, each copy gets its own UUID.
const INITIALIZE = `
template=$1; shift
[ -e "$template" ] && exit
rm -rf "$template.new"
echo "create database test;" >"$template.sql"
"$@" --initialize-insecure --datadir="$template.new" --init-file="$template.sql" --innodb-redo-log-capacity=8M &&
  rm "$template.new/auto.cnf" && mv "$template.new" "$template"`;

const COMMON = [
  "--bind-address=127.0.0.1",
  "--mysqlx=OFF",
  "--max-connections=500",
  "--innodb-buffer-pool-size=64M",
  "--innodb-log-buffer-size=8M",
  // These two save CPU on a machine with few cores.
  "--innodb-log-writer-threads=OFF",
  "--innodb-log-spin-cpu-pct-hwm=0",
];
const WITHOUT_FSYNC = [
  "--innodb-flush-method=nosync",
  "--innodb-flush-log-at-trx-commit=2",
  "--innodb-doublewrite=OFF",
  "--innodb-use-native-aio=OFF",
  "--sync-binlog=0",
];

/** Starts a private server. The first call for a version installs it from conda-forge. */
export async function startMysql(
  { version = process.env.OWED_TEST_MYSQL_VERSION ?? DEFAULT_MYSQL_VERSION, options = [], isDurable = false }:
    MysqlServerOptions = {},
): Promise<MysqlServer> {
  const { command, template } = install(version);
  const port = await freePort();
  const folder = mkdtempSync(join(tmpdir(), "owed-mysql-"));
  const logPath = join(folder, "log");
  const args = [
    ...command,
    ...[`--datadir=${folder}/data`, `--tmpdir=${folder}`, `--socket=${folder}/socket`, `--port=${port}`],
    ...COMMON,
    ...isDurable ? [] : WITHOUT_FSYNC,
    ...options,
  ];
  const shell = spawn("/bin/sh", ["-c", HOLDER, "sh", folder, ...args], {
    cwd: folder,
    detached: true, // so that Ctrl-C does not end the shell before it has cleaned up
    stdio: ["pipe", "ignore", "ignore"],
  });
  const exited = once(shell, "exit");

  /** Sends a word to the shell, and returns the new log text once it matches. */
  async function tell(word: string, until: RegExp, what: string): Promise<string> {
    const { length } = readFileSync(logPath, "utf8");
    const log = (): string => readFileSync(logPath, "utf8").slice(length);
    shell.stdin.write(`${word}\n`);
    await waitFor(() => until.test(log()), { what: `MySQL ${version} to ${what}`, everyMs: 25 })
      .catch((error: Error) => Promise.reject(new Error(`${error.message}; it wrote:\n${log()}`)));
    return log();
  }

  async function start(): Promise<void> {
    const log = await tell("start", /ready for connections|Aborting|error while loading/, "start");
    if (!log.includes("ready for connections")) throw new Error(`Cannot start MySQL ${version}:\n${log}`);
  }

  async function remove(): Promise<void> {
    shell.stdin.end();
    await exited;
    rmSync(folder, { recursive: true, force: true });
  }

  try {
    writeFileSync(logPath, "");
    cpSync(template, join(folder, "data"), { recursive: true });
    await start();
  } catch (error) {
    await remove();
    throw error;
  }
  return {
    version,
    port,
    url: `mysql://root@127.0.0.1:${port}/test`,
    start,
    stop: async () => void await tell("TERM", /holder: stopped/, "stop"),
    kill: async () => void await tell("KILL", /holder: stopped/, "die"),
    [Symbol.asyncDispose]: remove,
  };
}

/** Returns the server's command, and a data directory to copy: initialising one takes several seconds. */
function install(version: string): { command: string[]; template: string } {
  if (!hasMicromamba()) {
    throw new Error(
      `Cannot install MySQL ${version}: on Linux, install micromamba. Tests that do not start their own server can ` +
        `use OWED_TEST_MYSQL_URL instead`,
    );
  }
  const prefix = installCondaPackage("mysql-server", version);
  const asRoot = process.getuid?.() === 0 ? ["--user=root"] : [];
  const command = [join(prefix, "bin/mysqld"), "--no-defaults", `--basedir=${prefix}`, ...asRoot];
  const template = join(prefix, "empty-data");
  if (!existsSync(template)) {
    execFileSync("flock", [`${template}.lock`, "sh", "-c", INITIALIZE, "sh", template, ...command], { stdio: "pipe" });
  }
  return { command, template };
}
