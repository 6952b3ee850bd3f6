import { rejectionScope } from "../storage/connection/errors.ts";
import { errorType, logger, type LogThrottle } from "../util/log.ts";
import { owedCommand } from "../util/command_line.ts";

const log = logger(["consuming"]);
const ADVICE = ". The database needs a repair: run {command} and compare the role with the output of {rolesCommand}";

/** Logs an outage as a warning, and a failure that waiting cannot fix as an error. */
export function logStorageFailure(
  message: string,
  properties: { readonly error: unknown } & Record<string, unknown>,
  throttle?: LogThrottle,
): void {
  const isPermanent = rejectionScope(properties.error) !== undefined;
  const level = isPermanent ? "error" : "warn";
  log[throttle?.level(level, level) ?? level](isPermanent ? message + ADVICE : message, {
    ...properties,
    error: errorType(properties.error),
    ...isPermanent && { command: owedCommand("check"), rolesCommand: owedCommand("migrate", "--print", "--roles") },
  });
}
