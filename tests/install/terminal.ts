/**
 * Runs commands as a user types them: in a shell, with aliases and exported variables.
 * @module
 */
import assert from "node:assert/strict";
import { shellWord } from "../../src/util/command_line.ts";
import { type Exit, type StartedProcess, startExecutable } from "../support/processes.ts";
import { waitFor } from "../support/wait_for.ts";
import { env, run } from "./project.ts";

/** Ends a wait that hangs. */
export const timeoutMs = 180_000;

export interface Program extends AsyncDisposable {
  /** Waits for the first line of output that contains the text or matches. */
  line(pattern: string | RegExp): Promise<string>;
  /** Sends SIGTERM, and fails unless the process then ends with code 0. */
  stop(): Promise<void>;
}

export class Terminal {
  readonly cwd: string;
  readonly profile: readonly string[];

  /** @param profile the lines that run before each command */
  constructor(cwd: string, profile: readonly string[] = []) {
    this.cwd = cwd;
    this.profile = profile;
  }

  /** A terminal that also exports these variables. */
  with(variables: Readonly<Record<string, string | number>>): Terminal {
    const exports = Object.entries(variables).map(([name, value]) => `export ${name}=${shellWord(String(value))}`);
    return new Terminal(this.cwd, [...this.profile, ...exports]);
  }

  /** Returns the standard output. Rejects if a command fails. */
  run(script: string): Promise<string> {
    return run(this.cwd, "sh", "-ec", [...this.profile, script].join("\n"));
  }

  /** Starts a command that runs until it is stopped. Variable assignments may precede it. */
  start(line: string): Program {
    const [, assignments, command] = /^((?:\w+=\S* )*)(.+)$/.exec(line)!;
    // With exec, signals reach the program. The trailing space makes sh expand the alias that follows.
    const script = [...this.profile, "alias exec='exec '", `${assignments}exec ${command}`].join("\n");
    return programOf(startExecutable("sh", { cwd: this.cwd, env, args: ["-ec", script] }));
  }
}

function programOf(child: StartedProcess): Program {
  let exit: Exit | undefined;
  child.exited.then((result) => exit = result);
  const terminate = (): Promise<Exit> => {
    if (exit === undefined) child.kill("SIGTERM");
    return waitFor(() => exit, { what: "the process to end by itself" });
  };
  return {
    line: (pattern) => child.line(pattern),
    stop: async () => assert.deepEqual(await terminate(), { code: 0, signal: null }, child.stderr.join("\n")),
    async [Symbol.asyncDispose]() {
      await using _killed = child;
      // SIGKILL alone would end `deno task` and leave its child running.
      await terminate();
    },
  };
}
