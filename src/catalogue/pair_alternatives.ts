// Decides which alternative of a new union continues which alternative of the old one. A poor choice cannot hide a
// change, because each pair is then compared in full, and an alternative without a partner is reported too.

import { isDeepStrictEqual } from "node:util";
import { alternativesOf } from "./alternatives.ts";
import { propertiesOf, resolveRef } from "./fields.ts";
import type { JsonSchema } from "./payload_schema.ts";
import { affectsStoredEvents, isBreaking, type SchemaChange } from "./schema_change.ts";

/** An alternative of a union. */
export interface Alternative {
  readonly schema: JsonSchema;
  /** The fields that allow only literal values, such as `kind: "card"`, with those values. */
  readonly tags: ReadonlyMap<string, readonly unknown[]>;
}

/** An old alternative, and the new one that continues it. */
export interface Pair {
  readonly from: Alternative;
  readonly to: Alternative;
}

/** The alternatives of two unions. Each is in a pair, or lost, or added. */
export interface Pairing {
  readonly pairs: Pair[];
  readonly lost: Alternative[];
  readonly added: Alternative[];
}

/** Lists a schema's alternatives with their tags. `root` is the document in which `$ref`s are resolved. */
export function taggedAlternativesOf(root: JsonSchema, union: JsonSchema): Alternative[] {
  return alternativesOf(root, union).map((schema) => {
    const tags = new Map<string, readonly unknown[]>();
    for (const [name, field] of Object.entries(propertiesOf(schema))) {
      const options = alternativesOf(root, resolveRef(root, field));
      if (options.every((option) => "enum" in option)) tags.set(name, options.flatMap((option) => option.enum));
    }
    return { schema, tags };
  });
}

/** @param estimate lists the changes that a pair would have */
export function pairAlternatives(
  before: readonly Alternative[],
  after: readonly Alternative[],
  estimate: (pair: Pair) => SchemaChange[],
): Pairing {
  if (before.length === 1 && after.length === 1) {
    return { pairs: [{ from: before[0]!, to: after[0]! }], lost: [], added: [] };
  }
  const pairs: Pair[] = [];
  const lost = (): Alternative[] => before.filter((option) => !pairs.some(({ from }) => from === option));
  const added = (): Alternative[] => after.filter((option) => !pairs.some(({ to }) => to === option));
  /** Adds the candidate with the fewest changes, or the first of those. */
  const addClosest = (candidates: Pair[], isAcceptable: (changes: SchemaChange[]) => boolean): void => {
    const [closest] = candidates.filter(canMatch)
      .map((pair) => ({ pair, changes: estimate(pair) }))
      .filter(({ changes }) => isAcceptable(changes))
      .toSorted((a, b) => countBreaking(a.changes) - countBreaking(b.changes) || a.changes.length - b.changes.length);
    if (closest !== undefined) pairs.push(closest.pair);
  };

  // An alternative that is unchanged.
  for (const from of before) {
    const to = after.find((option) => isDeepStrictEqual(from, option));
    if (to !== undefined) pairs.push({ from, to });
  }
  // One that its type or tag alone identifies. That needs no estimate, which is costly in a recursive union.
  const possible = lost().flatMap((from) => after.map((to) => ({ from, to }))).filter(canMatch);
  const isUnrivalled = (pair: Pair): boolean =>
    possible.every((other) => other === pair || (other.from !== pair.from && other.to !== pair.to));
  const unpaired = added();
  pairs.push(...possible.filter((pair) => unpaired.includes(pair.to) && isUnrivalled(pair)));
  // One whose values a new alternative still accepts, preferably one that has no partner yet.
  for (const from of lost()) {
    addClosest([...new Set([...added(), ...after])].map((to) => ({ from, to })), acceptsOldValues);
  }
  // One that was edited.
  for (const from of lost()) addClosest(added().map((to) => ({ from, to })), () => true);
  // One that was replaced by another type or tag.
  if (lost().length === 1 && added().length === 1) pairs.push({ from: lost()[0]!, to: added()[0]! });
  // A new one that extends an old one, as `string` extends an enum.
  for (const to of added()) addClosest(before.map((from) => ({ from, to })), acceptsOldValues);

  return { pairs: pairs.map((pair) => withMergedTag(pair, pairs)), lost: lost(), added: added() };
}

/** Whether the types overlap, and no tag tells the two apart. */
function canMatch({ from, to }: Pair): boolean {
  const [oldType, newType] = [from, to].map(({ schema }) => schema.type === "integer" ? "number" : schema.type);
  if (newType !== undefined && newType !== oldType) return false;
  return [...from.tags].every(([name, values]) => to.tags.get(name)?.some((value) => values.includes(value)) ?? true);
}

function acceptsOldValues(changes: readonly SchemaChange[]): boolean {
  return !changes.some(affectsStoredEvents);
}

function countBreaking(changes: readonly SchemaChange[]): number {
  return changes.filter(isBreaking).length;
}

/** If variants that differ in one tag became a single one, gives each all of that tag's values, so that none is new. */
function withMergedTag({ from, to }: Pair, pairs: readonly Pair[]): Pair {
  const merged = pairs.filter((pair) => pair.to === to).map((pair) => pair.from.tags);
  const differing = [...from.tags].filter(([name, own]) =>
    merged.some((tags) => !isDeepStrictEqual(tags.get(name), own))
  );
  if (differing.length !== 1) return { from, to };
  const [name] = differing[0]!;
  const properties = { ...propertiesOf(from.schema), [name]: { enum: merged.flatMap((tags) => tags.get(name) ?? []) } };
  return { from: { ...from, schema: { ...from.schema, properties } }, to };
}
