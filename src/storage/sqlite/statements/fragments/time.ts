/** Time columns hold microseconds since 1970, as integers. */

/** The database clock in microseconds, at millisecond resolution. Rounded before scaling to avoid float error. */
export const CLOCK = "cast(round(unixepoch('subsec') * 1000) as integer) * 1000";

/** Converts milliseconds to the unit of the time columns. */
export function microseconds(ms: number): bigint {
  return BigInt(Math.round(ms * 1000));
}
