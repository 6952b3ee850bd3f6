import { alternativesOf } from "./alternatives.ts";
import { compareConstraints } from "./compare_constraints.ts";
import { resolveRef, typeOf } from "./fields.ts";
import type { JsonSchema } from "./payload_schema.ts";
import { affectsStoredEvents, isBreaking, type SchemaChange } from "./schema_change.ts";

/**
 * Lists the changes between two schemas that matter to stored events or to readers with the earlier schema. Differences
 * that cannot be compared structurally count as tightened.
 *
 * Most schemas ignore fields that they do not name. The comparison assumes that stored events have no such fields, so
 * adding an optional field is not a change.
 */
export function compareSchemas(before: JsonSchema, after: JsonSchema): SchemaChange[] {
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

  changes(before: unknown, after: unknown, path: string): SchemaChange[] {
    const [old, now] = [resolveRef(this.#before, before), resolveRef(this.#after, after)];
    return this.#unlessOpen(old, now, () => this.#unions(old, now, path));
  }

  #unlessOpen(old: unknown, now: unknown, compare: () => SchemaChange[]): SchemaChange[] {
    if (this.#open.some(([a, b]) => a === old && b === now)) return [];
    this.#open.push([old, now]);
    try {
      return compare();
    } finally {
      this.#open.pop();
    }
  }

  /** Each old alternative needs a new one that accepts its values. A schema that is no union has one alternative. */
  #unions(old: JsonSchema, now: JsonSchema, path: string): SchemaChange[] {
    const [before, after] = [alternativesOf(this.#before, old), alternativesOf(this.#after, now)];
    const pairs = before.flatMap((from) =>
      after.map((to) => {
        const compare = (): SchemaChange[] => this.#alternatives(from, to, path);
        const isWholeSchema = from === old && to === now;
        return { from, to, changes: isWholeSchema ? compare() : this.#unlessOpen(from, to, compare) };
      })
    );
    const accepting = pairs.filter(({ changes }) => !changes.some(affectsStoredEvents));
    const lost = before.filter((option) => !accepting.some(({ from }) => from === option));
    const added = after.filter((option) => !accepting.some(({ to }) => to === option));
    const ofKept = after.flatMap((option) => mildest(accepting.filter(({ to }) => to === option)));
    const what = `${typeOf(this.#before, old)} became ${typeOf(this.#after, now)}`;
    if (lost.length !== added.length) {
      return [{ kind: lost.length > 0 ? "tightened" : "widened", path, what }, ...ofKept];
    }
    // As many were added as lost, so each lost alternative was probably edited.
    const edited = pairs.filter(({ from, to }) => lost.includes(from) && to === added[lost.indexOf(from)]);
    return [...edited.flatMap(({ changes }) => changes), ...ofKept];
  }

  #alternatives(old: JsonSchema, now: JsonSchema, path: string): SchemaChange[] {
    const [was, is] = [typeOf(this.#before, old), typeOf(this.#after, now)];
    if (old.type === undefined && now.type !== undefined) {
      return [{ kind: "tightened", path, what: `anything was allowed, now ${is}` }];
    }
    if (old.type !== undefined && now.type === undefined) {
      const isAnything = now.allOf === undefined && now.not === undefined;
      return [{ kind: isAnything ? "widened" : "tightened", path, what: `${was} became ${is}` }];
    }
    const gainsFractions = old.type === "integer" && now.type === "number";
    if (old.type !== now.type && !gainsFractions) return [{ kind: "tightened", path, what: `${was} became ${is}` }];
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
    // A record with fixed keys requires fields that are not among its properties.
    for (const name of requiredOf(now).filter((name) => !Object.hasOwn(before, name) && !requires(old, name))) {
      changes.push({ kind: "required", path: pathOfField(path, name), what: "it is new and required" });
    }
    for (const name of requiredOf(old).filter((name) => !Object.hasOwn(before, name) && !requires(now, name))) {
      changes.push({ kind: "relaxed", path: pathOfField(path, name), what: "it is optional now" });
    }
    for (const name of added.filter((name) => !requires(now, name))) {
      changes.push(...this.#newOptionalField(old, after[name], pathOfField(path, name)));
    }
    return changes;
  }

  /** Such a field matters only if the earlier schema had a rule for the fields that it did not name. */
  #newOptionalField({ additionalProperties: rule }: JsonSchema, field: unknown, path: string): SchemaChange[] {
    if (rule === false) return [{ kind: "relaxed", path, what: "it is new, and the earlier schema was strict" }];
    return Object.keys(resolveRef(this.#before, rule)).length === 0 ? [] : this.changes(rule, field, path);
  }

  /** Compares what records and strict objects say about the fields that they do not name. */
  #unnamedFields(old: JsonSchema, now: JsonSchema, path: string): SchemaChange[] {
    const here = `${path}[*]`;
    const [oldPatterns, newPatterns] = [Object(old.patternProperties), Object(now.patternProperties)];
    const patterns = Object.keys({ ...oldPatterns, ...newPatterns });
    const hasKeyRule = (old.propertyNames ?? now.propertyNames) !== undefined;
    return [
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

/** The changes of the pair that differs least, preferring one without breaking changes. Empty if there is no pair. */
function mildest(pairs: readonly { readonly changes: SchemaChange[] }[]): SchemaChange[] {
  const lists = pairs.map(({ changes }) => changes).toSorted((a, b) => a.length - b.length);
  return lists.find((changes) => !changes.some(isBreaking)) ?? lists[0] ?? [];
}

function pathOfField(path: string, name: string): string {
  return path === "" ? name : `${path}.${name}`;
}

function propertiesOf(schema: JsonSchema): Record<string, unknown> {
  return (schema.properties ?? {}) as Record<string, unknown>;
}

function requiredOf({ required }: JsonSchema): readonly string[] {
  return Array.isArray(required) ? required : [];
}

function requires(schema: JsonSchema, name: string): boolean {
  return requiredOf(schema).includes(name);
}
