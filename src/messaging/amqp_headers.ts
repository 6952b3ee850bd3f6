import { isInstance } from "../util/realm.ts";
import { fieldText } from "./content.ts";

/**
 * A header whose number the broker's client may have rounded is renamed: `key` becomes `owed-inexact-key`. The rounded
 * value is then never used as an id or key.
 */
export const INEXACT_PREFIX = "owed-inexact-";

/** Converts amqplib's typed header values to text. Omits tables, arrays and decimals. */
export function fromAmqpHeaders(table: Readonly<Record<string, unknown>> | undefined): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const [given, value] of Object.entries(table ?? {})) {
    const name = given.toLowerCase();
    if (mayBeRounded(value)) {
      headers[INEXACT_PREFIX + name] = `about ${value.toExponential()}`;
      continue;
    }
    const text = textOf(value);
    if (text !== undefined) headers[name] = text;
  }
  return headers;
}

// amqplib reads 64-bit integers as doubles and discards the original bytes.
function mayBeRounded(value: unknown): value is number {
  return typeof value === "number" && Math.abs(value) > Number.MAX_SAFE_INTEGER && Math.abs(value) <= 2 ** 63;
}

function textOf(value: unknown): string | undefined {
  if (value === null || value === undefined) return undefined;
  if (typeof value !== "object") return String(value);
  if (isInstance(value, Uint8Array)) return fieldText(value);
  const { "!": type, value: seconds } = value as Record<string, unknown>;
  return type === "timestamp" ? new Date(Number(seconds) * 1000).toJSON() ?? undefined : undefined;
}
