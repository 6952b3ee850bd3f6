/** Builds the JSON that shared queries return. MySQL's JSON functions limit the size of their results. */

/** Makes each value a row of one JSON column. */
export function jsonRows(values: readonly unknown[]): [string][] {
  return values.map((value) => [JSON.stringify(value)]);
}

/** Decodes a nullable number. */
export function numberOrNull(column: string | null | undefined): number | null {
  return column === null ? null : Number(column);
}
