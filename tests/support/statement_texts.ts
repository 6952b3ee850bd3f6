/** Arguments for the statement builders that take something other than sizes. */
const SAMPLE_ARGUMENTS: Readonly<Record<string, readonly unknown[]>> = {
  appendOne: [{ given: 0, hasNow: false, hasMark: true, deliveryCount: 1, isOrdered: false }],
  windowEnd: ["asc"],
  listDeliveries: ["all"],
  listErrors: ["key"],
  eventHeaders: ["asc", true],
};

/**
 * The SQL texts of one member of a backend's statements, each with its name. A member may be an object with a text for
 * each kind; of a function, which makes the text for a number of rows, an example is returned.
 */
export function textsOf(name: string, made: unknown): [name: string, text: string][] {
  if (typeof made === "string") return [[name, made]];
  if (typeof made === "function") return textsOf(name, made(...SAMPLE_ARGUMENTS[name] ?? [1, 1]));
  const { text, ...more } = made as { text?: string };
  if (text !== undefined) return [[name, text]];
  return Object.entries(more).flatMap(([kind, one]) => textsOf(`${name}.${kind}`, one));
}
