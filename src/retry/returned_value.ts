/**
 * Decides whether a callback that returned has succeeded. Many libraries report a failure in their result, and others
 * return work that runs only on request, so `(order) => fetch(url)` must not be taken at its word. Libraries are
 * recognised by the shape of their values, because owed imports none of them.
 */
import { withHttpStatus } from "../util/http_status.ts";
import { isError } from "../util/realm.ts";
import { isControlError } from "./control_errors.ts";
import { errorDetail } from "./error_detail.ts";

// deno-lint-ignore no-explicit-any -- a callback may return anything
type Returned = any;

/** Lists nest as deep as `orders.map((order) => order.items.map(send))`, and the limit ends a cyclic one. */
const MAX_DEPTH = 4;

/** What SDKs put beside `error`. Any other field suggests a database row. */
const RESULT_FIELDS = /^(?:error|data|message|code|status|statusCode|statusText|count|headers|request|response)$/;
/** A column that identifies a database row, unlike the id of a request in an API's answer. */
const ID_COLUMN = /^(?!request|trace|correlation)(?:id|uuid|.*_id|.*I[dD])$/;
const TIMESTAMP_COLUMN = /^(?:created|updated)_?at$/i;

/** Stands for a failure that was returned as something other than an error. */
class ReturnedFailure extends Error {
  override readonly name = "ReturnedFailure";
}

/** Awaits a callback's result, and rejects if {@linkcode checkReturned} does not accept it. */
export async function requireSuccess(result: unknown, who: string): Promise<void> {
  const value = await result;
  if (value !== undefined) await checkReturned(value, who);
}

/**
 * Checks a callback's awaited result, and discards the body of each HTTP response in it to free the connection.
 *
 * @param who names the callback in messages, such as `receiver "email"`
 * @returns a promise only if the result is a list with promises, which have to be awaited too
 * @throws the failure that the result or one of its elements reports
 */
export function checkReturned(value: unknown, who: string): Promise<void> | void {
  const elements = elementsOf(value, 0);
  if (elements.some((element) => safely(() => hasMethods(element, "then")))) {
    const rejected = (reason: unknown): Error => errorFor(reason, who);
    // Also waits for those that follow a rejection, so that they do not overlap with the retry.
    const results = elements.map((element) => Promise.resolve(element).catch(rejected));
    return Promise.all(results).then((all) => checkReturned(all, who));
  }
  const failures = elements.flatMap((element) => safely(() => failureIn(element, who)) ?? []);
  // A control error could cancel the work of an element that needs a retry.
  if (failures.length > 0) throw failures.find((failure) => !isControlError(failure)) ?? failures[0];
}

/** The objects and functions in a result, without the lists and `Promise.allSettled` entries around them. */
function elementsOf(value: Returned, depth: number): unknown[] {
  if (Object(value) !== value || depth > MAX_DEPTH) return [];
  return safely(() => {
    // postgres.js and Bun.sql mark their lists of rows with the statement's command.
    if (Array.isArray(value)) return "command" in value ? [] : value.flatMap((one) => elementsOf(one, depth + 1));
    return value.status === "fulfilled" ? elementsOf(value.value, depth) : [value];
  }) ?? [];
}

/** The rule for one value. */
function failureIn(value: Returned, who: string): Error | undefined {
  if (isError(value)) return value;
  // openapi-fetch and similar clients return the response beside their own result.
  const failure = failureOfResponse(value, who) ?? failureOfResponse(value.response, who);
  if (failure) return failure;
  if (isFailedResult(value)) return errorFor(reasonIn(value), who);
  const unrun = describeUnrun(value);
  return unrun === undefined ? undefined : new TypeError(`Cannot run ${who}: it returned ${unrun}`);
}

function failureOfResponse(value: Returned, who: string): Error | undefined {
  if (!isResponse(value)) return undefined;
  release(value);
  const status = value.status ?? value.statusCode;
  if (status >= 200 && status < 300) return undefined;
  return withHttpStatus(new ReturnedFailure(`${who} returned a response with HTTP status ${status}`), status);
}

/** Recognises `fetch`, axios, undici and `node:http`. Each has methods, which a row that logs a request has not. */
function isResponse(value: Returned): boolean {
  return typeof (value?.status ?? value?.statusCode) === "number" &&
    (hasMethods(value.headers, "get") || value.headers != null && nodeStreamOf(value) !== undefined);
}

