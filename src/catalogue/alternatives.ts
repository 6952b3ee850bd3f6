// Validators write the same choice in different ways: `string | null` as a list of types or as `anyOf`, and a set of
// values as `enum` or as a union of `const`. This file reduces them to one form, so that they compare as equal.

import { isWithinBounds } from "./compare_constraints.ts";
import { resolveRef } from "./fields.ts";
import type { JsonSchema } from "./payload_schema.ts";

/**
 * Splits a schema into its alternatives. Each has at most one `type` and is not itself a union. The literal values of
 * one type form a single alternative with an `enum`. A schema that is already in this form is returned as it is.
 *
 * @param root the document in which `$ref`s are resolved
 */
export function alternativesOf(root: JsonSchema, schema: JsonSchema): JsonSchema[] {
  const members = flatten(root, schema, []);
  const literals = members.flatMap((member) => literalsOf(member).filter((value) => isWithinBounds(value, member)));
  const enums = [...Map.groupBy(literals, jsonTypeOf)].map(([type, values]) =>
    type === "null" ? { type } : { type, enum: [...new Set(values)] }
  );
  return [...enums, ...members.filter((member) => !("const" in member || "enum" in member))];
}

/** Follows `$ref`s, also through a wrapper that adds only annotations, so that equal references yield one object. */
export function resolveWrapped(root: JsonSchema, part: unknown): JsonSchema {
  const schema = resolveRef(root, part);
  const { allOf, description: _description, title: _title, readOnly: _readOnly, ...others } = schema;
  const members = listOf(allOf);
  return members?.length === 1 && Object.keys(others).length === 0 ? resolveRef(root, members[0]) : schema;
}

/** The values of a schema's `const` or `enum`; empty if it has neither. */
function literalsOf(schema: JsonSchema): readonly unknown[] {
  return "const" in schema ? [schema.const] : listOf(schema.enum) ?? [];
}

/** @param enclosing the unions that contain this schema, because a union may list itself */
function flatten(root: JsonSchema, schema: JsonSchema, enclosing: readonly JsonSchema[]): JsonSchema[] {
  if (enclosing.includes(schema)) return [];
  const { anyOf, oneOf, allOf, ...shared } = schema;
  // Draft 7 ignores the keywords beside a `$ref`, so validators wrap it in an `allOf` with one member.
  const members = listOf(anyOf) ?? listOf(oneOf) ?? (listOf(allOf)?.length === 1 ? listOf(allOf) : undefined);
  if (members === undefined) return listOf(schema.type)?.map((type) => ({ ...schema, type })) ?? [schema];
  return members
    .flatMap((member) => flatten(root, resolveRef(root, member), [...enclosing, schema]))
    .flatMap((member) => Object.keys(shared).length === 0 ? [member] : flatten(root, { ...member, ...shared }, []));
}

function listOf(value: unknown): readonly unknown[] | undefined {
  return Array.isArray(value) ? value : undefined;
}

function jsonTypeOf(value: unknown): string {
  return value === null ? "null" : Array.isArray(value) ? "array" : typeof value;
}
