import { spawn } from "node:child_process";
import { once } from "node:events";
import process, { env, execPath, versions } from "node:process";
import { createInterface } from "node:readline";
import { waitFor } from "./wait_for.ts";

export type Runtime = "deno" | "bun" | "node";

/** Makes Node run this repository's TypeScript instead of dist/. */
export const NODE_FLAGS = [
  "--conditions=owed-source",
  "--disable-warning=ExperimentalWarning",
];

/** The runtime that runs this test. */
export const thisRuntime: Runtime = versions.bun ? "bun" : versions.deno ? "deno" : "node";

/** A runtime's executable. Node is the system's; outside the test tasks, only the current one of the others is known. */
export function runtimePath(runtime: Runtime): string {
  const named = env[`OWED_TEST_${runtime.toUpperCase()}`];
  if (named) return named;
  if (runtime === thisRuntime) return execPath;
  if (runtime === "node") return "node";
  throw new Error(
    `OWED_TEST_${runtime.toUpperCase()} must be set, and the tasks set it: run \`deno task test <file>\``,
  );
}

export interface Exit {
  code: number | null;
  signal: string | null;
}

export interface StartedProcess extends AsyncDisposable {
  readonly pid: number;
  /** The lines so far, in the order of arrival. */
  readonly stdout: readonly string[];
  readonly stderr: readonly string[];
  readonly exited: Promise<Exit>;
  /** The first line of either stream that contains the text or matches; fails at once if the process ends before. */
  line(pattern: string | RegExp): Promise<string>;
  kill(signal?: NodeJS.Signals): void;
  /** Writes to stdin and resolves once flushed. For long text, that means the process is reading. */
  write(text: string): Promise<void>;
  /** Ends the standard input. */
  endInput(): void;
  /** Stops reading the standard error, so that writes to it fail. */
  closeStderr(): void;
}

export interface StartOptions {
  runtime?: Runtime;
  args?: string[];
  env?: Record<string, string>;
  cwd?: string;
  /** Deno's permission flags; all by default. */
  permissions?: string[];
}

/** Runs a TypeScript file in a process of its own, which is killed at the end of the `await using` scope. */
export function startProcess(script: string | URL, options: StartOptions = {}): StartedProcess {
  const { runtime = thisRuntime, args = [], permissions = ["-A"] } = options;
  const path = script instanceof URL ? script.pathname : script;
  const before = { deno: ["run", "--no-check", "--quiet", ...permissions], bun: ["run"], node: NODE_FLAGS }[runtime];
  return startExecutable(runtimePath(runtime), { ...options, args: [...before, path, ...args] });
}

/** What the `owed` command logs once its relay listens for notifications and handles signals. */
export const RELAY_READY = "the relay is ready";

/** Resolves once a process has written a line for each pattern, by default `ready`. Kills it on failure. */
export async function whenReady(started: StartedProcess, ...patterns: (string | RegExp)[]): Promise<StartedProcess> {
  try {
    for (const pattern of patterns.length > 0 ? patterns : [/^ready$/]) await started.line(pattern);
    return started;
  } catch (error) {
    await started[Symbol.asyncDispose]();
    throw error;
  }
}

export interface RelayProcessOptions extends StartOptions {
  /** The outboxes to wait for, if the application exports several. */
  outboxes?: string[];
}

/** Runs the `owed` command as a relay, and resolves once it is ready. `OWED_LOG` must not hide the level `info`. */
export function startRelayProcess({ outboxes, ...options }: RelayProcessOptions): Promise<StartedProcess> {
  const env = { OWED_LOG: "info", ...options.env };
  const started = startProcess(new URL("../../relay.ts", import.meta.url), { ...options, env });
  return whenReady(started, ...outboxes?.map((name) => `[${name}] ${RELAY_READY}`) ?? [RELAY_READY]);
}

/** Like {@link startProcess}, for an executable. */
export function startExecutable(path: string, options: Omit<StartOptions, "runtime" | "permissions">): StartedProcess {
  const child = spawn(path, options.args ?? [], {
    cwd: options.cwd,
    // Tests run concurrently, so each relay picks a free port. Deno's update check would connect to a test's proxy.
    env: { ...env, NO_COLOR: "1", OWED_PORT: "0", DENO_NO_UPDATE_CHECK: "1", ...options.env },
    stdio: ["pipe", "pipe", "pipe"],
  });
  const stdout: string[] = [];
  const stderr: string[] = [];
  const all: string[] = [];
  let exit: Exit | undefined;
  const collect = (stream: NodeJS.ReadableStream, lines: string[]) =>
    createInterface({ input: stream }).on("line", (line) => {
      lines.push(line);
      all.push(line);
    });
  collect(child.stdout, stdout);
  collect(child.stderr, stderr);
  child.stdin.on("error", () => {}); // a process that has ended takes no more input
  const exited = once(child, "close").then(([code, signal]) => exit = { code, signal });
  const matches = (line: string, pattern: string | RegExp) =>
    typeof pattern === "string" ? line.includes(pattern) : pattern.test(line);

  return {
    pid: child.pid ?? 0,
    stdout,
    stderr,
    exited,
    // Not child.kill(): under Deno it reports the signal as the end of a process that caught it and exited by itself.
    kill: (signal = "SIGKILL") => void process.kill(child.pid!, signal),
    write: (text) => new Promise((resolve) => child.stdin.write(text, () => resolve())),
    endInput: () => void child.stdin.end(),
    closeStderr: () => void child.stderr.destroy(),
    async line(pattern) {
      const found = () => all.find((line) => matches(line, pattern));
      const what = `a line with ${pattern} from ${[path, ...options.args ?? []].join(" ")}`;
      const seen = () => `it wrote:\n${all.join("\n")}`;
      await waitFor(() => found() !== undefined || exit, { what })
        .catch((error: Error) => Promise.reject(new Error(`${error.message}; ${seen()}`)));
      const line = found();
      if (line === undefined) {
        throw new Error(`Ended with ${JSON.stringify(exit)} before ${what}; ${seen()}`);
      }
      return line;
    },
    async [Symbol.asyncDispose]() {
      if (!exit) child.kill("SIGKILL");
      await exited;
    },
  };
}
