/**
 * Catches the mistakes by which a handler would succeed without having done its work. Bun and `deno run` do not check
 * types, and a handler may return anything. Every kind of receiver and consumer uses these checks.
 */
import { NoLongerNeeded } from "../errors.ts";
import { logger } from "../util/log.ts";
import { warnOnce } from "../util/once.ts";
import { isError, isPlainObject, isPromise } from "../util/realm.ts";
import { isThrown, NotYet, PermanentFailure, RetryAfter } from "./control_errors.ts";

const log = logger(["receiver"]);

const CONTROL_ERRORS = [RetryAfter, NotYet, PermanentFailure, NoLongerNeeded] as const;

/** The returned values that show that the handler's body has not run, each with the right form. */
const NEVER_RUN = {
  "a generator": "Write async (payload, ctx) => { ... } instead of function*",
  "a module with a handler": "Wrap the import in lazy()",
} as const;

/** The returned values that only cause a warning, because a handler that has done its work may return one by chance. */
const REMEDIES = {
  "an error": "To fail, throw it",
  "a list with an error": "To fail, throw the error, or in a batch pass it to ctx.fail",
  "the result of a rejected promise": "To fail, use Promise.all, or in a batch pass the reason to ctx.fail",
  "a failed response": "To fail, throw unless response.ok",
  "{ data, error } with an error": "To fail, check the result's error and throw it",
  "a list of { data, error } with an error": "To fail, throw the result's error, or in a batch pass it to ctx.fail",
  "a list of promises": "Nothing waits for them, so pass them to Promise.all",
  "a function": "Nothing calls it, so if it does the work, call it or use it as the handler",
  "a module": "To run a handler from it, make that its default export, and wrap the import in lazy()",
} as const;

/** What a returned value is, if that suggests a mistake. */
type Mistake = "a control error" | keyof typeof NEVER_RUN | keyof typeof REMEDIES;

/**
 * Checks what a handler returned, once that has been awaited.
 *
 * @param owner the outbox or consumer, for which each warning is logged once
 * @param handler names the handler in messages, such as `receiver "email"`
 * @throws the value, if it is a control error
 * @throws {TypeError} for a generator or an imported handler, whose body has not run
 */
export function checkReturned(value: unknown, owner: object, handler: string): void {
  const mistake = mistakeIn(value);
  if (mistake === "a control error") throw value;
  if (mistake === "a generator" || mistake === "a module with a handler") {
    throw new TypeError(`Cannot run ${handler}: it returned ${mistake}, whose body never runs. ${NEVER_RUN[mistake]}`);
  }
  if (mistake === undefined) return;
  warnOnce(owner, mistake, handler, () => {
    log.warn("{what}, which counts as a success. {remedy}", {
      what: `${handler} returned ${mistake}`,
      remedy: REMEDIES[mistake],
    });
  });
}

/** Warns once if a batch handler's error cancels several deliveries, because it was probably meant for one. */
export function warnOfCancelledBatch(error: unknown, size: number, owner: object, receiver: string): void {
  if (size === 1 || !isThrown(error, NoLongerNeeded)) return;
  warnOnce(owner, "cancelled a batch", receiver, () => {
    log.warn(
      "receiver {receiver} threw NoLongerNeeded, which cancels all {size} deliveries of its batch. Call " +
        "ctx.fail(index, new NoLongerNeeded(reason)) for each one that you mean to cancel",
      { receiver, size },
    );
  });
}

/** Whether a returned value counts as thrown. Never throws. */
export function countsAsThrown(value: unknown): boolean {
  return mistakeIn(value) === "a control error";
}

function mistakeIn(value: unknown): Mistake | undefined {
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return undefined;
  try {
    if (CONTROL_ERRORS.some((type) => value instanceof type)) return "a control error";
    if (isError(value)) return "an error";
    if (Array.isArray(value) && value.some(isError)) return "a list with an error";
    if (Array.isArray(value) && value.some(isPromise)) return "a list of promises";
    if (Array.isArray(value) && value.some(isRejection)) return "the result of a rejected promise";
    if (Array.isArray(value) && value.some(isFailedResult)) return "a list of { data, error } with an error";
    const { [Symbol.toStringTag]: tag } = value as { [Symbol.toStringTag]?: unknown };
    if (tag === "Generator" || tag === "AsyncGenerator") return "a generator";
    if (tag === "Response") return (value as Response).status >= 400 ? "a failed response" : undefined;
    if (tag !== "Module") return isFailedResult(value) ? "{ data, error } with an error" : undefined;
    // As from `() => import("./handler.ts")`.
    return typeof (value as { default?: unknown }).default === "function" ? "a module with a handler" : "a module";
  } catch {
    // A proxy may throw when it is read, which must not fail a handler that has done its work.
    return undefined;
  }
}

/** Whether a value is what `Promise.allSettled` reports for a promise that was rejected with an error. */
function isRejection(value: Partial<PromiseRejectedResult> | null | undefined): boolean {
  return value?.status === "rejected" && isError(value.reason);
}

/**
 * Whether a value is how SDKs such as Resend's and Supabase's report a failure: an `Error`, or the response's parsed
 * body in place of data. Anything else may be a database row that has columns with these names.
 */
function isFailedResult(value: unknown): boolean {
  if (typeof value !== "object" || value === null || !("data" in value && "error" in value)) return false;
  return isError(value.error) || (value.data == null && isPlainObject(value.error));
}

/**
 * Refuses `ctx.transaction(callback)`, the form of `outbox.transaction`. It throws instead of rejecting, so that a call
 * that is not awaited fails its handler too.
 *
 * @throws {TypeError} if an argument is a function
 */
export function rejectTransactionCallback(args: readonly unknown[], receiverKey: string): void {
  if (!args.some((argument) => typeof argument === "function")) return;
  throw new TypeError(
    `Cannot open the transaction of receiver "${receiverKey}": ctx.transaction() takes no callback. ` +
      "Write const tx = await ctx.transaction(), and then use tx.client",
  );
}
