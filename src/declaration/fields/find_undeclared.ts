/**
 * Finds the fields of a payload that its schema does not declare. Standard Schema cannot list its fields, and its output
 * does not tell a dropped field from a renamed one. So this runs the schema on variants of the payload:
 *
 * 1. A field that the schema never reads is undeclared, and one that its output has is declared.
 * 2. A field that an object schema reads by name is declared, unless that schema is a branch of a union.
 * 3. Any other field was copied, or read by a branch that may have failed. It is declared if the schema notices a change.
 * 4. Without the undeclared fields, the schema must give the same output.
 *
 * Some schemas mislead these rules. An undeclared field stays if a preprocessor or `upgrade` reads it by name and passes
 * on non-objects unchanged. It also stays if a failed branch of a union reads it, `catch` wraps that union, and a
 * transform drops its result.
 *
 * In a union, a record or a copy, a declared field with `catch` can be removed if a transform moves it, and its value is
 * invalid or the fallback. Receivers then get the same value.
 *
 * @module
 */
import { PayloadUndecodable } from "../codec.ts";
import type { AnyEventDefinition } from "../event.ts";
import { nameFields } from "../extra_fields.ts";
import { isContainer, keysOf, type Path, valueAt } from "../payload_paths.ts";
import { type Run, runnerOf, SchemaTrials, type Steps, type Trial, type Verdict } from "./schema_trials.ts";
import { type Part, unmatchedParts } from "./unmatched_parts.ts";
import { visibleForm } from "./visible_form.ts";
import { type Reads, watch } from "./watch.ts";

/** An output that is random, but has few values, can take several runs to show that. */
export const MAX_COMPARISONS = 20;

// Neither value is JSON, and each flips the field's truthiness.
const withNonsense: Trial = (trials, parts) => trials.replace(parts, ({ value }) => value ? NaN : [NaN]);

const withNonsenseField: Trial = function* (trials, parts) {
  const reaction = yield* withNonsense(trials, parts);
  // A preprocessor may throw on such a value in any field, declared or not.
  return reaction.kind === "threw" ? yield* trials.remove(parts) : reaction;
};

// `catch` swallows nonsense, but lets another value of the right type through.
const withNeighbour: Trial = (trials, parts) =>
  trials.replace(parts, ({ value, replacement }) => neighbourOf(replacement) ?? neighbourOf(value) ?? value);

/** How databases and forms write a boolean. */
const OPPOSITES: ReadonlyMap<unknown, unknown> = new Map(
  [[0, 1], ["0", "1"], ["f", "t"], ["n", "y"], ["N", "Y"], ["no", "yes"], ["off", "on"]]
    .flatMap(([no, yes]) => [[no, yes], [yes, no]] as const),
);

// A conversion to a boolean, such as `value === 1`, gives the same result for every value but one.
const withOpposite: Trial = (trials, parts) => trials.replace(parts, ({ value }) => OPPOSITES.get(value) ?? value);

const isRequired: Trial = function* (trials, parts) {
  const reaction = yield* trials.remove(parts);
  return reaction.kind === "changed" ? { kind: "same" } : reaction;
};

/** The search in one valid payload, which it leaves unchanged. */
export class UndeclaredSearch {
  readonly #definition: AnyEventDefinition;
  readonly #payload: unknown;
  readonly #run: Run;
  /** How the schema takes nonsense in place of an object or a list of the payload. */
  readonly #verdicts = new Map<unknown, Verdict>();
  /** The objects that the output holds. */
  readonly #passedOn = new Set<unknown>();
  #trials!: SchemaTrials;
  #reads!: ReadonlyMap<unknown, Reads>;
  /** The reads of a run in which each object has a made-up field. */
  #markedReads: ReadonlyMap<unknown, Reads> | undefined;

  constructor(definition: AnyEventDefinition, payload: unknown, version: number) {
    this.#definition = definition;
    this.#payload = payload;
    this.#run = runnerOf(definition, version);
  }

