import { isDirectInstance, isError, isPlainObject, isPromise } from "../util/realm.ts";
import type { AnyEventDefinition } from "./event.ts";
import type { Json } from "./json.ts";
import type { SchemaIssue, SchemaResult } from "./schema.ts";

/** A stored payload cannot be decoded. Retrying cannot help, so the delivery is dead immediately. */
export class PayloadUndecodable extends Error {
  override readonly name = "PayloadUndecodable";
  /** Where in the payload; empty for the payload itself. */
  readonly path: string;
  /** The expected and the actual type. */
  readonly reason: string;
  /** The validator's issues. Non-enumerable, because they may quote payload values. */
  declare readonly issues: readonly SchemaIssue[];

  constructor(eventName: string, path: string, reason: string, issues: readonly SchemaIssue[] = []) {
    super(`Cannot decode event "${eventName}": the payload${path === "" ? "" : ` at ${path}`} ${reason}`);
    this.path = path;
    this.reason = reason;
    Object.defineProperty(this, "issues", { value: issues });
  }
}

/** The declaration's `upgrade` threw, or returned undefined, a function or a promise. */
export class PayloadUpgradeFailed extends Error {
  override readonly name = "PayloadUpgradeFailed";
}

/**
 * Upgrades a parsed payload if it is older, applies the schema and deep-freezes the result. Returns a promise only if the
 * validator is asynchronous.
 *
 * @throws {PayloadUndecodable} naming the path, what was expected and the type, never the value
 * @throws {PayloadUpgradeFailed} with the message of any error that `upgrade` threw, which may quote the payload
 */
export function decodeJson(
  definition: AnyEventDefinition,
  payload: Json,
  version: number,
): unknown | Promise<unknown> {
  const raw = applyUpgrade(definition, payload, version);
  if (definition.schema === undefined) {
    // An upgrade may have added non-JSON values, even if it returned the same object.
    return definition.upgrade === undefined ? freezeJson(payload) : deepFreeze(raw);
  }
  const result = definition.schema["~standard"].validate(raw);
  // Promise.resolve gives callers a promise of this realm.
  if (isPromise(result)) return Promise.resolve(result).then((settled) => valueOf(definition, raw, settled));
  return valueOf(definition, raw, result);
}

/** Converts a payload of an older version with the declaration's `upgrade`. */
export function applyUpgrade(definition: AnyEventDefinition, payload: Json, version: number): unknown {
  if (definition.upgrade === undefined || version >= definition.version) return payload;
  const step = `event "${definition.name}" from version ${version} to ${definition.version}`;
  let result: unknown;
  try {
    result = definition.upgrade(payload, version);
  } catch (error) {
    throw new PayloadUpgradeFailed(`Cannot upgrade ${step}: its upgrade threw ${describeError(error)}`, {
      cause: error,
    });
  }
  if (result === undefined || typeof result === "function" || isPromise(result)) {
    const returned = isPromise(result) ? "a promise" : typeof result;
    throw new PayloadUpgradeFailed(
      `Cannot upgrade ${step}: its upgrade must return the payload, it returned ${returned}`,
    );
  }
  return result;
}

function valueOf(definition: AnyEventDefinition, raw: unknown, result: SchemaResult<unknown>): unknown {
  if (result.issues === undefined) return deepFreeze(result.value);
  const [first] = result.issues;
  if (first === undefined) throw new PayloadUndecodable(definition.name, "", "was refused by its schema");
  const { path, at } = locateIssue(first, raw);
  // Do not use the validator's message: some quote the value.
  const { expected } = first as { expected?: unknown };
  const wanted = typeof expected === "string" && expected !== "" ? expected : "what its schema says";
  const more = result.issues.length > 1 ? ` (and ${result.issues.length - 1} more)` : "";
  throw new PayloadUndecodable(definition.name, path, `must be ${wanted}, got ${typeOf(at)}${more}`, result.issues);
}

function locateIssue(issue: SchemaIssue, payload: unknown): { path: string; at: unknown } {
  let path = "";
  let at = payload;
  for (const part of issue.path ?? []) {
    const key = typeof part === "object" ? part.key : part;
    path += typeof key === "number" ? `[${key}]` : `${path === "" ? "" : "."}${String(key)}`;
    at = typeof at === "object" && at !== null && Object.hasOwn(at, key)
      ? (at as Record<PropertyKey, unknown>)[key]
      : undefined;
  }
  return { path, at };
}

function typeOf(value: unknown): string {
  if (value === null) return "null";
  if (Array.isArray(value)) return "an array";
  return value === undefined ? "nothing" : typeof value === "object" ? "an object" : `a ${typeof value}`;
}

function describeError(error: unknown): string {
  return isError(error) ? `${error.name}: ${error.message}` : `a ${typeof error}`;
}

// Fast path: freshly parsed JSON has no frozen parts or cycles to check for.
function freezeJson(value: Json): Json {
  // A consumed message may hold bytes, which cannot be frozen.
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return value;
  for (const key in value) freezeJson((value as Record<string, Json>)[key]!);
  return Object.freeze(value);
}

// Freezes only plain objects and arrays. Dates and class instances built by a schema belong to the receiver.
function deepFreeze<T>(value: T, frozen?: Set<object>): T {
  if (typeof value !== "object" || value === null) return value;
  if (!isPlainObject(value) && !isDirectInstance(value, Array)) return value;
  // A schema may return a shallowly frozen or cyclic value.
  if (Object.isFrozen(value)) {
    if (frozen?.has(value)) return value;
    (frozen ??= new Set()).add(value);
  }
  Object.freeze(value);
  for (const inner of Object.values(value)) deepFreeze(inner, frozen);
  return value;
}