/** An unread body keeps its connection open. One that is being read is left to its reader. */
function release(response: Returned): void {
  if (hasMethods(response.body, "cancel")) response.body.cancel().catch(() => {});
  else nodeStreamOf(response)?.on("error", () => {}).resume();
}

function nodeStreamOf(response: Returned): Returned {
  // axios has `data` in place of `body`.
  return [response, "body" in response ? response.body : response.data].find((one) => hasMethods(one, "resume", "on"));
}

function isFailedResult(value: Returned): boolean {
  // neverthrow, ts-results-es, true-myth, better-result and oxide.ts
  if (value.isErr !== undefined) return (hasMethods(value, "isErr") ? value.isErr() : value.isErr) === true;
  // Effect's Either, Exit and Result, and fp-ts
  if (value._tag === "Left" || value._tag === "Failure") return true;
  // `Promise.allSettled`. With a text, it is more likely a business decision.
  if (value.status === "rejected" && Object(value.reason) === value.reason) return Object.keys(value).length === 2;
  // No database returns an `Error` in a column.
  if (isError(value.error)) return true;
  if (value.ok === false || value.success === false) return !isRow(value);
  // Resend and Supabase
  return Object.hasOwn(value, "error") && Boolean(value.error) && value.error.length !== 0 && value.data == null &&
    Object.keys(value).every((key) => RESULT_FIELDS.test(key));
}

function isRow(value: Returned): boolean {
  // The models of Sequelize and Mongoose keep their columns behind getters.
  if (hasMethods(value, "save")) return true;
  // A failed call may have an empty field for the id of what it would have created.
  return Object.keys(value).some((key) => (ID_COLUMN.test(key) || TIMESTAMP_COLUMN.test(key)) && value[key] != null);
}

function reasonIn(result: Returned): unknown {
  // An Exit has a cause, which Effect 4 turns into a list.
  const cause = result.cause?.reasons?.[0] ?? result.cause;
  return result.error ?? result.reason ?? result.left ?? result.failure ?? result.val ?? cause?.error ??
    cause?.defect ?? (hasMethods(result, "unwrapErr") ? result.unwrapErr() : result);
}

/** An error stays as it is, so that its class decides what happens next. */
function errorFor(reason: unknown, who: string): Error {
  if (isError(reason)) return reason;
  return safely(() => failureOfResponse(reason, who)) ??
    new ReturnedFailure(`${who} returned a failure: ${errorDetail(reason).message}`, { cause: reason });
}

/** Names work that has not run, and says how to run it. */
function describeUnrun(value: Returned): string | undefined {
  if (typeof value === "function") return "a function, which nothing calls. Call it, or return nothing";
  switch (value[Symbol.toStringTag]) {
    case "Generator":
    case "AsyncGenerator":
      return "a generator, whose body never runs. Write async (payload, ctx) => { ... } instead of function*";
    case "Iterator Helper":
      return "an iterator, whose callbacks never run. End it with toArray()";
    case "Module":
      return "a module, whose handler never runs. Make that its default export, and wrap the import in lazy()";
  }
  if (isEffect(value)) return "an Effect, which never runs. Pass it to Effect.runPromise";
  // A Subject also has `next`, and runs without a subscriber.
  if (hasMethods(value, "subscribe", "pipe") && !hasMethods(value, "next")) {
    return "an Observable, to which nothing subscribes. Pass it to lastValueFrom";
  }
  // Kysely's builders, and TypeORM's builders and Drizzle's prepared statements
  if (hasMethods(value, "execute", "compile") || hasMethods(value, "execute", "getQuery")) {
    return "a query, which is never sent. End it with execute()";
  }
  return undefined;
}

function isEffect(value: Returned): boolean {
  // Effect 3 marks its types with symbols, and Effect 4 with strings.
  const is = (type: string): boolean => Symbol.for(`effect/${type}`) in value || `~effect/${type}` in value;
  // Finished results and running fibers are Effects too.
  return (is("Effect") || is("Stream")) && !is("Fiber") && !["Success", "Right", "Some", "None"].includes(value._tag);
}

function hasMethods(value: Returned, ...names: string[]): boolean {
  return names.every((name) => typeof value?.[name] === "function");
}

/** A proxy or getter may throw when it is read, which must not fail a callback that has done its work. */
function safely<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
