import { resolveWrapped } from "./alternatives.ts";
import { compareConstraints } from "./compare_constraints.ts";
import { propertiesOf, resolveRef, typeOf } from "./fields.ts";
import { type Alternative, type Pair, pairAlternatives, taggedAlternativesOf } from "./pair_alternatives.ts";
import type { JsonSchema } from "./payload_schema.ts";
import { isBreaking, type SchemaChange } from "./schema_change.ts";

/**
 * Lists the changes between two schemas that matter to stored events or to readers with the earlier schema. Differences
 * that cannot be compared structurally count as tightened.
 *
 * Most schemas ignore fields that they do not name. The comparison assumes that stored events have no such fields, so
 * adding an optional field is not a change.
 */
export function compareSchemas(before: JsonSchema, after: JsonSchema): SchemaChange[] {
  // An estimate pairs the unions inside its alternatives by type, tag and order alone, so estimates do not multiply.
  const estimate: Estimate = ({ from, to }) =>
    new Comparison(before, after, () => []).changes(from.schema, to.schema, "");
  const changes = new Comparison(before, after, estimate).changes(before, after, "");
  // Several variants of a union often have the same change.
  return [...new Map(changes.map((change) => [JSON.stringify(change), change])).values()];
}

/** Lists the changes that a pair of alternatives would have, to choose among several partners. */
type Estimate = (pair: Pair) => SchemaChange[];

/** Remembers pairs of schemas. */
class VisitedPairs {
  readonly #partners = new Map<JsonSchema, Set<JsonSchema>>();

  /** Adds a pair, and returns whether it is new. */
  add(old: JsonSchema, now: JsonSchema): boolean {
    const partners = this.#partners.get(old) ?? new Set();
    if (partners.has(now)) return false;
    this.#partners.set(old, partners.add(now));
    return true;
  }
}

class Comparison {
  readonly #before: JsonSchema;
  readonly #after: JsonSchema;
  readonly #estimate: Estimate;
  // A part that several `$ref`s name is compared once, and reported at its first path. That also ends recursion.
  readonly #visitedSchemas = new VisitedPairs();
  readonly #visitedAlternatives = new VisitedPairs();

  constructor(before: JsonSchema, after: JsonSchema, estimate: Estimate) {
    this.#before = before;
    this.#after = after;
    this.#estimate = estimate;
  }

