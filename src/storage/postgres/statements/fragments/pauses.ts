import { literal } from "../../identifiers.ts";

/**
 * A pause's `state`, as JSON whose fields Postgres can read. The reason may contain a NUL, which a `json` column
 * stores, but which makes `->` fail for every field. Lone surrogates would too, but `pause` never stores one.
 */
export function readableState(pause: string): string {
  // Escaped backslashes are respelled first, so that one followed by "u0000" is not mistaken for a NUL.
  const text = `replace(${pause}.state::text, ${literal("\\\\")}, ${literal("\\u005c")})`;
  return `replace(${text}, ${literal("\\u0000")}, '')::json`;
}
