import { DatabaseUnreachable } from "../errors.ts";
import { hasSqlState } from "../storage/connection/errors.ts";

/** Process exit codes. A second signal exits with 128 plus the signal number. */
export const exitCodes = {
  ok: 0,
  failed: 1,
  usage: 2,
  /** A check failed, or an id was not found. */
  negative: 3,
  unreachable: 4,
} as const;

/** Descriptions shared by the help and docs/reference/cli.md. */
export const exitCodeMeanings: readonly (readonly [code: string, meaning: string])[] = [
  [String(exitCodes.ok), "done"],
  [String(exitCodes.failed), "failed"],
  [String(exitCodes.usage), "a wrong command line or environment variable"],
  [String(exitCodes.negative), "a check found something, or an id was not found"],
  [String(exitCodes.unreachable), "the database is unreachable, or its file is missing"],
  ["128 + signal", "forced exit on a second signal (130, 143)"],
];

/** An invalid argument or environment variable. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** An id on the command line does not exist. */
export class NotFoundError extends Error {
  override readonly name = "NotFoundError";
}

/** The exit code for an error that ended the command. */
export function exitCodeOf(error: unknown): number {
  if (error instanceof UsageError) return exitCodes.usage;
  if (error instanceof NotFoundError) return exitCodes.negative;
  // A server that reports a lock timeout has been reached.
  if (error instanceof DatabaseUnreachable && !hasSqlState(error, "55P03")) return exitCodes.unreachable;
  return exitCodes.failed;
}
