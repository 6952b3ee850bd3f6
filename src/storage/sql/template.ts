/** SQL text that keeps its values apart, so that each backend can bind or escape them in its own way. */
import type { Instant } from "../../util/instant.ts";

/** A number is an integer. Ids have types of their own; see `Dialect`. */
export type Scalar = string | number | Instant;

type Part = Sql | Scalar | null | undefined;

/** A piece of a statement. */
export class Sql {
  readonly #texts: readonly string[];
  readonly #parts: readonly Part[];

  constructor(texts: readonly string[], parts: readonly Part[] = []) {
    this.#texts = texts;
    this.#parts = parts;
  }

  /** The text. Calls `bind` for each value in order, and writes its result in the value's place. */
  render(bind: (value: Scalar) => string): string {
    const textOf = (part: Part): string =>
      part instanceof Sql ? part.render(bind) : part === null || part === undefined ? "null" : bind(part);
    return this.#texts.reduce((all, text, index) => all + textOf(this.#parts[index - 1]) + text);
  }

  /** The text of SQL that contains no values. */
  constantText(): string {
    return this.render(() => {
      throw new TypeError("Cannot put a value in a statement's text: declare a parameter for it");
    });
  }
}

/** Builds SQL from values and other SQL. */
export function sql(texts: TemplateStringsArray, ...parts: readonly Part[]): Sql {
  return new Sql(texts, parts);
}

/** SQL that contains nothing from outside this library. */
export function raw(text: string | Sql): Sql {
  return typeof text === "string" ? new Sql([text]) : text;
}

/** The condition, or true if its filter is omitted. */
export function when<T>(filter: T | null | undefined, condition: (filter: T) => Sql): Sql {
  return filter === null || filter === undefined ? raw("true") : condition(filter);
}

/** Joins pieces with a comma or keyword. */
export function joined(pieces: readonly Sql[], separator: string): Sql {
  return new Sql(["", ...pieces.slice(1).map(() => separator), ""], pieces);
}
