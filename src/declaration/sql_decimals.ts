/**
 * Gives a schema the long decimals of a payload from SQL as numbers, wherever it accepts them.
 *
 * A consumer prefers the exact text, because a producer that sends so many digits means them. In SQL, any division
 * makes them, and a receiver with a loose schema expects a number: `net + 5` would concatenate text. So a decimal keeps
 * its text only where the schema rejects a number, or makes the same of both, as `z.coerce.string()` does. Integers may
 * be ids, and are left as a consumer reads them.
 *
 * @module
 */
import { isDeepStrictEqual } from "node:util";
import { type Decimals, quoteInexactNumbers } from "../util/exact_json.ts";
import { applyUpgrade, decodeJson } from "./codec.ts";
import type { AnyEventDefinition } from "./event.ts";
import type { Json } from "./json.ts";
import { copyOf, differences, fieldOf, idOf, isContainer, type Path, replaced, valueAt } from "./payload_paths.ts";
import { type Accepted, rejectedPaths } from "./readings.ts";

/** Bounds the validations that the search for the decimals that must stay text may use. */
const MAX_TRIES = 32;

/** Stands for the result of a reading that was rejected. It equals no other result. */
const REJECTED = Symbol("rejected");

/**
 * Returns the accepted result, with numbers in place of the decimals that the schema need not get as text.
 *
 * @param text the payload as it was fired
 * @param accepted what the schema accepted when it was offered text first
 */
export async function withDecimalsAsNumbers(
  event: AnyEventDefinition,
  text: string,
  version: number,
  accepted: Accepted,
): Promise<unknown> {
  const readings = readingsOf(event, text, version);
  if (readings === undefined) return accepted.result;
  const { exact, rounded, roundedText, shifted } = readings;
  const { reading = exact } = accepted;
  const stillText = differences(exact, rounded)
    .filter((path) => isDeepStrictEqual(valueAt(reading, path), valueAt(exact, path)));
  const decodeWith = async (source: unknown, paths: readonly Path[]): Promise<unknown> =>
    await decodeJson(event, replaced(reading, paths, (path) => valueAt(source, path)) as Json, event.version);
  const { paths, result } = await mostAccepted(stillText, (paths) => decodeWith(rounded, paths));
  if (paths.length === 0) return accepted.result;
  return chosen({
    exact: accepted.result,
    rounded: result,
    roundedText: await decodeWith(roundedText, paths).catch(() => REJECTED),
    shifted: await decodeWith(shifted, paths).catch(() => REJECTED),
  });
}

/** A payload, or what a schema made of it, for each form of its long decimals. */
interface Forms {
  /** Text with every digit. */
  readonly exact: unknown;
  /** The nearest numbers. */
  readonly rounded: unknown;
  /** The text of those numbers. */
  readonly roundedText: unknown;
  /** Other numbers, which show whether a result depends on them. They differ enough to survive any rounding. */
  readonly shifted: unknown;
}

/** The upgraded payloads. Undefined if there is no long decimal, or the upgrade cannot use every form. */
function readingsOf(event: AnyEventDefinition, text: string, version: number): Forms | undefined {
  const parse = (decimals: Decimals): unknown => JSON.parse(quoteInexactNumbers(text, false, decimals));
  const upgrade = (payload: unknown): unknown => applyUpgrade(event, copyOf(payload) as Json, version);
  const [exact, rounded] = [parse("exact"), parse("rounded")];
  const decimals = differences(exact, rounded);
  if (decimals.length === 0) return undefined;
  const shift = (value: number): number => value + Math.max(Math.abs(value), 1);
  try {
    return {
      exact: upgrade(exact),
      rounded: upgrade(rounded),
      roundedText: upgrade(parse("rounded text")),
      shifted: upgrade(replaced(rounded, decimals, (path) => shift(valueAt(rounded, path) as number))),
    };
  } catch {
    return undefined;
  }
}

/** Finds as many of the paths as `decode` accepts together, and its result for them. Usually it accepts all at once. */
async function mostAccepted(
  all: readonly Path[],
  decode: (paths: readonly Path[]) => Promise<unknown>,
): Promise<{ readonly paths: readonly Path[]; readonly result?: unknown }> {
  let best: { readonly paths: readonly Path[]; readonly result?: unknown } = { paths: [] };
  const groups = all.length === 0 ? [] : [all];
  for (let tries = 0; tries < MAX_TRIES && groups.length > 0; tries++) {
    const group = groups.shift()!;
    const paths = [...best.paths, ...group];
    try {
      best = { paths, result: await decode(paths) };
    } catch (error) {
      groups.push(...smallerGroups(group, rejectedPaths(error)).slice(0, MAX_TRIES));
    }
  }
  return best;
}

/** The parts of a rejected group that the schema may still accept. */
function smallerGroups(group: readonly Path[], rejected: readonly Path[]): (readonly Path[])[] {
  const rejectedIds = new Set(rejected.map(idOf));
  const unnamed = group.filter((path) => !rejectedIds.has(idOf(path)));
  if (unnamed.length < group.length) return unnamed.length === 0 ? [] : [unnamed];
  // A union names only the object that it rejects, and a transform that throws names nothing.
  const isInRejected = (path: Path): boolean => path.some((_, end) => rejectedIds.has(idOf(path.slice(0, end))));
  for (const keyOf of [isInRejected, fieldOf, idOf]) {
    const parts = [...Map.groupBy<unknown, Path>(group, keyOf).values()];
    if (parts.length > 1) return parts;
  }
  return [];
}

/** Chooses each part of the result: the one from numbers, unless the one from exact text is better. */
function chosen({ exact, rounded, roundedText, shifted }: Forms): unknown {
  // The schema treats numbers and text alike, so the exact text only adds digits.
  if (isDeepStrictEqual(rounded, roundedText)) return exact;
  // The schema uses the digits of text, but replaces a number with a fallback, as `z.string().catch("")` does.
  if (isDeepStrictEqual(rounded, shifted) && !isDeepStrictEqual(exact, roundedText)) return exact;
  if (!isContainer(exact) || !isContainer(rounded)) return rounded;
  // A union may have taken another branch.
  if (!isDeepStrictEqual(Object.keys(exact).sort(), Object.keys(rounded).sort())) return rounded;
  const inner = (key: string | number): unknown =>
    chosen({
      exact: exact[key],
      rounded: rounded[key],
      roundedText: isContainer(roundedText) ? roundedText[key] : REJECTED,
      shifted: isContainer(shifted) ? shifted[key] : REJECTED,
    });
  if (Array.isArray(rounded)) return Object.freeze(rounded.map((_, index) => inner(index)));
  return Object.freeze({ ...rounded, ...Object.fromEntries(Object.keys(rounded).map((key) => [key, inner(key)])) });
}
