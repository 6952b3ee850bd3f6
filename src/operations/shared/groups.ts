import type { Instant } from "../../util/instant.ts";

/** A group's size with its earliest and latest rows. */
export interface RowGroup<Row> {
  readonly count: number;
  readonly first: Row;
  readonly last: Row;
}

/** Groups a stream of rows, keeping only each group's earliest and latest. */
export class Groups<Row> {
  readonly #groups = new Map<string, RowGroup<Row>>();
  readonly #groupKeyOf: (row: Row) => readonly string[];
  readonly #timeOf: (row: Row) => Instant;

  constructor(groupKeyOf: (row: Row) => readonly string[], timeOf: (row: Row) => Instant) {
    this.#groupKeyOf = groupKeyOf;
    this.#timeOf = timeOf;
  }

  add(row: Row): void {
    const key = JSON.stringify(this.#groupKeyOf(row));
    const { count, first, last } = this.#groups.get(key) ?? { count: 0, first: row, last: row };
    const at = this.#timeOf(row);
    this.#groups.set(key, {
      count: count + 1,
      first: at < this.#timeOf(first) ? row : first,
      last: at >= this.#timeOf(last) ? row : last,
    });
  }

  /** Returns the groups by descending size, then by key. */
  largestFirst(): RowGroup<Row>[] {
    return [...this.#groups]
      .sort(([a, { count: ofA }], [b, { count: ofB }]) => ofB - ofA || (a < b ? -1 : 1))
      .map(([, group]) => group);
  }
}
