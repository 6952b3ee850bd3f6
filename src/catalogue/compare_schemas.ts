import { resolveRef, typeOf } from "./fields.ts";
import type { JsonSchema } from "./payload_schema.ts";
import type { ChangeRule } from "./rules.ts";

/** A change within a payload. */
export interface FieldChange {
  readonly rule: ChangeRule;
  readonly path: string;
  readonly what: string;
}

/**
 * Lists the schema changes that break existing consumers or stored events. Adding an optional field breaks neither.
 * Differences that cannot be compared structurally count as a tightened type.
 */
export function compareSchemas(before: JsonSchema, after: JsonSchema): FieldChange[] {
  return new Comparison(before, after).changes(before, after, "");
}

class Comparison {
  readonly #before: JsonSchema;
  readonly #after: JsonSchema;
  /** The pairs being compared, to stop at recursive schemas. */
  readonly #open: (readonly [unknown, unknown])[] = [];

  constructor(before: JsonSchema, after: JsonSchema) {
    this.#before = before;
    this.#after = after;
  }

  changes(before: unknown, after: unknown, path: string): FieldChange[] {
    const [old, now] = [resolveRef(this.#before, before), resolveRef(this.#after, after)];
    if (this.#open.some(([a, b]) => a === old && b === now)) return [];
    this.#open.push([old, now]);
    try {
      return this.#compare(old, now, path);
    } finally {
      this.#open.pop();
    }
  }

  #compare(old: JsonSchema, now: JsonSchema, path: string): FieldChange[] {
    if (optionsOf(old) ?? optionsOf(now)) return this.#unions(old, now, path);
    const types = this.#types(old, now, path);
    if (types.length > 0) return types;
    return [...this.#fields(old, now, path), ...this.#items(old, now, path), ...compareConstraints(old, now, path)];
  }

  #types(old: JsonSchema, now: JsonSchema, path: string): FieldChange[] {
    const [before, after] = [typesOf(old), typesOf(now)];
    const [was, is] = [typeOf(this.#before, old), typeOf(this.#after, now)];
    if (before === null && after !== null) return [tightened(path, `anything was allowed, now ${is}`)];
    if (before !== null && after === null) return [widened(path, `${was} became anything`)];
    if (before === null || after === null) return [];
    const lost = before.filter((type) => !after.includes(type) && !(type === "integer" && after.includes("number")));
    if (lost.length > 0) return [tightened(path, `${was} became ${is}`)];
    const gained = after.filter((type) => !before.includes(type));
    return gained.length > 0 ? [widened(path, `${was} became ${is}`)] : [];
  }

  #fields(old: JsonSchema, now: JsonSchema, path: string): FieldChange[] {
    const [before, after] = [propertiesOf(old), propertiesOf(now)];
    const added = Object.keys(after).filter((name) => !Object.hasOwn(before, name));
    const changes: FieldChange[] = [];
    for (const [name, schema] of Object.entries(before)) {
      const here = path === "" ? name : `${path}.${name}`;
      if (Object.hasOwn(after, name)) {
        if (requires(old, name) && !requires(now, name)) {
          changes.push({ rule: "remove a field", path: here, what: "it was always there, and is optional now" });
        }
        if (!requires(old, name) && requires(now, name)) {
          changes.push({ rule: "add a required field", path: here, what: "it was optional, and is required now" });
        }
        changes.push(...this.changes(schema, after[name], here));
        continue;
      }
      // A removed field and an added field of the same type are probably a rename.
      const renamedTo = added.find((candidate) =>
        typeOf(this.#after, after[candidate]) === typeOf(this.#before, schema)
      );
      changes.push(
        renamedTo === undefined
          ? { rule: "remove a field", path: here, what: "it is gone" }
          : { rule: "rename a field", path: here, what: `it is gone, and ${renamedTo} of the same type is new` },
      );
    }
    for (const name of added.filter((name) => requires(now, name))) {
      changes.push({
        rule: "add a required field",
        path: path === "" ? name : `${path}.${name}`,
        what: "it is new and required",
      });
    }
    return changes;
  }

  #items(old: JsonSchema, now: JsonSchema, path: string): FieldChange[] {
    const [before, after] = [old.items, now.items];
    if (Array.isArray(before) || Array.isArray(after)) {
      return same(before, after) ? [] : [tightened(`${path}[]`, "the tuple differs")];
    }
    return [
      ...before === undefined && after === undefined ? [] : this.changes(before ?? {}, after ?? {}, `${path}[]`),
      ...this.#others(old.additionalProperties, now.additionalProperties, path),
    ];
  }

  /** Compares `additionalProperties`. Stored events may have such fields, so forbidding them is breaking. */
  #others(before: unknown = true, after: unknown = true, path: string): FieldChange[] {
    if (before === false || same(before, after)) return [];
    if (after === false) return [tightened(path, "fields that are not named are no longer allowed")];
    return this.changes(before === true ? {} : before, after === true ? {} : after, `${path}[*]`);
  }

  /** Each old union member needs a compatible new one. Unmatched members are compared by position. */
  #unions(old: JsonSchema, now: JsonSchema, path: string): FieldChange[] {
    const [before, after] = [optionsOf(old) ?? [old], optionsOf(now) ?? [now]];
    const [was, is] = [typeOf(this.#before, old), typeOf(this.#after, now)];
    const fits = (a: unknown, b: unknown) => this.changes(a, b, path).length === 0;
    const left = before.filter((option) => !after.some((candidate) => fits(option, candidate)));
    const fresh = after.filter((option) => !before.some((candidate) => fits(candidate, option)));
    if (left.length === 0) return fresh.length === 0 ? [] : [widened(path, `${was} became ${is}`)];
    if (left.length === fresh.length) return left.flatMap((option, index) => this.changes(option, fresh[index], path));
    return [tightened(path, `${was} became ${is}`)];
  }
}

function tightened(path: string, what: string): FieldChange {
  return { rule: "tighten a type", path, what };
}

// Widening is breaking because existing consumers receive types they do not expect.
function widened(path: string, what: string): FieldChange {
  return { rule: "change a field's meaning", path, what };
}

function optionsOf(schema: JsonSchema): unknown[] | undefined {
  const options = schema.anyOf ?? schema.oneOf;
  return Array.isArray(options) ? options : undefined;
}

/** The types that a value may have; null for any. */
function typesOf(schema: JsonSchema): readonly string[] | null {
  const { type } = schema;
  if (typeof type === "string") return [type];
  if (Array.isArray(type)) return type;
  const values = "const" in schema ? [schema.const] : Array.isArray(schema.enum) ? schema.enum : null;
  if (values === null) return null;
  return [...new Set(values.map((value) => value === null ? "null" : Array.isArray(value) ? "array" : typeof value))];
}

function propertiesOf(schema: JsonSchema): Record<string, unknown> {
  return (schema.properties ?? {}) as Record<string, unknown>;
}

function requires({ required }: JsonSchema, name: string): boolean {
  return Array.isArray(required) && required.includes(name);
}

function same(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

const LOWER_BOUNDS = ["minimum", "exclusiveMinimum", "minLength", "minItems", "minProperties"];
const UPPER_BOUNDS = ["maximum", "exclusiveMaximum", "maxLength", "maxItems", "maxProperties"];

/** Constraints that count as tightened when added or changed. */
const CONSTRAINTS = [
  "pattern",
  "format",
  "multipleOf",
  "uniqueItems",
  "contentEncoding",
  "allOf",
  "not",
  "propertyNames",
];

/** Lists tightened constraints on an unchanged type. Relaxing a constraint is not breaking. */
export function compareConstraints(old: JsonSchema, now: JsonSchema, path: string): FieldChange[] {
  const changes: FieldChange[] = [];
  const tightened = (what: string) => changes.push({ rule: "tighten a type", path, what });
  for (const keyword of LOWER_BOUNDS) compare(keyword, old[keyword] ?? -Infinity, now[keyword] ?? -Infinity, 1);
  for (const keyword of UPPER_BOUNDS) compare(keyword, old[keyword] ?? Infinity, now[keyword] ?? Infinity, -1);
  for (const keyword of CONSTRAINTS) {
    if (now[keyword] === undefined || same(old[keyword], now[keyword])) continue;
    // The pattern that a validator emits for a format varies between its releases.
    if (keyword === "pattern" && now.format !== undefined) continue;
    tightened(old[keyword] === undefined ? `${keyword} is new` : `${keyword} differs`);
  }
  const [before, after] = [valuesOf(old), valuesOf(now)];
  if (after !== null) {
    const lost = before?.filter((value) => !after.includes(value));
    if (lost === undefined) tightened(`only ${after.join(", ")} is left`);
    else if (lost.length > 0) tightened(`${lost.join(", ")} is no longer allowed`);
  }
  return changes;

  function compare(keyword: string, was: unknown, is: unknown, direction: 1 | -1): void {
    if ((Number(is) - Number(was)) * direction > 0) {
      tightened(`${keyword} went from ${formatBound(was)} to ${formatBound(is)}`);
    }
  }
}

/** The `const` or `enum` values as JSON strings; null if unrestricted. */
function valuesOf(schema: JsonSchema): string[] | null {
  if ("const" in schema) return [JSON.stringify(schema.const)];
  return Array.isArray(schema.enum) ? schema.enum.map((value) => JSON.stringify(value)) : null;
}

function formatBound(bound: unknown): string {
  return Number.isFinite(bound) ? String(bound) : "none";
}
