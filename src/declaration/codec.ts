import { isDirectInstance, isError, isPlainObject, isPromise } from "../util/realm.ts";
import type { AnyEventDefinition } from "./event.ts";
import type { Json } from "./json.ts";
import type { SchemaIssue, SchemaResult } from "./schema.ts";
import { describeExtraFields, extraFieldsOf } from "./extra_fields.ts";
import { pathOfIssue } from "./payload_paths.ts";
import { validate } from "./validate.ts";

/** This release's declaration refuses a payload. Only another release can accept it, so the delivery waits for one. */
export class PayloadUndecodable extends Error {
  override readonly name = "PayloadUndecodable";
  /** Where in the payload; empty for the payload itself. */
  readonly path: string;
  /** The path in the message. Empty if the reason names the fields itself. */
  readonly shownPath: string;
  /** The expected and the actual type, that a custom check failed, or the fields that are not allowed. */
  readonly reason: string;
  /** The validator's issues. Non-enumerable, because they may quote payload values. */
  declare readonly issues: readonly SchemaIssue[];

  constructor(
    eventName: string,
    path: string,
    reason: string,
    issues: readonly SchemaIssue[] = [],
    shownPath: string = path,
  ) {
    super(`Cannot decode event "${eventName}": the payload${shownPath === "" ? "" : ` at ${shownPath}`} ${reason}`);
    this.path = path;
    this.shownPath = shownPath;
    this.reason = reason;
    Object.defineProperty(this, "issues", { value: issues });
  }
}

/** The declaration's `upgrade` threw, or returned undefined, a function or a promise. An ordinary failure. */
export class PayloadUpgradeFailed extends Error {
  override readonly name = "PayloadUpgradeFailed";
}

/**
 * Upgrades a parsed payload if it is older, applies the schema and deep-freezes the result. Returns a promise only if
 * the validator is asynchronous.
 *
 * @throws {PayloadUndecodable} naming the path, what was expected and the type, never the value
 * @throws {PayloadUpgradeFailed} with the message of any error that `upgrade` threw, which may quote the payload
 */
export function decodeJson(
  definition: AnyEventDefinition,
  payload: Json,
  version: number,
): unknown | Promise<unknown> {
  requireConversion(definition, version);
  const raw = applyUpgrade(definition, payload, version);
  if (definition.schema === undefined) {
    // An upgrade may have added non-JSON values, even if it returned the same object.
    return definition.upgrade === undefined ? freezeJson(payload) : deepFreeze(raw);
  }
  const result = validate(definition.schema, raw);
  // Promise.resolve gives callers a promise of this realm.
  if (isPromise(result)) return Promise.resolve(result).then((settled) => valueOf(definition, raw, settled));
  return valueOf(definition, raw, result);
}

/**
 * Refuses an older payload that nothing converts or validates, because a renamed field would be `undefined`.
 *
 * @throws {PayloadUndecodable} asking for an `upgrade`
 */
export function requireConversion({ name, version, schema, upgrade }: AnyEventDefinition, firedVersion: number): void {
  if (firedVersion >= version || schema !== undefined || upgrade !== undefined) return;
  const reason = `has version ${firedVersion}, and version ${version} is declared without an upgrade`;
  throw new PayloadUndecodable(name, "", `${reason}; add one, which can return the payload as it is if it still fits`);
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
  const extraFields = result.issues.flatMap(extraFieldsOf);
  const extra = extraFields.length === 0 ? "" : describeExtraFields(definition, raw, extraFields);
  const unnamed = result.issues.slice(1).filter((issue) => extraFieldsOf(issue).length === 0).length;
  const more = unnamed > 0 ? ` (and ${unnamed} more)` : "";
  if (extraFieldsOf(first).length > 0) {
    throw new PayloadUndecodable(definition.name, path, extra + more, result.issues, "");
  }
  const reason = `${describeIssue(first, at)}${more}${extra && `; the payload also ${extra}`}`;
  throw new PayloadUndecodable(definition.name, path, reason, result.issues);
}

/** The `code` in Zod, or the `type` in Valibot, of an issue from the application's own predicate. */
const CUSTOM_CHECKS = new Set<unknown>(["custom", "check", "check_items", "partial_check", "raw_check"]);

/** Does not use the validator's message, which may quote the value. */
function describeIssue(issue: SchemaIssue, value: unknown): string {
  const { code, type, expected } = issue as { code?: unknown; type?: unknown; expected?: unknown };
  if (typeof expected === "string" && expected !== "") return `must be ${expected}, got ${typeOf(value)}`;
  return CUSTOM_CHECKS.has(code ?? type)
    ? "failed a custom check of its schema, whose message is withheld because it may quote values"
    : `must be what its schema says, got ${typeOf(value)}`;
}

function locateIssue(issue: SchemaIssue, payload: unknown): { path: string; at: unknown } {
  let path = "";
  let at = payload;
  for (const key of pathOfIssue(issue)) {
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
