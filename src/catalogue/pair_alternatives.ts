// Decides which alternative of a new union continues which alternative of the old one. A poor choice can only cause a
// needless report, because each pair is then compared in full, and an alternative without a partner is reported too.

import { isDeepStrictEqual } from "node:util";
import { literalsOf } from "./alternatives.ts";
import { propertiesOf } from "./fields.ts";
import type { JsonSchema } from "./payload_schema.ts";
import { affectsStoredEvents, isBreaking, type SchemaChange } from "./schema_change.ts";

/** An old alternative, and the new one that continues it. */
export interface Pair {
  readonly from: JsonSchema;
  readonly to: JsonSchema;
}

/** The alternatives of two unions. Each is in a pair, or lost, or added. */
export interface Pairing {
  readonly pairs: Pair[];
  readonly lost: JsonSchema[];
  readonly added: JsonSchema[];
}

/** @param estimate lists a pair's changes without following `$ref`s, so that it ends on a recursive schema */
export function pairAlternatives(
  before: readonly JsonSchema[],
  after: readonly JsonSchema[],
  estimate: (pair: Pair) => SchemaChange[],
): Pairing {
  if (before.length === 1 && after.length === 1) {
    return { pairs: [{ from: before[0]!, to: after[0]! }], lost: [], added: [] };
  }
  const pairs: Pair[] = [];
  const lost = (): JsonSchema[] => before.filter((option) => !pairs.some(({ from }) => from === option));
  const added = (): JsonSchema[] => after.filter((option) => !pairs.some(({ to }) => to === option));
  const pairClosest = (candidates: Pair[], mustAccept: boolean): void => {
    const [closest] = candidates.filter((pair) => !haveDifferentTags(pair))
      .map((pair) => ({ pair, changes: estimate(pair) }))
      .filter(({ changes }) => !mustAccept || !changes.some(affectsStoredEvents))
      .toSorted((a, b) => countBreaking(a.changes) - countBreaking(b.changes) || a.changes.length - b.changes.length);
    if (closest !== undefined) pairs.push(closest.pair);
  };

  // First those that are unchanged, or that still accept the old values.
  for (const from of before) {
    const same = after.find((to) => isDeepStrictEqual(from, to));
    if (same !== undefined) pairs.push({ from, to: same });
    else pairClosest(after.map((to) => ({ from, to })), true);
  }
  // Then those that were edited, and new ones that extend an old one, as `string` extends an enum.
  for (const from of lost()) {
    pairClosest(added().filter(({ type }) => type === from.type).map((to) => ({ from, to })), false);
  }
  if (lost().length === 1 && added().length === 1) pairs.push({ from: lost()[0]!, to: added()[0]! });
  for (const to of added()) pairClosest(before.map((from) => ({ from, to })), true);

  return { pairs: pairs.map((pair) => withMergedTags(pair, pairs)), lost: lost(), added: added() };
}

function countBreaking(changes: readonly SchemaChange[]): number {
  return changes.filter(isBreaking).length;
}

/** A variant's tags: its fields that allow only literal values, such as `kind: "card"`, with those values. */
export function tagsOf(variant: JsonSchema): Map<string, readonly unknown[]> {
  const fields = Object.entries(propertiesOf(variant)).map(([name, field]) =>
    [name, literalsOf(Object(field))] as const
  );
  return new Map(fields.filter(([, values]) => values.length > 0));
}

function haveDifferentTags({ from, to }: Pair): boolean {
  const newTags = tagsOf(to);
  return [...tagsOf(from)].some(([name, values]) => newTags.get(name)?.every((value) => !values.includes(value)));
}

/** If several variants became one, gives each the others' tags, so that those do not count as new values. */
function withMergedTags({ from, to }: Pair, pairs: readonly Pair[]): Pair {
  const merged = pairs.filter((pair) => pair.to === to).map((pair) => tagsOf(pair.from));
  if (merged.length === 1) return { from, to };
  const tags = [...tagsOf(from).keys()].map((name) => [name, { enum: merged.flatMap((one) => one.get(name) ?? []) }]);
  return { from: { ...from, properties: { ...propertiesOf(from), ...Object.fromEntries(tags) } }, to };
}
