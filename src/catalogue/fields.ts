import type { JsonSchema } from "./payload_schema.ts";

/** A field of a payload, for a table. */
export interface Field {
  /** Such as `lines[].sku`. */
  readonly path: string;
  /** Such as `string | null`. */
  readonly type: string;
  /** Whether the enclosing object requires it. */
  readonly required: boolean;
}

/** Lists a payload's fields, including nested ones. */
export function fieldsOf(schema: JsonSchema): Field[] {
  return collectFields(schema, schema, "", new Set());
}

function collectFields(root: JsonSchema, part: unknown, path: string, open: ReadonlySet<unknown>): Field[] {
  const schema = resolveRef(root, part);
  // List a recursive schema only once.
  if (open.has(schema)) return [];
  const inner = new Set([...open, schema]);
  const required = Array.isArray(schema.required) ? schema.required : [];
  const fields = Object.entries(propertiesOf(schema)).flatMap(([name, value]) => {
    const here = path === "" ? name : `${path}.${name}`;
    const field = { path: here, type: typeOf(root, value), required: required.includes(name) };
    return [field, ...collectFields(root, value, here, inner)];
  });
  const items = typeof schema.items === "object" ? collectFields(root, schema.items, `${path}[]`, inner) : [];
  const parts = listOf(schema.allOf).flatMap((one) => collectFields(root, one, path, inner));
  const options = [...listOf(schema.anyOf), ...listOf(schema.oneOf)].map((one) =>
    collectFields(root, one, path, inner)
  );
  return [...fields, ...items, ...parts, ...mergeUnionFields(options)];
}

/** An object's named fields, with their schemas. */
export function propertiesOf(schema: JsonSchema): Record<string, unknown> {
  return (schema.properties ?? {}) as Record<string, unknown>;
}

function listOf(parts: unknown): readonly unknown[] {
  return Array.isArray(parts) ? parts : [];
}

/** Merges the fields of union members. A field is required only if every member requires it. */
function mergeUnionFields(forms: readonly (readonly Field[])[]): Field[] {
  return [...Map.groupBy(forms.flat(), ({ path }) => path)].map(([path, fields]) => ({
    path,
    type: unique(fields.map(({ type }) => type)).join(" | "),
    required: fields.length === forms.length && fields.every(({ required }) => required),
  }));
}

/** Formats a schema as a readable type. */
export function typeOf(root: JsonSchema, part: unknown, depth = 0): string {
  const schema = resolveRef(root, part);
  const options = schema.anyOf ?? schema.oneOf;
  if (Array.isArray(options) && depth < 4) {
    return unique(options.map((one) => typeOf(root, one, depth + 1))).join(" | ");
  }
  if ("const" in schema) return JSON.stringify(schema.const);
  if (Array.isArray(schema.enum)) return schema.enum.map((one) => JSON.stringify(one)).join(" | ");
  if (Array.isArray(schema.type)) return schema.type.map((type) => named(root, { ...schema, type }, depth)).join(" | ");
  return named(root, schema, depth);
}

function named(root: JsonSchema, schema: JsonSchema, depth: number): string {
  if (schema.type === "array") {
    const of = typeof schema.items === "object" && !Array.isArray(schema.items) && depth < 4
      ? typeOf(root, schema.items, depth + 1)
      : "any";
    return of.includes(" | ") ? `(${of})[]` : `${of}[]`;
  }
  if (typeof schema.type !== "string") return "any";
  return typeof schema.format === "string" ? `${schema.type} (${schema.format})` : schema.type;
}

/** Follows `$ref`s within the document. */
export function resolveRef(root: JsonSchema, part: unknown): JsonSchema {
  let schema = part;
  for (let steps = 0; steps < 100; steps++) {
    if (typeof schema !== "object" || schema === null) return {};
    const { $ref: reference } = schema as JsonSchema;
    if (typeof reference !== "string") return schema as JsonSchema;
    schema = reference.split("/").slice(1).reduce(
      (at: unknown, step) => (at as JsonSchema | undefined)?.[step.replaceAll("~1", "/").replaceAll("~0", "~")],
      root,
    );
  }
  return {};
}

function unique(texts: readonly string[]): string[] {
  return [...new Set(texts)];
}
