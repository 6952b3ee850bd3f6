/**
 * A value that is not JSON can make the member of a union fail that declares it. If another member matches, its field
 * looks undeclared, and removing it would lose data.
 *
 * The check misses such a field behind a preprocessor that copies the object, if the member that declares it would also
 * reject the value's JSON.
 *
 * @module
 */
import { isDate, isInstance } from "../../util/realm.ts";
import { PayloadUndecodable } from "../codec.ts";
import type { AnyEventDefinition } from "../event.ts";
import { type Path, valueAt } from "../payload_paths.ts";
import type { NonJsonValue } from "../payload.ts";
import { MAX_COMPARISONS } from "./find_undeclared.ts";
import { runnerOf, SchemaTrials, type Steps } from "./schema_trials.ts";
import type { Part } from "./unmatched_parts.ts";
import { visibleForm } from "./visible_form.ts";
import { watch, watchNames } from "./watch.ts";

type Kind = "date" | "bigint" | "set" | "other";
/** Gives JSON that a schema may expect in place of such a value. */
type Substitute = (value: unknown) => unknown;

const SUBSTITUTES: Readonly<Record<Kind, readonly Substitute[]>> = {
  date: [(value) => ownJsonOf(value) ?? "2000-01-01T00:00:00.000Z", () => "2000-01-01", () => 1],
  bigint: [Number, String],
  set: [(value) => [...value as Set<unknown>], () => []],
  other: [ownJsonOf, () => "1", () => ({}), () => 1],
};

/**
 * Checks the values that are not JSON and are about to be removed.
 *
 * @param values by their formatted path
 * @throws {PayloadUndecodable} if the schema reads one's field by name, or would use JSON in its place
 */
export function* refuseDeclaredValues(
  definition: AnyEventDefinition,
  payload: unknown,
  values: ReadonlyMap<string, NonJsonValue>,
  removed: readonly Path[],
): Steps<void> {
  if (removed.length === 0) return;
  const run = runnerOf(definition, definition.version);
  const removedById = new Map(removed.map((path) => [JSON.stringify(path), path]));
  const reads = watch(payload, false);
  const result = yield* run(reads.get(payload)!.copy);
  const suspects = [...values].flatMap(([shownPath, { path, reason }]) => {
    const field = path.map((_, end) => removedById.get(JSON.stringify(path.slice(0, end + 1)))).find(Boolean);
    const isRead = reads.get(valueAt(payload, path.slice(0, -1)))?.keys.has(path.at(-1)!);
    if (field === undefined || !isRead) return [];
    return [{ path, value: valueAt(payload, path), field, shownPath, reason }];
  });
  if (suspects.length === 0) return;

  const named = new Set<Path>();
  yield* run(watchNames(payload, [...new Set(suspects.map(({ field }) => field))], (field) => named.add(field)));
  // `({ at, ...rest }) => rest` is refused too, because it reads `at` just as a loose object would.
  let declared = suspects.find(({ field }) => named.has(field));
  // A preprocessor that copies an object hides which fields are read by name.
  const trials = new SchemaTrials(run, payload, visibleForm(result && !result.issues ? result.value : undefined));
  for (const substitute of combinedSubstitutes(suspects)) declared ??= yield* firstUsed(trials, suspects, substitute);
  if (declared) throw new PayloadUndecodable(definition.name, declared.shownPath, declared.reason);
}

function kindOf(value: unknown): Kind {
  if (typeof value === "bigint") return "bigint";
  if (isDate(value)) return "date";
  return isInstance(value, Set) ? "set" : "other";
}

/** What `JSON.stringify` makes of a value, such as the text of a URL or a Decimal. */
function ownJsonOf(value: unknown): unknown {
  try {
    // A Buffer's JSON lists every byte, and one is enough to show its shape.
    return JSON.parse(JSON.stringify(ArrayBuffer.isView(value) ? (value as Uint8Array).subarray(0, 1) : value));
  } catch {
    // An entity may have cycles, and a function has no JSON.
    return null;
  }
}

/** Each choice of one substitute for each kind among the parts, because a member matches only if all of them fit. */
function combinedSubstitutes(parts: readonly Part[]): ((part: Part) => unknown)[] {
  let choices: Partial<Record<Kind, Substitute>>[] = [{}];
  for (const kind of new Set(parts.map(({ value }) => kindOf(value)))) {
    choices = choices.flatMap((choice) => SUBSTITUTES[kind].map((substitute) => ({ ...choice, [kind]: substitute })));
  }
  return choices.map((choice) => ({ value }) => choice[kindOf(value)]!(value));
}

/** Finds a part whose substitute changes the output. A member may need several, so the earlier ones are replaced too. */
function* firstUsed<T extends Part>(
  trials: SchemaTrials,
  parts: readonly T[],
  substitute: (part: Part) => unknown,
): Steps<T | undefined> {
  for (let tries = 0; tries < MAX_COMPARISONS; tries++) {
    if ((yield* trials.replace(parts, substitute)).kind !== "changed") return undefined;
  }
  let [tooFew, enough] = [0, parts.length];
  while (enough - tooFew > 1) {
    const count = (tooFew + enough) >> 1;
    if ((yield* trials.replace(parts.slice(0, count), substitute)).kind === "changed") enough = count;
    else tooFew = count;
  }
  return parts[enough - 1];
}
