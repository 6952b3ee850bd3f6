/**
 * Describes errors for logs without their messages, which may quote a payload or a password. Applications can put any
 * text into the other fields too, so each is shown only if it has the form of a name, a code or a status.
 * @module
 */
import { describeCause, failureCauseOf } from "./failure_policy.ts";
import { describeHttpStatus } from "./http_status.ts";
import { isError, isInstance } from "./realm.ts";

type ErrorFields = Readonly<Record<string, unknown>>;

const MAX_CAUSES = 3;
const MAX_LENGTH = 64;

const CLASS_NAME = /^[A-Z_$][\w$]*$/;
const SQLSTATE = /^[0-9A-Z]{5}$/;
/** A part of a code such as `ERR_HTTP2_ERROR`, `card_declined` or `PGRST116`. A key or token mixes letters and digits. */
const CODE_WORD = /^(?:[A-Z]+|[a-z]*(?:[A-Z][a-z]+)*)\d{0,4}$/;
/** Longer numbers may be phone numbers or one-time passwords. */
const MAX_NUMERIC_CODE = 99_999;
/** Deno's `fetch` gives a network error no code, but ends its message with the operating system's number. */
const OS_ERROR = /\((os error \d{1,5})\)$/;

/**
 * Describes an error and its causes by class, HTTP status and code, as in `TypeError, caused by Error (ECONNREFUSED)`.
 * Never throws.
 *
 * @param brief leaves out the status and the causes, for a label that must have few values
 */
export function errorType(error: unknown, { brief = false }: { readonly brief?: boolean } = {}): string {
  try {
    if (Object(error) !== error) return error === null ? "null" : `a thrown ${typeof error}`;
    const [outer, ...causes] = chainOf(error as ErrorFields, brief ? 0 : MAX_CAUSES);
    const details = detailsOf(outer!, brief);
    const parts = [describe(nameOf(outer!) ?? `a thrown ${typeof error}`, details)];
    for (const cause of causes) {
      const [name, own] = [nameOf(cause), detailsOf(cause, brief)];
      // A wrapper often copies its cause's code, and a class alone adds nothing to a diagnosis of owed's.
      const added = own.filter((detail) => !details.includes(detail));
      const isTelling = own.length === 0 && name !== undefined && name !== "Error" && !failureCauseOf(error);
      if (added.length > 0 || isTelling) parts.push(describe(name ?? "an object", added));
      details.push(...added);
    }
    return parts.join(", caused by ");
  } catch {
    // Whatever a receiver throws, logging it must not throw.
    return "an unreadable error";
  }
}

function describe(name: string, details: readonly string[]): string {
  return details.length > 0 ? `${name} (${details.join(": ")})` : name;
}

function chainOf(error: ErrorFields, maxCauses: number): ErrorFields[] {
  const cause = error.cause ?? (isInstance(error, AggregateError) ? error.errors[0] : undefined);
  const goesOn = maxCauses > 0 && Object(cause) === cause && cause !== error;
  return goesOn ? [error, ...chainOf(cause as ErrorFields, maxCauses - 1)] : [error];
}

function nameOf(error: ErrorFields): string | undefined {
  // Resend's errors are plain objects whose name is a code. In other objects, it may be a person's name.
  if (!isError(error)) return isCode(error.name) && error.name.includes("_") ? error.name : undefined;
  // A subclass that sets no name inherits "Error".
  const isTelling = (name: unknown): boolean =>
    name !== "Error" &&
    (isCode(name) || typeof name === "string" && name.length <= MAX_LENGTH && CLASS_NAME.test(name));
  return [error.name, error.constructor?.name].find(isTelling) ?? "Error";
}

function detailsOf(error: ErrorFields, brief: boolean): string[] {
  const cause = failureCauseOf(error);
  // Bun.sql uses one `code` for many server errors and puts the SQLSTATE in `errno`.
  const code = isSqlState(error.errno) ? error.errno : codeOf(error);
  const details = [
    cause && describeCause(cause),
    !brief && describeHttpStatus(error),
    code,
    isSqlState(error.sqlState) && error.sqlState !== code && error.sqlState,
  ];
  return details.filter((detail) => typeof detail === "string");
}

function codeOf(error: ErrorFields): string | undefined {
  const { code } = error;
  if (isCode(code) || isSqlState(code)) return code;
  if (code === undefined && typeof error.message === "string") return OS_ERROR.exec(error.message)?.[1];
  // A DOMException's number only repeats its name.
  const isNumeric = Number.isInteger(code) && Math.abs(code as number) <= MAX_NUMERIC_CODE;
  return isNumeric && !isInstance(error, DOMException) ? `code ${code}` : undefined;
}

function isCode(text: unknown): text is string {
  return typeof text === "string" && text.length <= MAX_LENGTH && /^[A-Za-z]/.test(text) &&
    text.split(/[-_/]/).every((word) => CODE_WORD.test(word));
}

function isSqlState(text: unknown): text is string {
  return typeof text === "string" && SQLSTATE.test(text);
}
