// Compares the limits that two schemas put on values of the same type: bounds, patterns and lists of values.

import type { JsonSchema } from "./payload_schema.ts";
import type { SchemaChange } from "./schema_change.ts";

type Difference = Omit<SchemaChange, "path">;

/** Lists the limits that differ between two alternatives of the same type. */
export function compareConstraints(old: JsonSchema, now: JsonSchema, path: string): SchemaChange[] {
  return [
    ...BOUNDS.flatMap((bound) => compareBounds(bound, old, now)),
    ...comparePatterns(old, now),
    ...UNORDERED_KEYWORDS.flatMap((keyword) => compareKeyword(keyword, old, now)),
    ...compareValues(old, now),
  ].map((difference) => ({ ...difference, path }));
}

/** A lower or upper bound. Numbers have a second keyword for a bound that excludes its own value. */
interface Bound {
  readonly keyword: string;
  readonly exclusiveKeyword?: string;
  /** 1 if a larger number is stricter, and -1 if a smaller one is. */
  readonly direction: 1 | -1;
}

const BOUNDS: readonly Bound[] = [
  { keyword: "minimum", exclusiveKeyword: "exclusiveMinimum", direction: 1 },
  { keyword: "minLength", direction: 1 },
  { keyword: "minItems", direction: 1 },
  { keyword: "minProperties", direction: 1 },
  { keyword: "maximum", exclusiveKeyword: "exclusiveMaximum", direction: -1 },
  { keyword: "maxLength", direction: -1 },
  { keyword: "maxItems", direction: -1 },
  { keyword: "maxProperties", direction: -1 },
];

interface Limit {
  readonly value: number;
  readonly isExclusive: boolean;
}

function compareBounds(bound: Bound, old: JsonSchema, now: JsonSchema): Difference[] {
  const [was, is] = [limitOf(bound, old), limitOf(bound, now)];
  const what = `${bound.keyword} went from ${formatLimit(was)} to ${formatLimit(is)}`;
  if (isStricter(bound, is, was)) return [{ kind: "tightened", what }];
  return isStricter(bound, was, is) ? [{ kind: "relaxed", what }] : [];
}

/** The limit in force, which is the stricter one if a schema uses both keywords. It is infinite if there is none. */
function limitOf(bound: Bound, schema: JsonSchema): Limit {
  const { keyword, exclusiveKeyword, direction } = bound;
  const inclusive = { value: Number(schema[keyword] ?? -direction * Infinity), isExclusive: false };
  if (exclusiveKeyword === undefined || schema[exclusiveKeyword] === undefined) return inclusive;
  const exclusive = { value: Number(schema[exclusiveKeyword]), isExclusive: true };
  return isStricter(bound, exclusive, inclusive) ? exclusive : inclusive;
}

function isStricter({ direction }: Bound, a: Limit, b: Limit): boolean {
  return a.value === b.value ? a.isExclusive && !b.isExclusive : (a.value - b.value) * direction > 0;
}

function formatLimit({ value, isExclusive }: Limit): string {
  if (!Number.isFinite(value)) return "none";
  return isExclusive ? `${value} (exclusive)` : String(value);
}

/** Limits of which one cannot tell the stricter, so any new or different one counts as tightened. */
const UNORDERED_KEYWORDS = ["format", "multipleOf", "uniqueItems", "contentEncoding", "not"];

function compareKeyword(keyword: string, old: JsonSchema, now: JsonSchema): Difference[] {
  if (JSON.stringify(old[keyword]) === JSON.stringify(now[keyword])) return [];
  if (now[keyword] === undefined) return [{ kind: "relaxed", what: `${keyword} is gone` }];
  return [{ kind: "tightened", what: old[keyword] === undefined ? `${keyword} is new` : `${keyword} differs` }];
}

/** Zod's formats whose pattern holds the user's own text, as for `startsWith("ord_")`. */
const FORMATS_WITH_ARGUMENT: ReadonlySet<unknown> = new Set(["starts_with", "ends_with", "includes"]);

function comparePatterns(old: JsonSchema, now: JsonSchema): Difference[] {
  const differences = compareKeyword("pattern", old, now);
  if (differences.length === 0 || now.format === undefined) return differences;
  // The change of format is reported instead.
  if (old.format !== now.format) return [];
  if (FORMATS_WITH_ARGUMENT.has(now.format)) return differences;
  // A format's pattern changes with its options, but also between the validator's releases.
  return [{ kind: "uncertain", what: `the pattern of the format "${now.format}" differs` }];
}

function compareValues(old: JsonSchema, now: JsonSchema): Difference[] {
  const [before, after] = [valuesOf(old), valuesOf(now)];
  if (after === undefined) {
    return before === undefined ? [] : [{ kind: "relaxed", what: `it is no longer limited to ${before.join(", ")}` }];
  }
  if (before === undefined) return [{ kind: "tightened", what: `only ${after.join(", ")} is left` }];
  const lost = before.filter((value) => !after.includes(value));
  if (lost.length > 0) return [{ kind: "tightened", what: `${lost.join(", ")} is no longer allowed` }];
  const gained = after.filter((value) => !before.includes(value));
  return gained.length > 0 ? [{ kind: "widened", what: `${gained.join(", ")} is new` }] : [];
}

/** The allowed values as JSON strings; undefined if any value of the type is allowed. */
function valuesOf(schema: JsonSchema): string[] | undefined {
  return Array.isArray(schema.enum) ? schema.enum.map((value) => JSON.stringify(value)) : undefined;
}
