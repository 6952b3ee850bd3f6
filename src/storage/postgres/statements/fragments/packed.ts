import type { Instant } from "../../../../util/instant.ts";
import { type Column, mapped, text } from "../../../sql/columns.ts";
import { instant } from "../../timestamps.ts";

/** The widths of a `timestamptz` and an `int` in hexadecimal. */
const INSTANT_DIGITS = 16;
const INTEGER_DIGITS = 8;

/**
 * Sends several timestamps and integers as one result column, because drivers have a high overhead per column. None of
 * the expressions may be null.
 */
export function packed<InstantName extends string, IntegerName extends string>(
  { instants, integers }: { instants: Record<InstantName, string>; integers: Record<IntegerName, string> },
): Column<Readonly<Record<InstantName, Instant> & Record<IntegerName, number>>> {
  type Values = Record<InstantName, Instant> & Record<IntegerName, number>;
  const parts = [
    ...Object.values(instants).map((expression) => `timestamptz_send(${expression})`),
    ...Object.values(integers).map((expression) => `int4send(${expression})`),
  ];

  function unpack(hex: string): Values {
    const values: Record<string, Instant | number> = {};
    let offset = 0;
    const take = (digits: number): string => hex.slice(offset, offset += digits);
    for (const name in instants) values[name] = instant(take(INSTANT_DIGITS));
    // `| 0` restores the sign.
    for (const name in integers) values[name] = Number.parseInt(take(INTEGER_DIGITS), 16) | 0;
    return values as Values;
  }

  // Rows that were fired and claimed together have the same values, so the last result is often reused.
  let last: { readonly hex: string; readonly values: Values } | undefined;
  return mapped(text(`encode(${parts.join(" || ")}, 'hex')`), (hex) => {
    if (last?.hex !== hex) last = { hex, values: unpack(hex) };
    return last.values;
  });
}
