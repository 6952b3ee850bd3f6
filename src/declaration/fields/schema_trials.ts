/** Runs a declaration on variants of one payload, and finds the parts at which it notices a change. */
import { isPromise } from "../../util/realm.ts";
import { applyUpgrade } from "../codec.ts";
import type { AnyEventDefinition } from "../event.ts";
import type { Json } from "../json.ts";
import {
  copyOf,
  differences,
  isContainer,
  keysOf,
  type Path,
  pathOfIssue,
  removePaths,
  replaced,
  valueAt,
} from "../payload_paths.ts";
import type { SchemaIssue, SchemaResult } from "../schema.ts";
import { validate } from "../validate.ts";
import type { Part } from "./unmatched_parts.ts";
import { visibleForm } from "./visible_form.ts";

type Result = SchemaResult<unknown>;

/** A larger object is probably a record. */
const MAX_FIELDS = 100;
/** A longer list is probably not a tuple. */
const MAX_ELEMENTS = 8;

/** Listing a large container's keys for every excerpt would take quadratic time. */
const knownKeys = new WeakMap<object, PropertyKey[]>();

const idOf = (path: Path): string => JSON.stringify(path);

/**
 * Work that `fire` awaits and `fireSync` cannot. It yields each promise of the schema, and is resumed with the result,
 * or with undefined for a rejection.
 */
export type Steps<T> = Generator<Promise<Result>, T, Result | undefined>;
/** Upgrades and validates a payload. Gives undefined if that throws. */
export type Run = (payload: unknown) => Steps<Result | undefined>;
/** Runs the declaration with a change at each of these parts. */
export type Trial = (trials: SchemaTrials, parts: readonly Part[]) => Steps<Reaction>;
/** How a change at one part was taken. `mistyped` means that a schema outside any union wants another type there. */
export type Verdict = "ignored" | "noticed" | "mistyped";

interface Reaction {
  readonly kind: "same" | "changed" | "rejected" | "threw";
  readonly issues?: readonly SchemaIssue[];
}

export function runnerOf(definition: AnyEventDefinition, version: number): Run {
  return function* (payload) {
    try {
      const result = validate(definition.schema!, applyUpgrade(definition, payload as Json, version));
      return isPromise(result) ? yield result as Promise<Result> : result;
    } catch {
      return undefined;
    }
  };
}

/** The runs for one payload. */
export class SchemaTrials {
  readonly #run: Run;
  readonly #payload: unknown;
  readonly #outcome: unknown;
  /** The differences that arise between runs on the same payload, as from a default that is the time or a new id. */
  readonly #noise = new Set<string>();

  /** @param outcome the visible form of the output for the unchanged payload, or of its issues */
  constructor(run: Run, payload: unknown, outcome: unknown) {
    this.#run = run;
    this.#payload = payload;
    this.#outcome = outcome;
  }

  replace(parts: readonly Part[], valueFor: (part: Part) => unknown): Steps<Reaction> {
    const values = new Map(parts.map((part) => [part.path, valueFor(part)]));
    return this.#react(replaced(this.#payload, [...values.keys()], (path) => values.get(path)), false);
  }

  /** @param comparesLengths whether random text, such as a ciphertext, counts as changed if its length does */
  remove(parts: readonly Part[], comparesLengths: boolean = false): Steps<Reaction> {
    return this.#react(removePaths(copyOf(this.#payload), parts.map(({ path }) => path)), comparesLengths);
  }

  *unnoticed(parts: readonly Part[], trial: Trial): Steps<Part[]> {
    const verdicts = yield* this.judge(parts, trial);
    return parts.filter((part) => verdicts.get(part) === "ignored");
  }

