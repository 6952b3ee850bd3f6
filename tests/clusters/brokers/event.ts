import { event, type EventDefinition } from "../../../mod.ts";

export const KEYS = 10;

/** The ordering key of the event with this number. */
export function keyOf(n: number): string {
  return `order-${n % KEYS}`;
}

/** An application's only event. It is named after the application's schema, so that each has its own topic. */
export function eventOf(schema: string): EventDefinition<{ n: number }> {
  return event<{ n: number }>(schema, { key: ({ n }) => keyOf(n) });
}
