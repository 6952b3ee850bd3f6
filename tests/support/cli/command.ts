import { escapeControls } from "../../../src/util/escape.ts";
import { type StartedProcess, startProcess } from "../processes.ts";

export interface Ended {
  code: number | null;
  stdout: string;
  stderr: string;
}

export interface CommandOptions {
  env?: Record<string, string>;
  cwd?: string;
  /** Text to write before closing stdin. Without it, stdin stays open. */
  input?: string;
  /** An entry point to run in place of the package's. */
  entry?: string;
}

/** Runs the command to its end. The environment holds no `DATABASE_URL` but the given one. */
export async function relay(
  args: readonly string[],
  { env = {}, cwd, input, entry }: CommandOptions = {},
): Promise<Ended> {
  await using command = startProcess(entry ?? new URL("../../../relay.ts", import.meta.url), {
    args: [...args],
    env: { DATABASE_URL: ":memory:", OWED_LOG: "off", ...env },
    ...(cwd === undefined ? {} : { cwd }),
  });
  if (input !== undefined) {
    void command.write(input);
    command.endInput();
  }
  const { code } = await command.exited;
  return { code, stdout: command.stdout.join("\n"), stderr: command.stderr.join("\n") };
}

/** A process that runs commands one after the other, each to its end. */
export interface CommandHost extends AsyncDisposable {
  relay(args: readonly string[]): Promise<Ended>;
}

/** The process starts with the first command. */
export function commandHost(env: Record<string, string>): CommandHost {
  let host: StartedProcess | undefined;
  let last: Promise<unknown> = Promise.resolve();
  let count = 0;
  const run = async (args: readonly string[]): Promise<Ended> => {
    host ??= startProcess(new URL("host.ts", import.meta.url), { env: { OWED_LOG: "off", ...env } });
    const [stdout, stderr] = [host.stdout.length, host.stderr.length];
    count += 1;
    // Some runtimes end a line at U+2028.
    await host.write(`${escapeControls(JSON.stringify(args))}\n`);
    await host.line(`end ${count} of the output`);
    const end = await host.line(`end ${count} of the talk`);
    return {
      code: Number(end.split(": ")[1]),
      stdout: host.stdout.slice(stdout, -1).join("\n"),
      stderr: host.stderr.slice(stderr, -1).join("\n"),
    };
  };
  return {
    relay: (args) => {
      const ended = last.then(() => run(args));
      last = ended.catch(() => {});
      return ended;
    },
    [Symbol.asyncDispose]: async () => await host?.[Symbol.asyncDispose](),
  };
}

/** The path of an application in `apps/`. */
export function app(name: string): string {
  return new URL(`./apps/${name}.ts`, import.meta.url).pathname;
}
