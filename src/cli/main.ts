import process from "node:process";
import { commands } from "./commands.ts";
import { extractCommonOptions, parseArguments } from "./arguments.ts";
import { surviveDriverCrashes } from "./crashes.ts";
import { loadEnvFiles } from "./env_files.ts";
import { exitCodes } from "./exit_codes.ts";
import { reportFailure } from "./report_failure.ts";
import { logLevel } from "./logging.ts";
import { setCommonOptions } from "./open_app.ts";
import { printVerbatim } from "./output.ts";

/**
 * Parses the arguments and runs the command. Returns the exit code and never throws.
 *
 * @param app the application to use when the command line names none
 */
export async function main(args: readonly string[], app?: unknown): Promise<number> {
  // Remove each listener before adding it, since a program may call `main` many times.
  process.stdout.off("error", ignoreClosedPipe).on("error", ignoreClosedPipe);
  process.stderr.off("error", ignoreLogFailure).on("error", ignoreLogFailure);
  try {
    const { envFiles, outboxes, line } = extractCommonOptions(args);
    setCommonOptions(app, outboxes, envFiles);
    if (line[0] !== "completion") loadEnvFiles(envFiles);
    logLevel(); // validates OWED_LOG before any work starts
    return await execute(line);
  } catch (error) {
    return reportFailure(error);
  }
}

async function execute(line: readonly string[]): Promise<number> {
  const args = parseArguments(line);
  if ("shown" in args) {
    await printVerbatim(args.shown);
    return exitCodes.ok;
  }
  using _crashes = surviveDriverCrashes();
  const command = commands.find(({ name }) => name === args.command)!;
  return await command.execute(args) ?? exitCodes.ok;
}

/** A closed pipe (`| head`) is not an error. */
function ignoreClosedPipe(error: { code?: unknown }): void {
  if (error.code !== "EPIPE") throw error;
}

/** Ignores errors on stderr: a relay must keep running if its log's reader exits, and has nowhere to report that. */
function ignoreLogFailure(): void {}
