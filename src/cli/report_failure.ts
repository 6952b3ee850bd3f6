import { stripVTControlCharacters } from "node:util";
import { DatabaseUnreachable } from "../errors.ts";
import { logger } from "../util/log.ts";
import { isError, isInstance } from "../util/realm.ts";
import { withConnectionAdvice } from "./connection_advice.ts";
import { exitCodeOf } from "./exit_codes.ts";
import { loadAdvice, ModuleLoadError } from "./load_advice.ts";
import { errorLineOf, printNotice } from "./output.ts";
import { redactSecrets } from "./secrets.ts";
import { currentOutboxName } from "../util/outbox_name.ts";

/** Prints a fatal error on one line and returns the exit code. */
export function reportFailure(thrown: unknown): number {
  const error = withConnectionAdvice(thrown);
  const name = currentOutboxName();
  const advice = error instanceof ModuleLoadError ? `. ${loadAdvice(error.cause)}` : "";
  printNotice(`owed: ${name === undefined ? "" : `[${name}] `}${formatError(error)}${advice}`);
  const stack = stackOf(error);
  if (stack !== undefined) logger(["cli"]).debug("{stack}", { stack: redactSecrets(stack) });
  return exitCodeOf(error);
}

/** Formats an error and its cause on one line, without secrets. */
export function formatError(error: unknown): string {
  const detail = textOf(error);
  const cause = isError(error) && error.cause !== undefined ? textOf(error.cause) : "";
  // The hint continues the sentence of one particular message, so it is added only to that one.
  const isUnreachable = error instanceof DatabaseUnreachable && detail.endsWith("can be reached from here");
  const hint = isUnreachable && currentOutboxName() === undefined ? ", and that DATABASE_URL is right" : "";
  return redactSecrets(cause === "" || detail.includes(cause) ? detail + hint : `${detail}${hint} (${plain(cause)})`);
}

function textOf(error: unknown): string {
  if (isInstance(error, AggregateError) && error.errors.length > 0) return textOf(error.errors[0]);
  if (!isError(error)) return String(error);
  const { code } = error as { code?: unknown };
  return error.message || (typeof code === "string" ? code : error.name);
}

function stackOf(error: unknown): string | undefined {
  if (!isError(error)) return undefined;
  return isError(error.cause) ? `${error.stack}\ncaused by ${error.cause.stack}` : error.stack;
}

/** A runtime lays out some errors, such as a module's syntax error, in colour and over several lines. */
function plain(cause: string): string {
  return errorLineOf(stripVTControlCharacters(cause));
}
