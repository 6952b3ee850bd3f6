/**
 * Finds out which fields a schema uses, by validating a copy of the payload that records its reads. Standard Schema
 * cannot list its fields, and its output alone does not tell a dropped field from a renamed one.
 *
 * @module
 */
import { isInstance, isPlainObject, isPromise } from "../util/realm.ts";
import type { StandardSchema } from "./schema.ts";
import { validate } from "./validate.ts";

/** How a schema used one object of a payload. */
export interface Usage {
  /** The keys that the schema asked for by name, before any enumeration. These are its fields, not a record's keys. */
  readonly declared: Set<PropertyKey>;
  /** The keys whose values it read, or passed on in its output. */
  readonly read: Set<string>;
  /** Whether the schema enumerated the keys. Undefined if only reads were watched, which leaves `declared` empty. */
  isEnumerated: boolean | undefined;
}

type Usages = Map<object, Usage>;

/** Accessors record reads. Recording how the schema finds its keys takes a proxy. */
type Detail = "reads" | "reads and keys";

/** Validates a copy of the payload once or twice, and returns the usage of each of the payload's objects. */
export async function watchValidation(schema: StandardSchema, payload: unknown): Promise<ReadonlyMap<object, Usage>> {
  const reads = await validateCopy(schema, payload, "reads");
  // A proxy can make a transform throw, as `structuredClone` does. An asynchronous validator may leave that rejection
  // unhandled, which ends the process.
  if (reads.isAsync) return reads.usages;
  return (await validateCopy(schema, payload, "reads and keys").catch(() => reads)).usages;
}

async function validateCopy(
  schema: StandardSchema,
  payload: unknown,
  detail: Detail,
): Promise<{ readonly usages: Usages; readonly isAsync: boolean }> {
  const usages: Usages = new Map();
  const validation = validate(schema, watched(payload, usages, detail));
  const result = await validation;
  if (result.issues === undefined) readAll(result.value, new Set());
  return { usages, isAsync: isPromise(validation) };
}

function watched(value: unknown, usages: Usages, detail: Detail): unknown {
  if (Array.isArray(value)) return value.map((element) => watched(element, usages, detail));
  if (!isPlainObject(value)) return value;
  const usage: Usage = { declared: new Set(), read: new Set(), isEnumerated: undefined };
  usages.set(value, usage);
  const copy = {};
  // Accessors keep recording in the clone that ArkType makes before it deletes or transforms a field.
  for (const key of Object.keys(value)) {
    let field = watched(value[key], usages, detail);
    const get = (): unknown => {
      usage.read.add(key);
      return field;
    };
    Object.defineProperty(copy, key, { get, set: (next) => field = next, enumerable: true, configurable: true });
  }
  if (detail === "reads") return copy;
  usage.isEnumerated = false;
  return new Proxy(copy, {
    get(target, key): unknown {
      if (!usage.isEnumerated) usage.declared.add(key);
      return Reflect.get(target, key);
    },
    has(target, key): boolean {
      if (!usage.isEnumerated) usage.declared.add(key);
      return Reflect.has(target, key);
    },
    ownKeys(target): (string | symbol)[] {
      usage.isEnumerated = true;
      return Reflect.ownKeys(target);
    },
  });
}

function readAll(value: unknown, seen: Set<object>): void {
  if (typeof value !== "object" || value === null || seen.has(value)) return;
  seen.add(value);
  const parts = isInstance(value, Map) || isInstance(value, Set) ? value.values() : Object.values(value);
  for (const part of parts) readAll(part, seen);
}
