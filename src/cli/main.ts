import process from "node:process";
import { commands } from "./commands.ts";
import { extractEnvFiles, parseArguments } from "./arguments.ts";
import { surviveDriverCrashes } from "./crashes.ts";
import { loadEnvFiles } from "./env_files.ts";
import { exitCodes } from "./exit_codes.ts";
import { reportFailure } from "./report_failure.ts";
import { logLevel } from "./logging.ts";
import { setBuiltInApp } from "./open_app.ts";
import { printLine } from "./output.ts";

/**
 * Parses the arguments and runs the command. Returns the exit code and never throws.
 *
 * @param app the application to use when the command line names none
 */
export async function main(args: readonly string[], app?: unknown): Promise<number> {
  // A closed pipe (`| head`) is not an error.
  process.stdout.on("error", (error: { code?: unknown }) => {
    if (error.code !== "EPIPE") throw error;
  });
  try {
    setBuiltInApp(app);
    const { envFiles, line } = extractEnvFiles(args);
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
    await printLine(args.shown);
    return exitCodes.ok;
  }
  using _crashes = surviveDriverCrashes();
  const command = commands.find(({ name }) => name === args.command)!;
  return await command.execute(args) ?? exitCodes.ok;
}
