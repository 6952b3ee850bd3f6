import { type ChildProcess, spawn, type SpawnOptions } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import process from "node:process";

export interface ServerCommand extends Pick<SpawnOptions, "cwd" | "env" | "uid" | "gid"> {
  readonly program: string;
  readonly args: readonly string[];
  /** The file to which its output is appended. */
  readonly logPath: string;
}

/** Kills a process group once its own input closes, which happens however the test's process ends. */
const WATCHDOG = 'read -r _; kill -s KILL -- "-$0"';

/** One server of a cluster. It has its own process group, so a signal reaches its children and nothing else. */
export class ServerProcess implements AsyncDisposable {
  readonly #command: ServerCommand;
  #running: ChildProcess | undefined;

  constructor(command: ServerCommand) {
    this.#command = command;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  /** Starts the server unless it is running. It does not wait until the server answers. */
  start(): void {
    if (this.#running) return;
    const { program, args, logPath, ...options } = this.#command;
    const log = openSync(logPath, "a");
    const server = spawn(program, args, { ...options, detached: true, stdio: ["ignore", log, log] });
    closeSync(log);
    const watchdog = spawn("/bin/sh", ["-c", WATCHDOG, `${server.pid}`], {
      detached: true,
      stdio: ["pipe", "ignore", "ignore"],
    });
    this.#running = server.once("exit", () => {
      this.#running = undefined;
      watchdog.stdin.end();
    });
  }

  /** Shuts down gracefully. */
  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    return this.#end((server) => server.kill(signal));
  }

  /** Simulates a crash. */
  kill(): Promise<void> {
    return this.#end(() => this.#signalGroup("SIGKILL"));
  }

  /** Suspends the server. Its connections stay open, and the kernel still accepts new ones. */
  freeze(): void {
    this.#signalGroup("SIGSTOP");
  }

  thaw(): void {
    this.#signalGroup("SIGCONT");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  async #end(signal: (server: ChildProcess) => void): Promise<void> {
    if (!this.#running) return;
    const exited = once(this.#running, "exit");
    signal(this.#running);
    await exited;
  }

  #signalGroup(signal: NodeJS.Signals): void {
    if (this.#running) process.kill(-this.#running.pid!, signal);
  }
}
