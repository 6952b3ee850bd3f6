/** Signals for servers that a test has started. Each Postgres process leads its own group, so these go by process id. */
import { spawn } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import process from "node:process";

/** Continues the processes once its own input closes, which happens however the test's process ends. */
const WATCHDOG = 'read -r _; kill -s CONT "$@"';

/** A suspended server. Disposal continues it. */
export interface FrozenServer extends Disposable {
  readonly childPids: readonly number[];
}

/** Suspends a server and its children. */
export function freezeServer(pid: number): FrozenServer {
  // The parent comes first, so that it starts no more children.
  signal([pid], "SIGSTOP");
  const childPids = childrenOf(pid);
  signal(childPids, "SIGSTOP");
  const pids = [pid, ...childPids];
  const watchdog = spawn("/bin/sh", ["-c", WATCHDOG, "sh", ...pids.map(String)], {
    detached: true,
    stdio: ["pipe", "ignore", "ignore"],
  });
  return {
    childPids,
    [Symbol.dispose]() {
      signal(pids, "SIGCONT");
      watchdog.stdin.end();
    },
  };
}

/** Signals those of the processes that still exist. */
export function signal(pids: readonly number[], name: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, name);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }
}

function childrenOf(parent: number): number[] {
  return readdirSync("/proc").map(Number).filter((pid) => pid > 0 && parentOf(pid) === parent);
}

function parentOf(pid: number): number | undefined {
  try {
    return Number(/\) \S (\d+)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"))?.[1]);
  } catch {
    // The process has just ended.
    return undefined;
  }
}
