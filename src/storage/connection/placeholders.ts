/** A Postgres statement in the form of a tagged template: `fragments` surround the values. */
export interface SplitStatement<Value> {
  readonly fragments: string[];
  /** One for each use of a parameter. */
  readonly values: Value[];
}

/** Splits one of our statements at its placeholders. A `$1` inside quotes, as in a schema's name, is left alone. */
export function splitAtPlaceholders<Value>(text: string, parameters: readonly Value[]): SplitStatement<Value> {
  const fragments: string[] = [];
  const values: Value[] = [];
  let start = 0;
  for (const match of text.matchAll(/"[^"]*"|'[^']*'|\$(\d+)/g)) {
    const [placeholder, position] = match;
    if (position === undefined) continue;
    fragments.push(text.slice(start, match.index));
    values.push(parameters[Number(position) - 1] as Value);
    start = match.index + placeholder.length;
  }
  fragments.push(text.slice(start));
  return { fragments, values };
}