  /** Tries the parts at once, and splits them until the result holds for each. */
  *judge(parts: readonly Part[], trial: Trial): Steps<Map<Part, Verdict>> {
    const verdicts = new Map<Part, Verdict>();
    const groups = [{ group: parts, triesExcerpts: true }];
    for (const { group, triesExcerpts } of groups) {
      if (group.length === 0) continue;
      const found = verdictsOf(group, yield* trial(this, group));
      found?.forEach((verdict, index) => verdicts.set(group[index]!, verdict));
      if (found) continue;
      // One field of a list's elements is usually treated alike.
      const byName = [...Map.groupBy(group, ({ path }) => path.findLast((key) => typeof key === "string")).values()];
      if (triesExcerpts && (byName.length === 1 || byName.length > MAX_FIELDS)) {
        // A run of the whole payload for each would take quadratic time.
        for (const part of group) verdicts.set(part, yield* this.#judgeInExcerpt(part, trial));
        groups.push({ group: group.filter((part) => verdicts.get(part) === "ignored"), triesExcerpts: false });
      } else {
        const units = byName.length > 1 ? byName : group.map((part) => [part]);
        for (const half of [units.splice(units.length >> 1), units]) groups.push({ group: half.flat(), triesExcerpts });
      }
    }
    return verdicts;
  }

  *#judgeInExcerpt(part: Part, trial: Trial): Steps<Verdict> {
    const { value, path } = excerptOf(this.#payload, part.path);
    const trials = new SchemaTrials(this.#run, value, outcomeOf(yield* this.#run(copyOf(value))));
    const moved = [{ ...part, path }];
    return verdictsOf(moved, yield* trial(trials, moved))![0]!;
  }

  *#react(variant: unknown, comparesLengths: boolean): Steps<Reaction> {
    const result = yield* this.#run(variant);
    const changes = this.#changesIn(result, comparesLengths);
    if (changes.length === 0) return { kind: "same" };
    if (result === undefined) return { kind: "threw" };
    if (result.issues) return { kind: "rejected", issues: result.issues };
    if (changes.some((id) => !this.#noise.has(id))) {
      // This must follow the variant's run, so that it sees any tick of the clock that the variant saw.
      const again = yield* this.#run(copyOf(this.#payload));
      if (again && !again.issues) { for (const id of this.#changesIn(again, comparesLengths)) this.#noise.add(id); }
    }
    return { kind: changes.every((id) => this.#noise.has(id)) ? "same" : "changed" };
  }

  #changesIn(result: Result | undefined, comparesLengths: boolean): string[] {
    const outcome = outcomeOf(result);
    return differences(this.#outcome, outcome).map((path) => {
      const [before, after] = [valueAt(this.#outcome, path), valueAt(outcome, path)];
      const isResized = comparesLengths && typeof before === "string" && before.length !== String(after).length;
      return JSON.stringify([path, isResized]);
    });
  }
}

/** Copies a payload, in which a long list or a record keeps only its ends and the path. Returns the path in that copy. */
function excerptOf(value: unknown, [next, ...rest]: Path): Part {
  if (!isContainer(value)) return { value, path: [] };
  if (!knownKeys.has(value)) knownKeys.set(value, keysOf(value));
  const isList = Array.isArray(value);
  let keys = knownKeys.get(value)!;
  if (keys.length > (isList ? MAX_ELEMENTS : MAX_FIELDS)) {
    keys = [...new Set([keys[0]!, next ?? keys[0]!, keys.at(-1)!])];
  }
  const parts = keys.map((key) => excerptOf(value[key as string], key === next ? rest : []));
  const index = keys.indexOf(next!);
  const values = parts.map((part) => part.value);
  return {
    value: isList ? values : Object.fromEntries(keys.map((key, at) => [key, values[at]])),
    path: index < 0 ? [] : [isList ? index : next!, ...parts[index]!.path],
  };
}

/** An excerpt may be invalid, as when a total no longer fits its lines, so failures are compared too. */
function outcomeOf(result: Result | undefined): unknown {
  if (result && !result.issues) return visibleForm(result.value);
  return {
    issues: result?.issues.map((issue) => idOf([...pathOfIssue(issue), issue.message, Reflect.get(issue, "code")])),
  };
}

/** Gives undefined if the reaction does not tell for each part. */
function verdictsOf(parts: readonly Part[], { kind, issues = [] }: Reaction): Verdict[] | undefined {
  if (kind === "same") return parts.map(() => "ignored");
  const issuesAt = Map.groupBy(issues, (issue) => idOf(pathOfIssue(issue)));
  // Each part needs an issue of its own. A union reports it at the part's object.
  const blamed = parts.flatMap(({ path }) => [path, path.slice(0, -1)].map(idOf).find((id) => issuesAt.has(id)) ?? []);
  if (parts.length > 1 && new Set(blamed).size < parts.length) return undefined;
  return parts.map(({ path }) => {
    const around = [[], ...path.map((_, end) => path.slice(0, end + 1))].flatMap((at) => issuesAt.get(idOf(at)) ?? []);
    return issuesAt.has(idOf(path)) && around.every(isAboutType) ? "mistyped" : "noticed";
  });
}

/** Knows Zod's and Valibot's issues. With another validator, every field is tried. */
function isAboutType(issue: SchemaIssue): boolean {
  const { code, kind, type } = issue as Partial<Record<"code" | "kind" | "type", unknown>>;
  return code === "invalid_type" || (kind === "schema" && type !== "union" && type !== "custom");
}
