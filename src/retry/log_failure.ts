import type { ErrorDetail } from "../storage/failures.ts";
import type { Properties } from "../util/console_log.ts";
import { type Logger, writesOnlyToTerminal } from "../util/log.ts";
import { formatErrorDetail, summarizeError } from "./error_text.ts";

/** What happens next, in the same words for deliveries and consumed messages. */
export const IS_DEAD = "is dead and will not be retried";
export const NOT_COUNTED = ", and this attempt does not count";

/** The log record of a failure in a receiver or a consumer's handler. */
export interface FailureRecord {
  readonly level: "debug" | "warn" | "error";
  /** Its placeholder `{error}` stands for the error's class. */
  readonly template: string;
  readonly properties: Properties;
  /** What was thrown, with private values masked. */
  readonly thrown: ErrorDetail | undefined;
}

/**
 * Logs a failure. An error's text may quote a payload, so by default only a terminal shows its message.
 *
 * @param logErrorDetails the setting: true adds the whole error everywhere, and false withholds it from a terminal too
 */
export function logFailure(
  log: Logger,
  logErrorDetails: boolean | undefined,
  { level, template, properties, thrown }: FailureRecord,
): void {
  if (thrown !== undefined && logErrorDetails) {
    log[level](`${template}\n{detail}`, { ...properties, detail: formatErrorDetail(thrown) });
  } else if (thrown !== undefined && logErrorDetails === undefined && writesOnlyToTerminal(log)) {
    log[level](template.replace("{error}", "{summary}"), { ...properties, summary: summarizeError(thrown) });
  } else {
    log[level](template, properties);
  }
}

/** A delay for a log record, in seconds with at most one decimal. */
export function roundedSeconds(ms: number): number {
  return Math.round(ms / 100) / 10;
}
