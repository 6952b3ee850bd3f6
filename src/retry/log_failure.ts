import { PayloadUndecodable, PayloadUpgradeFailed } from "../declaration/codec.ts";
import { isThrown } from "./control_errors.ts";
import type { ErrorDetail } from "../storage/contract/failures.ts";
import { isShown, type Properties, writeRecord } from "../util/console_log.ts";
import { isCovered, type Logger, writesOnlyToTerminal } from "../util/log.ts";
import { formatErrorDetail, summarizeError } from "./error_text.ts";
import { warnOnce } from "../util/once.ts";
import { currentOutboxName } from "../util/outbox_name.ts";
import { isTest } from "../util/test_mode.ts";

/** What happens next, in the same words for deliveries and consumed messages. */
export const IS_DEAD = "is dead and will not be retried";
export const NOT_COUNTED = ", and this attempt does not count";

/** The classes that say nothing about what failed. `errorType` adds to them whatever else it knows. */
const PLAIN_ERROR = /^(?:Type|Range|Reference|Syntax)?Error$/;
/** The end of a stack frame, with the file's name and line. Its directory or URL could hold a secret. */
const SOURCE_LINE = /[/\\]([\w.-]{1,64}\.[cm]?[jt]sx?:\d{1,7}):\d+\)?$/;

/** The log record of a failure in a receiver or a consumer's handler. */
export interface FailureRecord {
  readonly level: "debug" | "warn" | "error";
  /** Its placeholder `{error}` stands for what `errorType` makes of the error. */
  readonly template: string;
  readonly properties: Properties;
  /** What was thrown, with private values masked. */
  readonly thrown: ErrorDetail | undefined;
}

/** The outbox or consumer whose handler failed. */
interface Owner {
  readonly settings: { readonly logErrorDetails: boolean | undefined };
}

/**
 * Logs a failure. An error's text may quote a payload, so by default only a terminal shows its message, and only a
 * test its stack. The setting `logErrorDetails` adds the whole error everywhere if true, and nowhere if false.
 */
export function logFailure(log: Logger, owner: Owner, record: FailureRecord): void {
  const { level, template, properties, thrown } = record;
  const { logErrorDetails } = owner.settings;
  if (logErrorDetails !== false && !isCovered(log) && printInTest(owner, record)) return;
  if (thrown !== undefined && logErrorDetails) {
    log[level](`${template}\n{detail}`, { ...properties, detail: formatErrorDetail(thrown) });
  } else if (thrown !== undefined && logErrorDetails === undefined && writesOnlyToTerminal(log)) {
    log[level](template.replace("{error}", "{summary}"), { ...properties, summary: summarizeError(thrown) });
  } else {
    const location = thrown && PLAIN_ERROR.test(String(properties.error)) ? locationOf(thrown) : undefined;
    if (location === undefined) log[level](template, properties);
    else log[level](template.replace("{error}", "{error} at {location}"), { ...properties, location });
  }
}

/** The innermost line of the application in an error's stack, such as `mail.ts:12`. */
function locationOf({ stack = "" }: ErrorDetail): string | undefined {
  const frames = stack.split("\n").filter((frame) => !/node_modules|[( ](?:node|ext):/.test(frame));
  return frames.map((frame) => SOURCE_LINE.exec(frame)?.[1]).find((location) => location !== undefined);
}

/**
 * In a test, prints each of a handler's errors once per owner: a retry does not repeat it, but the next test's outbox
 * does. Returns whether it printed.
 */
function printInTest(owner: Owner, { level, template, properties, thrown }: FailureRecord): boolean {
  if (thrown === undefined || level === "debug" || !isTest() || !isShown(level, true)) return false;
  // Ids, times and attempt numbers differ between repeats of one error.
  const kind = summarizeError(thrown).split(/\s+/).filter((word) => !/\d/.test(word)).join(" ");
  const place = thrown.stack?.split("\n", 1)[0];
  return warnOnce(owner, "handler threw", `${properties.receiver ?? properties.topic} ${kind} ${place}`, () => {
    const outbox = currentOutboxName();
    writeRecord(level, `${outbox === undefined ? "" : `[${outbox}] `}${template}\n{detail}`, {
      ...properties,
      hint: "If the test expects this, hide the error with settings: { logErrorDetails: false }",
      detail: formatErrorDetail(thrown),
    });
  });
}

/** Says why a payload could not be decoded, for an error that the handler did not throw. */
export function describeDecodeFailure(error: unknown): string {
  if (isThrown(error, PayloadUpgradeFailed)) return "the event's upgrade failed";
  if (!isThrown(error, PayloadUndecodable)) return "the payload could not be decoded";
  return error.issues.length > 0 ? "the event's schema rejected the payload" : "the payload is invalid";
}

/** A delay for a log record, in seconds with at most one decimal. */
export function roundedSeconds(ms: number): number {
  return Math.round(ms / 100) / 10;
}