  /** Compares two schemas as unions. A schema that is no union has one alternative. */
  changes(before: unknown, after: unknown, path: string): SchemaChange[] {
    const [old, now] = [resolveWrapped(this.#before, before), resolveWrapped(this.#after, after)];
    if (!this.#visitedSchemas.add(old, now)) return [];
    const [oldOptions, newOptions] = [taggedAlternativesOf(this.#before, old), taggedAlternativesOf(this.#after, now)];
    const { pairs, lost, added } = pairAlternatives(oldOptions, newOptions, this.#estimate);
    // Visit all the pairs before any of their fields, so that a recursive union is reported at its shortest path.
    const unvisited = pairs.filter(({ from, to }) => this.#visitedAlternatives.add(from.schema, to.schema));
    const changes = unvisited.flatMap(({ from, to }) => this.#alternatives(from.schema, to.schema, path));
    if (lost.length > 0) {
      changes.push({ kind: "tightened", path, what: `it can no longer be ${describe(this.#before, lost)}` });
    } else if (added.length > 0) {
      changes.push({ kind: "widened", path, what: `it can now also be ${describe(this.#after, added)}` });
    }
    return changes;
  }

  #alternatives(old: JsonSchema, now: JsonSchema, path: string): SchemaChange[] {
    const [was, is] = [typeOf(this.#before, old), typeOf(this.#after, now)];
    if (old.type === undefined && now.type !== undefined) {
      return [{ kind: "tightened", path, what: `anything was allowed, now ${is}` }];
    }
    if (old.type !== undefined && now.type === undefined) {
      if ((now.allOf ?? now.not) !== undefined) return [{ kind: "tightened", path, what: `${was} became ${is}` }];
      return [
        { kind: "widened", path, what: `${was} became anything` },
        { kind: "uncertain", path, what: "its new type may be one that JSON Schema cannot describe, such as a Date" },
      ];
    }
    const gainsFractions = old.type === "integer" && now.type === "number";
    const staysWhole = now.type === "integer" && Array.isArray(old.enum) && old.enum.every(Number.isInteger);
    if (old.type !== now.type && !gainsFractions && !staysWhole) {
      return [{ kind: "tightened", path, what: `${was} became ${is}` }];
    }
    const constraints = compareConstraints(old, now, path);
    if (gainsFractions) {
      return [{ kind: "widened", path, what: `${was} became ${is}` }, ...constraints.filter(isBreaking)];
    }
    return [
      ...this.#fields(old, now, path),
      ...this.#unnamedFields(old, now, path),
      ...this.#items(old, now, path),
      ...this.#intersections(old, now, path),
      ...constraints,
    ];
  }

  #fields(old: JsonSchema, now: JsonSchema, path: string): SchemaChange[] {
    const [before, after] = [propertiesOf(old), propertiesOf(now)];
    const added = Object.keys(after).filter((name) => !Object.hasOwn(before, name));
    const changes: SchemaChange[] = [];
    for (const [name, schema] of Object.entries(before)) {
      const here = pathOfField(path, name);
      if (Object.hasOwn(after, name)) {
        if (requires(old, name) && !requires(now, name)) {
          changes.push({ kind: "removed", path: here, what: "it was always there, and is optional now" });
        }
        if (!requires(old, name) && requires(now, name)) {
          changes.push({ kind: "required", path: here, what: "it was optional, and is required now" });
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
          ? { kind: "removed", path: here, what: "it is gone" }
          : { kind: "renamed", path: here, what: `it is gone, and ${renamedTo} of the same type is new` },
      );
    }
    for (const name of added) {
      const here = pathOfField(path, name);
      if (!requires(now, name)) changes.push(...this.#newOptionalField(old, after[name], here));
      else if (!requires(old, name)) changes.push({ kind: "required", path: here, what: "it is new and required" });
    }
    return changes;
  }

  /** Such a field matters only if the earlier schema had a rule for the fields that it did not name. */
  #newOptionalField({ additionalProperties: rule }: JsonSchema, field: unknown, path: string): SchemaChange[] {
    if (rule === undefined) return [];
    if (rule === false) return [{ kind: "relaxed", path, what: "it is new, and the earlier schema was strict" }];
    if (Object.keys(resolveRef(this.#before, rule)).length > 0) return this.changes(rule, field, path);
    return [{ kind: "uncertain", path, what: "it is new, and the earlier schema allowed any value under that name" }];
  }

  /** Compares what records and strict objects say about the fields that they do not name. */
  #unnamedFields(old: JsonSchema, now: JsonSchema, path: string): SchemaChange[] {
    const here = `${path}[*]`;
    const [oldPatterns, newPatterns] = [Object(old.patternProperties), Object(now.patternProperties)];
    const patterns = Object.keys({ ...oldPatterns, ...newPatterns });
    const hasKeyRule = (old.propertyNames ?? now.propertyNames) !== undefined;
    return [
      ...compareRequiredKeys(old, now, path),
      ...this.#extras(old.additionalProperties, now.additionalProperties, path, "fields that are not named"),
      ...patterns.flatMap((pattern) => this.changes(oldPatterns[pattern], newPatterns[pattern], here)),
      ...hasKeyRule ? this.changes(old.propertyNames ?? ANY_KEY, now.propertyNames ?? ANY_KEY, here) : [],
    ];
  }

  /** Compares `additionalProperties` or `additionalItems`. Each is false, a schema, or absent to allow anything. */
  #extras(before: unknown, after: unknown, path: string, extras: string): SchemaChange[] {
    if (before === after) return [];
    if (before === false) return [{ kind: "relaxed", path, what: `${extras} are allowed now` }];
    if (after === false) return [{ kind: "tightened", path, what: `${extras} are no longer allowed` }];
    return this.changes(before, after, `${path}[*]`);
  }

  #items(old: JsonSchema, now: JsonSchema, path: string): SchemaChange[] {
    const [before, after, here] = [old.items, now.items, `${path}[]`];
    if (before === undefined && after === undefined) return [];
    if (!Array.isArray(before) && !Array.isArray(after)) return this.changes(before, after, here);
    if (!Array.isArray(before) || !Array.isArray(after) || before.length !== after.length) {
      return [{ kind: "tightened", path: here, what: "the tuple differs" }];
    }
    return [
      ...before.flatMap((item, index) => this.changes(item, after[index], here)),
      ...this.#extras(old.additionalItems, now.additionalItems, path, "further items"),
    ];
  }

  /** Compares the members of `allOf` by position. */
  #intersections({ allOf: before }: JsonSchema, { allOf: after }: JsonSchema, path: string): SchemaChange[] {
    if (!Array.isArray(after)) return before === undefined ? [] : [{ kind: "relaxed", path, what: "allOf is gone" }];
    if (!Array.isArray(before)) return [{ kind: "tightened", path, what: "allOf is new" }];
    if (before.length !== after.length) return [{ kind: "tightened", path, what: "allOf differs" }];
    return before.flatMap((member, index) => this.changes(member, after[index], path));
  }
}

const ANY_KEY: JsonSchema = { type: "string" };

/** A record with fixed keys lists them as required although they are not among its properties. */
function compareRequiredKeys(old: JsonSchema, now: JsonSchema, path: string): SchemaChange[] {
  const isUnnamed = (name: string): boolean => [old, now].every((one) => !Object.hasOwn(propertiesOf(one), name));
  const gained = requiredOf(now).filter((name) => isUnnamed(name) && !requires(old, name));
  const lost = requiredOf(old).filter((name) => isUnnamed(name) && !requires(now, name));
  // Zod 4.2 omits `required` from such a record, which then looks like a partial one.
  const mayBeOmitted = old.required === undefined && Object(old.propertyNames).enum !== undefined;
  const change = mayBeOmitted
    ? { kind: "uncertain", what: "the key is required now, perhaps only because the validator was updated" } as const
    : { kind: "required", what: "it is new and required" } as const;
  return [
    ...gained.map((name) => ({ ...change, path: pathOfField(path, name) })),
    ...lost.map((name) => ({ kind: "relaxed", path: pathOfField(path, name), what: "it is optional now" } as const)),
  ];
}

/** Names alternatives by their types, and a variant also by its first tag. */
function describe(root: JsonSchema, alternatives: readonly Alternative[]): string {
  return alternatives.map(({ schema, tags }) => {
    const [[tag, values] = []] = tags;
    const type = typeOf(root, schema);
    return tag === undefined ? type : `${type} with ${tag} ${typeOf(root, { enum: values })}`;
  }).join(" or ");
}

function pathOfField(path: string, name: string): string {
  return path === "" ? name : `${path}.${name}`;
}

function requiredOf({ required }: JsonSchema): readonly string[] {
  return Array.isArray(required) ? required : [];
}

function requires(schema: JsonSchema, name: string): boolean {
  return requiredOf(schema).includes(name);
}