  /** Returns the paths to remove, or throws `PayloadUndecodable` if it cannot tell. */
  *run(): Steps<Path[]> {
    const payload = this.#payload;
    this.#reads = watch(payload, false);
    const result = yield* this.#run(this.#reads.get(payload)?.copy ?? payload);
    if (result === undefined || result.issues) {
      const reason = "passed its schema only once, so owed cannot tell which fields are declared";
      throw new PayloadUndecodable(this.#definition.name, "", `${reason}; keep side effects out of the schema`);
    }
    let mayHideParts = false;
    // This also reads whatever the schema has passed on unread.
    const output = visibleForm(result.value, payload, this.#passedOn, () => mayHideParts = true);
    this.#trials = new SchemaTrials(this.#run, payload, output);
    const unread = this.#unreadIn({ path: [], value: payload }, []);
    const ignored = yield* this.#ignoredAmong(unmatchedParts(payload, output, true));
    // The output may hold a field that was read, or a whole object that the schema never looked into.
    if (mayHideParts) this.#refuse([...ignored, ...unread.filter((part) => this.#readsBeside(part).keys.size === 0)]);
    return yield* this.#confirm([...unread, ...ignored]);
  }

  #unreadIn(container: Part, unread: Part[]): Part[] {
    for (const part of partsOf(container)) {
      const isRead = this.#reads.get(container.value)!.keys.has(part.path.at(-1)!);
      if (!isRead) unread.push(part);
      // An element stays if a later one does.
      if (isRead || !isField(part)) this.#unreadIn(part, unread);
    }
    return unread;
  }

  /** Finds the fields that the schema reads to no effect, from the outside in. */
  *#ignoredAmong(unmatched: readonly Part[]): Steps<Part[]> {
    const parts = unmatched.filter((part) => this.#readsBeside(part).keys.has(part.path.at(-1)!));
    if (parts.length === 0) return [];
    const doubtful = parts.filter((part) => (isField(part) || !isContainer(part.value)) && !this.#isPassedOn(part));
    const named = yield* this.#namedAmong(doubtful);
    const unnamed = doubtful.filter((part) => !named.has(part));
    let ignored = unnamed.filter(isField);
    for (const trial of [withNonsenseField, withNeighbour, withOpposite]) {
      ignored = yield* this.#trials.unnoticed(ignored, trial);
    }
    // What is only required, as `unknown` is, has not been discarded.
    for (const { value } of ignored) this.#verdicts.set(value, "noticed");
    ignored = yield* this.#trials.unnoticed(ignored, isRequired);

    // A value that a transform overwrites looks the same as one that `catch` replaces, alone or with its container.
    const discarded = yield* this.#inDiscarded([...ignored, ...unnamed.filter((part) => !isField(part))]);
    const unclear = new Set([...ignored.filter((part) => "replacement" in part), ...discarded]);
    // Keeping a null gives nothing away.
    this.#refuse([...unclear].filter(({ value }) => value !== null));

    const inside = yield* this.#ignoredAmong([...new Set(parts).difference(new Set(ignored))].flatMap(partsOf));
    return [...ignored.filter((part) => !unclear.has(part)), ...inside];
  }

  /** Returns the parts that an object or list schema outside any union asks for. */
  *#namedAmong(parts: readonly Part[]): Steps<Set<Part>> {
    if (parts.length === 0) return new Set();
    if (this.#markedReads === undefined) {
      this.#markedReads = watch(this.#payload, true);
      yield* this.#run(this.#markedReads.get(this.#payload)!.copy);
    }
    const asked = parts.filter((part) => {
      const { keys, isEnumerated } = this.#markedReads!.get(this.#containerOf(part).value)!;
      // A loose object reads its own fields before the others, but so does `({ hash, ...rest }) => rest`.
      return keys.has(part.path.at(-1)!) && (!isEnumerated || "replacement" in part);
    });
    // A container that `catch` has discarded shows nothing, so its own container decides.
    const containers = new Map((yield* this.#inDiscarded(asked)).map((part) => [part, this.#containerOf(part)]));
    const named = yield* this.#namedAmong([...containers.values()].filter(({ path }) => path.length > 0));
    return new Set(asked.filter((part) => {
      const container = containers.get(part);
      if (container) return container.path.length === 0 || named.has(container);
      return this.#verdicts.get(this.#containerOf(part).value) === "mistyped";
    }));
  }

  /** Judges the parts' containers, and returns the parts of those that the schema ignores as a whole. */
  *#inDiscarded(parts: readonly Part[]): Steps<Part[]> {
    const verdicts = this.#verdicts;
    const containers = new Map(parts.map((part) => this.#containerOf(part)).map((one) => [one.value, one]));
    const unjudged = containers.values().filter(({ value }) => !verdicts.has(value));
    for (const level of Map.groupBy(unjudged, ({ path }) => path.length).values()) {
      (yield* this.#trials.judge(level, withNonsense)).forEach((verdict, { value }) => verdicts.set(value, verdict));
    }
    return parts.filter((part) => verdicts.get(this.#containerOf(part).value) === "ignored");
  }

  /** Returns the paths that the schema does not require, once removing them has left its output unchanged. */
  *#confirm(parts: Part[]): Steps<Path[]> {
    for (let tries = 1; parts.length > 0; tries++) {
      const { kind } = yield* this.#trials.remove(parts, true);
      if (kind === "same") break;
      if (tries === MAX_COMPARISONS) this.#refuse(parts);
      if (kind !== "changed") parts = yield* this.#trials.unnoticed(parts, isRequired);
    }
    return parts.map(({ path }) => path);
  }

  /** Whether the output holds the part's container itself, and nothing has overwritten the part. */
  #isPassedOn(part: Part): boolean {
    const [{ copy }, original] = [this.#readsBeside(part), this.#reads.get(part.value)?.copy ?? part.value];
    return this.#passedOn.has(copy) && Reflect.get(copy, part.path.at(-1)!) === original;
  }

  #containerOf({ path }: Part): Part {
    return { path: path.slice(0, -1), value: valueAt(this.#payload, path.slice(0, -1)) };
  }

  #readsBeside(part: Part): Reads {
    return this.#reads.get(this.#containerOf(part).value)!;
  }

  #refuse(parts: readonly Part[]): void {
    if (parts.length === 0) return;
    const fields = nameFields(this.#definition, this.#payload, parts.map(({ path }) => path));
    const reason = `may have undeclared fields, and owed cannot tell whether its schema needs them: ${fields}; leave ` +
      "them out, or declare them in a schema that keeps their names and returns plain objects";
    throw new PayloadUndecodable(this.#definition.name, "", reason);
  }
}

function partsOf({ path, value }: Part): Part[] {
  return isContainer(value) ? keysOf(value).map((key) => ({ path: [...path, key], value: value[key] })) : [];
}

function isField({ path }: Part): boolean {
  return typeof path.at(-1) === "string";
}

function neighbourOf(value: unknown): unknown {
  if (typeof value === "number" || typeof value === "string") return value as number + 1;
  return typeof value === "boolean" ? !value : undefined;
}
