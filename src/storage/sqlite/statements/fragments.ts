import { CLOCK } from "./fragments/time.ts";

export type { Tables } from "./tables.ts";

/** The parameter with this number, or the clock. It is constant within a statement. */
export function nowOr(parameter: number): string {
  return `coalesce(?${parameter}, ${CLOCK})`;
}
