import process from "node:process";
import { commands } from "./commands.ts";
import { extractCommonOptions, parseArguments } from "./arguments.ts";
import { surviveDriverCrashes } from "./crashes.ts";
import { loadEnvFiles } from "./env_files.ts";
import { exitCodes, UsageError } from "./exit_codes.ts";
import { reportFailure } from "./report_failure.ts";
import { logLevel } from "./logging.ts";
import { type BuiltIn, setCommonOptions } from "./open_app.ts";
import { printVerbatim, reserveStdout } from "./output.ts";
import { describeUnsupportedRuntime } from "../util/runtime_version.ts";

/** Parses the arguments and runs the command. Returns the exit code and never throws. */
export async function main(args: readonly string[], builtIn: BuiltIn = {}): Promise<number> {
  // Remove each listener before adding it, since a program may call `main` many times.
  process.stdout.off("error", ignoreClosedPipe).on("error", ignoreClosedPipe);
  process.stderr.off("error", ignoreLogFailure).on("error", ignoreLogFailure);
  try {
    const unsupported = describeUnsupportedRuntime(["Deno", "Bun", "Node"]);
    if (unsupported !== undefined) throw new UsageError(unsupported);
    const { envFiles, outboxes, line } = extractCommonOptions(args);
    checkBuiltIn(builtIn);
    if (line[0] !== "completion") loadEnvFiles(envFiles);
    setCommonOptions({ builtIn, wanted: outboxes, envFiles });
    logLevel(); // validates OWED_LOG before any work starts
    return await execute(line);
  } catch (error) {
    return reportFailure(error);
  }
}

/** Bun and `deno run` do not check types, and a misspelled option would leave the command without its application. */
function checkBuiltIn(builtIn: BuiltIn): void {
  const hasOnlyLoad = typeof builtIn === "object" && !("then" in builtIn) &&
    Object.keys(builtIn).every((key) => key === "load");
  if (hasOnlyLoad && (builtIn.load === undefined || typeof builtIn.load === "function")) return;
  throw new UsageError('Cannot use the options of relay(): expected { load: () => import("./outbox.ts") }');
}

async function execute(line: readonly string[]): Promise<number> {
  const args = parseArguments(line);
  if ("shown" in args) {
    await printVerbatim(args.shown);
    return exitCodes.ok;
  }
  using _crashes = surviveDriverCrashes();
  // What a relay's receivers print is the application's log, and stays where it is unless JSON was asked for.
  const isPlainRelay = args.command === "run" && !Reflect.get(args, "json");
  using _stdout = isPlainRelay ? undefined : reserveStdout();
  const command = commands.find(({ name }) => name === args.command)!;
  return await command.execute(args) ?? exitCodes.ok;
}

/** A closed pipe (`| head`) is not an error. */
function ignoreClosedPipe(error: { code?: unknown }): void {
  if (error.code !== "EPIPE") throw error;
}

/** Ignores errors on stderr: a relay must keep running if its log's reader exits, and has nowhere to report that. */
function ignoreLogFailure(): void {}
