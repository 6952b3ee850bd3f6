/**
 * Catches the mistakes by which a handler would succeed without having done its work. Bun and `deno run` do not check
 * types, and a handler may return anything. Every kind of receiver and consumer uses these checks.
 */
import { NoLongerNeeded } from "../errors.ts";
import { logger } from "../util/log.ts";
import { isFirstTime } from "../util/once.ts";
import { isError, isPromise } from "../util/realm.ts";
import { NotYet, PermanentFailure, RetryAfter } from "./control_errors.ts";

const log = logger(["receiver"]);

const CONTROL_ERRORS = [RetryAfter, NotYet, PermanentFailure, NoLongerNeeded] as const;

/** The returned values that only cause a warning, because a handler that has done its work may return one by chance. */
const REMEDIES = {
  "an error": "To fail, throw it",
  "a list with an error": "To fail, throw the error, or in a batch pass it to ctx.fail",
  "a list of promises": "Nothing waits for them, so pass them to Promise.all",
  "a function": "Nothing calls it, so if it does the work, call it or use it as the handler",
  "a module": "To use its default export as the handler, wrap the import in lazy()",
} as const;

/** What a returned value is, if that suggests a mistake. */
type Mistake = "a control error" | "a generator" | keyof typeof REMEDIES;

/**
 * Checks what a handler returned, once that has been awaited.
 *
 * @param owner the outbox or consumer, for which each warning is logged once
 * @param handler names the handler in messages, such as `receiver "email"`
 * @throws the value, if it is a control error
 * @throws {TypeError} for a generator, whose body has not run
 */
export function checkReturned(value: unknown, owner: object, handler: string): void {
  const mistake = mistakeIn(value);
  if (mistake === "a control error") throw value;
  if (mistake === "a generator") {
    throw new TypeError(
      `Cannot run ${handler}: it returned a generator, whose body never runs. ` +
        "Write async (payload, ctx) => { ... } instead of function*",
    );
  }
  if (mistake === undefined || !isFirstTime(owner, `${handler} returned ${mistake}`)) return;
  log.warn("{what}, which counts as a success. {remedy}", {
    what: `${handler} returned ${mistake}`,
    remedy: REMEDIES[mistake],
  });
}

function mistakeIn(value: unknown): Mistake | undefined {
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return undefined;
  try {
    if (CONTROL_ERRORS.some((type) => value instanceof type)) return "a control error";
    if (isError(value)) return "an error";
    if (Array.isArray(value) && value.some(isError)) return "a list with an error";
    if (Array.isArray(value) && value.some(isPromise)) return "a list of promises";
    const { [Symbol.toStringTag]: tag } = value as { [Symbol.toStringTag]?: unknown };
    if (tag === "Generator" || tag === "AsyncGenerator") return "a generator";
    // As from `() => import("./handler.ts")`.
    return tag === "Module" ? "a module" : undefined;
  } catch {
    // A proxy may throw when it is read, which must not fail a handler that has done its work.
    return undefined;
  }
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
