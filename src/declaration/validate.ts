/**
 * Runs a schema so that an error in one of its callbacks reaches the caller, and nobody else.
 *
 * Zod drops promises: that of its first, synchronous try, and all but the first when several callbacks fail. An
 * unhandled rejection ends the process. `safeParseAsync` avoids only the former, and would slow synchronous schemas. So
 * the callbacks are wrapped, and report their errors past Zod. The application's own calls of the schema are unaffected.
 *
 * @module
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { isPromise } from "../util/realm.ts";
import type { SchemaResult, StandardSchema } from "./schema.ts";
import { type Callback, wrapZodCallbacks } from "./zod_callbacks.ts";

/** One run of a schema that has callbacks. */
interface Validation {
  /** Created once a callback has thrown or Zod has returned a promise. */
  outcome?: PromiseWithResolvers<SchemaResult<unknown>>;
}

const currentValidation = new AsyncLocalStorage<Validation | undefined>();

/** Validates a value. Returns a promise only if the schema is asynchronous, or one of Zod's callbacks throws. */
export function validate(
  schema: StandardSchema,
  value: unknown,
): SchemaResult<unknown> | Promise<SchemaResult<unknown>> {
  const standard = schema["~standard"];
  if (standard.vendor !== "zod" || !wrapZodCallbacks(schema, callAndReport)) return standard.validate(value);

  const validation: Validation = {};
  const result = currentValidation.run(validation, () => standard.validate(value));
  if (!isPromise(result)) return validation.outcome?.promise ?? result;
  const { promise, resolve, reject } = validation.outcome ??= Promise.withResolvers();
  result.then(resolve, reject);
  return promise;
}

function callAndReport(callback: Callback, self: unknown, args: unknown[]): unknown {
  const validation = currentValidation.getStore();
  if (validation === undefined) return callback.apply(self, args);
  try {
    // A callback may run a schema itself, and catch its errors.
    const result = currentValidation.run(undefined, () => callback.apply(self, args));
    return result instanceof Promise ? result.catch((error) => fail(validation, error)) : result;
  } catch (error) {
    return fail(validation, error);
  }
}

/** Rejects the validation. Returns a promise for Zod that never settles, and is therefore safe to drop. */
function fail(validation: Validation, error: unknown): Promise<never> {
  const { promise, reject } = validation.outcome ??= Promise.withResolvers();
  // Zod may have returned its result without waiting for this callback.
  promise.catch(() => {});
  reject(error);
  return new Promise(() => {});
}
